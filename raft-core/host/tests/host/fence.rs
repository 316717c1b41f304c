//! A node whose tables differ from those of the others.

use std::fs;

use serde_json::json;
use telegraph_test_support::until;

use crate::recovery::until_said;
use crate::support::{Site, refused, send};

#[tokio::test]
async fn a_node_that_has_lost_a_row_serves_nobody_until_it_is_rebuilt_or_overridden() {
    let mut site = Site::new("tables");
    let [sound, _other] = [0, 1].map(|nth| site.start(nth, 3, ""));
    site.variables = vec![("LOSES", "lost")];
    let wrong = site.start(2, 3, "").ready().await;
    let sound = sound.ready().await;
    sound.add("lost").await;
    wrong.until_metric("raft_replica_fenced 1\n").await;
    drop(wrong);

    let wrong = site.start(2, 3, "--backup-dir backups");
    until_said(&site, "status --data-dir n0", "n2  applied: this replica is fenced").await;
    until("the schedule", async || wrong.log().contains("failed to make a backup")).await;
    assert_eq!(fs::read_dir(site.path("backups")).unwrap().count(), 0);
    site.ends("health --data-dir n2", 3, "empty data directory");
    let doctor = format!("doctor {}", site.flags(0, 3));
    until(
        "the doctor's finding",
        async || matches!(site.run(&doctor), (1, text) if text.contains("its state after the")),
    )
    .await;
    let advice = site.run("status --data-dir n0").1;
    let cure = "move its data directory aside, and its store too if that lies elsewhere";
    assert!(advice.contains(cure) && advice.contains("Then start build "), "{advice}");
    site.ends("backup file --data-dir n2", 0, "not to restore it");
    site.ends("backups file", 0, "FENCED");
    assert_eq!(send(wrong.get("/readyz")).await.0, 503);
    for call in [wrong.post("queries", json!("All")), wrong.get("/v1/changes"), wrong.get("/who")] {
        refused(call, 503, "fenced").await;
    }
    drop(wrong);
    let alone = format!("--name n2 --data-dir n2 --advertise {} --bootstrap-expect 1", site.ip);
    site.ends(&format!("recover --accept-loss {alone}"), 1, "--accept-fenced");

    assert_eq!(site.start(2, 3, "--no-fence").ready().await.notes().await, json!([]));
    site.variables.clear();
    fs::rename(site.path("n2"), site.path("aside")).unwrap();
    assert_eq!(site.start(2, 3, "").ready().await.notes().await, json!(["lost"]));
}
