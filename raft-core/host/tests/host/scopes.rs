//! What a token may do through a `Call`, with and without rules.

use std::time::Duration;

use raft_core_host::axum::Router;
use raft_core_host::axum::routing::{get, post};
use raft_core_host::testing::{TestCaller, TestHost};
use raft_core_host::{Answered, Host, HostBuilder, OnDisk, Problem};

use crate::tenants::{ALL, Sums, add, sum};

type Call = raft_core_host::Call<OnDisk<Sums>>;

/// A feed that is admitted refuses this position at once, so that no response stays open.
const NO_POSITION: &str = "after=nowhere";

/// Passes `require_scope` if the URL has the parameter `checked`.
fn check(call: &Call) -> Result<(), Problem> {
    let parameters: Vec<(String, String)> = call.parameters()?;
    if parameters.iter().any(|(name, _)| name == "checked") {
        call.require_scope("clerk")?;
    }
    Ok(())
}

async fn command(call: Call) -> Result<Answered<u64>, Problem> {
    check(&call)?;
    call.command(&call.json()?).await
}

async fn query(call: Call) -> Result<(), Problem> {
    check(&call)?;
    call.query(&sum("acme")).await.map(drop)
}

async fn wait(call: Call) -> Result<(), Problem> {
    check(&call)?;
    call.wait_until(&sum("acme"), Duration::ZERO, |_| true).await.map(drop)
}

async fn read(call: Call) -> Result<(), Problem> {
    check(&call)?;
    call.read_level().await.map(drop)
}

async fn feed(call: Call) -> Result<(), Problem> {
    check(&call)?;
    call.changes().await.map(drop)
}

/// A service without rules, and with a route for each method of a `Call`.
fn host() -> HostBuilder<OnDisk<Sums>> {
    Host::tables::<Sums>("sums").scopes(["clerk"]).routes(|_, _| {
        Router::new()
            .route("/command", post(command))
            .route("/query", post(query))
            .route("/wait", post(wait))
            .route("/read", post(read))
            .route("/feed", post(feed))
            .route("/plain", get("no call"))
    })
}

async fn start(host: HostBuilder<OnDisk<Sums>>) -> TestHost {
    TestHost::start(host, &["--request-timeout", "4m"]).await
}

/// Returns the routes with a `Call` that do not refuse a caller.
async fn open_routes(caller: &TestCaller, parameter: &str) -> String {
    let mut open = Vec::new();
    for route in ["command", "query", "wait", "read", "feed"] {
        let path = format!("/{route}?{NO_POSITION}&{parameter}");
        let response = caller.post(&path, &add("acme", 1)).await;
        if response.status != 403 {
            let admitted: u16 = if route == "feed" { 400 } else { 200 };
            assert_eq!(response.status, admitted, "{route}: {}", response.body);
            open.push(route);
        }
    }
    open.join(" ")
}

#[tokio::test]
async fn without_rules_a_call_needs_the_scope_of_what_it_does() {
    assert_scopes_are_needed(host()).await;
}

#[tokio::test]
async fn rules_that_allow_everything_open_nothing_beyond_the_scopes() {
    assert_scopes_are_needed(host().authorize(|_, _| true)).await;

    let service = start(host().authorize_query(|_, _| true).filter_changes(|_, _| true)).await;
    for (scope, expected) in [("", ""), ("queries", "query wait"), ("changes", "feed")] {
        assert_eq!(open_routes(&service.caller("acme", &[scope]), "").await, expected, "{scope}");
    }
    service.stop().await;
}

async fn assert_scopes_are_needed(host: HostBuilder<OnDisk<Sums>>) {
    let service = start(host).await;
    for (scope, expected) in [
        ("", ""),
        ("metrics", ""),
        ("clerk", ""),
        ("commands", "command"),
        ("queries", "query wait read"),
        ("changes", "feed"),
    ] {
        let caller = service.caller("acme", &[scope]);
        assert_eq!(open_routes(&caller, "").await, expected, "{scope}");
        assert_eq!(caller.get("/plain").await.status == 403, scope == "metrics", "{scope}");
    }
    let all = service.caller("acme", ALL);
    assert_eq!(all.query(&sum("acme")).await.body["value"]["1"], 1);

    // The scope that a handler requires takes the place of the host's, for that request alone.
    let clerk = service.caller("clerk", &["clerk"]);
    assert_eq!(open_routes(&clerk, "checked=1").await, "command query wait read feed");
    assert_eq!(open_routes(&clerk, "").await, "");
    assert_eq!(open_routes(&all, "checked=1").await, "");
    service.stop().await;
}

#[tokio::test]
async fn a_rule_for_queries_closes_the_other_ways_to_read() {
    let service = start(host().authorize_query(|_, _| true)).await;
    let rival = service.caller("rival", &["queries", "changes", "clerk"]);
    assert_eq!(open_routes(&rival, "").await, "query wait");
    assert_eq!(open_routes(&rival, "checked=1").await, "command query wait read");

    let refused = rival.get(&format!("/v1/changes?{NO_POSITION}")).await;
    assert_eq!(refused.status, 403);
    assert!(refused.body.to_string().contains("filter_changes"), "{}", refused.body);
    service.stop().await;
}

#[tokio::test]
async fn a_rule_for_the_feed_closes_the_other_ways_to_read() {
    let service = start(host().filter_changes(|_, _| true)).await;
    let rival = service.caller("rival", &["queries", "changes", "clerk"]);
    assert_eq!(open_routes(&rival, "").await, "feed");
    assert_eq!(open_routes(&rival, "checked=1").await, "command read feed");

    let refused = rival.query(&sum("acme")).await;
    assert_eq!(refused.status, 403);
    assert!(refused.body.to_string().contains("authorize_query"), "{}", refused.body);
    service.stop().await;
}
