//! The replies for subscribers, where tables outlive their node.

use std::fs;

use raft_core::Position;
use raft_core::testing::Cluster;
use raft_core_redb::Store;
use raft_core_redb::testing::RedbCluster;

use super::bank::{Bank, payment};
use super::member::TIMEOUT;

#[tokio::test]
async fn replies_are_stored_before_their_rows_and_the_node_does_not_depend_on_them() {
    let cluster = RedbCluster::of(Cluster::of(1), Store::<Bank>::new).await;
    let first_reply = async || {
        let mut feed = cluster.member(1).subscribe(Some(Position::default()));
        feed.next().await.unwrap().unwrap().reply
    };
    cluster.member(1).propose(&payment(1), TIMEOUT).await.unwrap();
    // The node flushes nothing, but redb does when it is dropped. So nothing is replayed.
    cluster.crash(1).await;
    cluster.start(1).await;
    assert_eq!(first_reply().await, Some(1));

    fs::remove_dir_all(cluster.config(1).data_dir.join("feed-replies")).unwrap();
    cluster.member(1).propose(&payment(2), TIMEOUT).await.unwrap();
    cluster.node(1).take_snapshot().await.unwrap();
    assert_eq!(first_reply().await, None);
}
