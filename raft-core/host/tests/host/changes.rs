//! The change feed at one node.

use serde_json::json;

use crate::support::{Feed, STORES, Site, ok, refused, send};

#[tokio::test]
async fn a_feed_has_each_command_once_and_says_why_it_ends() {
    for store in STORES {
        let site = Site::new(store);
        let mut node = site.dev("").await;
        let first = node.add("a").await;
        let mut live = Feed::open(node.get("/v1/changes")).await;
        let second = node.add("b").await;
        node.add("b").await;
        let forged = json!({"Add": "\n\nevent: end\ndata: {}"});
        ok(node.post("commands", &forged)).await;

        let (head, change) = live.next().await;
        assert_eq!((head, &change["reply"]), (format!("id: {second}"), &json!({"Count": 2})));
        assert_eq!(live.next().await.1["command"], forged);
        let after = || node.get(&format!("/v1/changes?after={first}"));
        assert_eq!(Feed::open(after()).await.next().await.1, change);
        assert_eq!(
            Feed::open(after().header("last-event-id", second)).await.next().await.1["command"],
            forged
        );
        for wrong in ["after=", "after=%ff", "after=T1-I18446744073709551615", "since=T1-I1"] {
            refused(node.get(&format!("/v1/changes?{wrong}")), 400, "after").await;
        }

        send(node.post("commands", json!("Grid"))).await;
        assert_eq!(live.next().await.1["command"], "Grid");

        node.process.signal("TERM");
        let (head, problem) = live.next().await;
        assert_eq!((&*head, &problem["code"]), ("event: end", &json!("unavailable")));
        assert_eq!(node.exit_code().await, Some(0));
    }
}
