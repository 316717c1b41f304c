//! A rolling upgrade that adds an optional field to a command.

use serde_json::{Value, json};
use telegraph_test_support::until;

use crate::support::{Node, STORES, Site, operate, patiently, refused, send, three};

async fn upgrade(site: &Site, nth: usize, node: Node) -> Node {
    drop(node);
    site.start(nth, 3, "--leader-priority 1").ready().await
}

/// Starts three nodes of the first release. Then the first node gets `release`, and leads.
async fn mixed(site: &mut Site, release: &'static str) -> [Node; 3] {
    site.variables = vec![("RELEASE", "first")];
    let [first, second, third] = three(site, "").await;
    site.variables = vec![("RELEASE", release)];
    let first = upgrade(site, 0, first).await;
    operate(site, "transfer n0 --data-dir n0").await;
    [first, second, third]
}

#[tokio::test]
async fn commands_without_the_new_field_and_timers_work_throughout_an_upgrade() {
    let plain = json!({"armed": true, "labels": {"a": 1, "b": 2, "c": 3, "d": 4, "e": 5}});
    let tagged = json!({"armed": false, "tag": "new"});
    for store in STORES {
        let mut site = Site::new(store);
        let [new, old, other] = mixed(&mut site, "second").await;
        let applied = patiently(new.keyed("plain", &plain)).await;
        assert_eq!(patiently(old.keyed("plain", &plain)).await, applied);
        until("the timer", async || old.notes().await == false).await;

        refused(old.keyed("tagged", &tagged), 400, "unknown field `tag`").await;
        assert_eq!(send(new.post("commands", &tagged)).await.0, 503);
        let lossy = json!({"armed": false, "overlooked": 0});
        refused(new.post("commands", lossy), 422, "`version_of` must").await;

        let _upgraded = [upgrade(&site, 1, old).await, upgrade(&site, 2, other).await];
        patiently(new.keyed("tagged", &tagged)).await;
    }
}

#[tokio::test]
async fn status_names_the_nodes_for_which_timers_wait() {
    let mut site = Site::new("memory");
    let [new, old, other] = mixed(&mut site, "second without a conversion").await;
    let status = || site.run("status --json --data-dir n0").1;
    until("the report", async || {
        // After an election, an old leader may have fired the timer.
        patiently(old.post("commands", json!({"armed": true}))).await;
        status().contains("1970-01-01T00:00:01.000Z on are blocked: n1, n2 cannot read")
    })
    .await;
    let _upgraded = [upgrade(&site, 1, old).await, upgrade(&site, 2, other).await];
    until("the timer", async || new.notes().await == false && !status().contains("timers")).await;
}

/// The program in memory ignores them, and the one on tables has the default.
#[tokio::test]
async fn unknown_fields_are_refused_unless_they_are_ignored_and_the_document_says_so() {
    for (store, status, allowed) in [("memory", 200, Value::Null), ("tables", 400, json!(false))] {
        let site = Site::new(store);
        let node = site.dev("").await;
        let misspelt = json!({"Tag": {"from": "::1", "tgas": {}}});
        assert_eq!(send(node.post("commands", misspelt)).await.0, status);
        let document = patiently(node.get("/openapi.json")).await;
        let tag = &document["components"]["schemas"]["CommandTag"]["properties"]["Tag"];
        assert_eq!(tag["additionalProperties"], allowed);
    }
}
