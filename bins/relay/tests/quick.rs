//! The relay serves. `relay.rs` has the other cases.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on says so by panicking")]

#[allow(dead_code, reason = "the whole suite uses the rest")]
#[path = "shared/running.rs"]
mod running;

use crate::running::Running;

#[tokio::test]
async fn a_relay_serves_reports_and_stops_at_a_signal() {
    let mut relay = Running::start("--max-lines=77");
    let mut line = relay.new_client().line(&relay.address).await.unwrap();
    let (_, metrics) = relay.ask("metrics");
    assert!(metrics.contains("_lines 1\n") && metrics.contains("_lines_limit 77\n"), "{metrics}");
    assert!(relay.process.terminate().success());
    assert!(line.ring().await.is_err());
    assert_eq!(relay.ask("health").0, 69);
}
