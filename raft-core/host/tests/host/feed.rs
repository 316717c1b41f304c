//! The change feed across restarts.

use std::fs;

use serde_json::json;

use crate::support::{Feed, STORES, Site};

#[tokio::test]
async fn the_feed_resumes_with_its_replies_after_a_backup_a_stop_and_a_kill() {
    for store in STORES {
        let site = Site::new(store);
        let mut node = site.start(0, 1, "--snapshot-after 4").ready().await;
        let after = format!("/v1/changes?after={}", node.add("first").await);
        for (last, signal) in (2..).zip(["TERM", "KILL", "KILL"]) {
            let note = last.to_string();
            assert_eq!(node.add(&note).await, node.add(&note).await);
            site.ok(&format!("backup backup-{last} --data-dir n0"));
            node.process.signal(signal);
            node.exit_code().await;
            node = site.start(0, 1, "--snapshot-after 4").ready().await;
            let mut feed = Feed::open(node.get(&after)).await;
            for count in 2..=last {
                assert_eq!(feed.next().await.1["reply"], json!({"Count": count}), "{store}");
            }
        }
        drop(node);
        site.start(0, 1, "--keep-reply-bytes 0").ready().await.add("last").await;
        assert_eq!(fs::read_dir(site.path("n0/feed-replies")).unwrap().count(), 0);
    }
}
