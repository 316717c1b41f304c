//! A backup restores the state that its node had, or its start is refused.

use std::fs;
use std::time::Duration;

use raft_core::offline::backup::{Tail, backup};
use raft_core::offline::restore::restore;
use tempfile::tempdir;

use super::member::{TIMEOUT, Trio, start, start_in_memory};
use super::office::{
    BUGGY, FIXED, GATED, Office, SOLD, Unreadable, as_only_member, fixed_after_sales, holders,
    refused, sell,
};

#[tokio::test]
async fn a_fresh_image_has_the_state_and_does_not_stay_as_a_snapshot() {
    let root = tempdir().unwrap();
    let [data, file, restored] = ["data", "backup", "restored"].map(|it| root.path().join(it));
    let node = fixed_after_sales(&data).await;
    let pending = node.node().begin_fresh_backup(TIMEOUT).await.unwrap();
    assert_eq!(pending.why_no_image(), None);
    assert_eq!(pending.save(&file).await.unwrap().entries, 0);
    assert_eq!(fs::read_dir(data.join("snapshots")).unwrap().count(), 0);

    restore(&file, &as_only_member(&restored)).unwrap();
    assert_eq!(holders(&start::<Office<FIXED>>(&restored).await).await, SOLD);
}

#[tokio::test]
async fn a_backup_with_the_log_has_the_replies_to_check_it() {
    let root = tempdir().unwrap();
    let at = |name: &str| root.path().join(name);
    let node = fixed_after_sales(&at("data")).await;
    node.node().begin_backup(TIMEOUT).await.unwrap().save(at("running")).await.unwrap();
    node.shutdown().await.unwrap();
    backup(&at("data"), &at("stopped"), Tail::Whole).unwrap();
    restore(&at("stopped"), &as_only_member(&at("unstarted"))).unwrap();
    backup(&at("unstarted"), &at("copied"), Tail::Whole).unwrap();

    for file in ["running", "stopped", "copied"].map(at) {
        let restored = file.with_extension("restored");
        restore(&file, &as_only_member(&restored)).unwrap();
        assert_eq!(refused::<Office<FIXED>>(&restored).await.stored, r#"{"Seat":1}"#);
        assert_eq!(holders(&start::<Office<GATED, 2>>(&restored).await).await, SOLD);
    }
}

#[tokio::test]
async fn the_old_version_restores_a_backup_from_an_open_rollback() {
    let root = tempdir().unwrap();
    let [data, file, restored] = ["data", "backup", "restored"].map(|it| root.path().join(it));
    fixed_after_sales(&data).await.shutdown().await.unwrap();
    let new = start::<Office<GATED, 2>>(&data).await;
    let pending = new.node().begin_fresh_backup(TIMEOUT).await.unwrap();
    assert_eq!(pending.why_no_image(), Some("a rollback from VERSION 2 is still possible"));
    pending.save(&file).await.unwrap();
    restore(&file, &as_only_member(&restored)).unwrap();
    assert_eq!(holders(&start::<Office<BUGGY>>(&restored).await).await, SOLD);

    new.node().take_snapshot().await.unwrap();
    assert_eq!(new.node().begin_fresh_backup(TIMEOUT).await.unwrap().why_no_image(), None);
}

#[tokio::test]
async fn the_log_stands_in_for_an_image_that_cannot_be_read_back() {
    let root = tempdir().unwrap();
    let node = start_in_memory::<Unreadable>(root.path()).await;
    sell(node.node(), &SOLD).await;
    let pending = node.node().begin_fresh_backup(TIMEOUT).await.unwrap();
    assert!(pending.why_no_image().unwrap().contains("image has failed"));
    assert!(pending.write_to(&mut Vec::new()).unwrap().entries > 4);
    sell(node.node(), &["still open"]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_without_a_quorum_gives_its_log() {
    let trio = Trio::new();
    let nodes = trio.form::<Office<BUGGY>>().await;
    sell(nodes[0].node(), &SOLD).await;
    holders(&nodes[0]).await;
    tokio::join!(nodes[1].node().halt(), nodes[2].node().halt());
    let pending = nodes[0].node().begin_fresh_backup(Duration::from_millis(50)).await.unwrap();
    assert!(pending.why_no_image().unwrap().contains("no quorum"));
    assert!(pending.write_to(&mut Vec::new()).unwrap().entries > 4);
}
