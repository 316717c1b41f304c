//! Backups of a running node that copy its last snapshot and its log.

use std::fs;
use std::time::Duration;

use bytes::Bytes;
use raft_core::live_backup::save_stream;
use raft_core::offline::backup::{backup_before, verify_backup};
use telegraph_test_support::{retry, until};

use super::harness::{Cluster, TIMEOUT, purged, snapshot_files, steady};
use super::operator::{risen, settings};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_backup_writes_no_snapshot_and_leaves_the_way_back_open() {
    let cluster = Cluster::formed(settings).await;
    let node = cluster.node(cluster.follower().await);
    let id = node.status().node_id;
    until("incarnations", async || node.members().iter().all(|it| it.incarnation.is_some())).await;
    let mistake = cluster.propose_once(1, "mistake").await.position;
    let file = cluster.scratch("saved");
    let saved = node.begin_backup(TIMEOUT).await.unwrap().save(&file).await.unwrap();
    assert_eq!(verify_backup(&file).unwrap(), saved);
    assert_eq!(node.status().snapshot, None);
    assert!(node.internal().owns_backup(&file).unwrap());
    cluster.halt_each(1..=3).await;
    backup_before(&cluster.data_dir(id), &cluster.scratch("before"), mistake).unwrap();
    let new = risen(&cluster, &file, &["mistake".into()]).await;
    assert!(!new.node(1).internal().owns_backup(&file).unwrap());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_slow_backup_outlasts_a_newer_snapshot_and_then_lets_the_log_go() {
    let cluster = Cluster::formed(settings).await;
    let id = cluster.follower().await;
    let node = cluster.node(id);
    let mut commands = cluster.propose_many(id, "in the snapshot", 20).await;
    let first = node.take_snapshot().await.unwrap();
    commands.extend(cluster.propose_many(id, "in the log", 20).await);
    let pending = node.begin_backup(TIMEOUT).await.unwrap();
    for round in ["later", "last"] {
        cluster.agree_on(&cluster.propose_many(id, round, 30).await).await;
        node.take_snapshot().await.unwrap();
    }
    let mut bytes = Vec::new();
    let saved = pending.write_to(&mut bytes).unwrap();
    assert_eq!(saved.snapshot.unwrap().last, first);
    until("the purge", async || purged(&cluster, id) > saved.last.index).await;

    let file = cluster.scratch("saved");
    assert!(save_stream(&mut &bytes[..bytes.len() - 1], &file).is_err() && !file.exists());
    save_stream(&mut &bytes[..], &file).unwrap();
    cluster.halt_each(1..=3).await;
    risen(&cluster, &file, &commands).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn without_a_quorum_a_backup_has_acknowledged_writes_that_its_node_has_not_applied() {
    let cluster = Cluster::formed(steady).await;
    let leader = cluster.leader().await;
    let id = cluster.follower().await;
    let node = cluster.node(id);
    cluster.kept(id).with(|held| held.waits_before = Some("last"));
    let last = cluster.node(leader).propose(Bytes::from("last"), TIMEOUT).await.unwrap().position;
    until("the entry", async || node.status().last_log >= last).await;
    cluster.halt_each((1..=3).filter(|other| *other != id)).await;
    let pending = node.begin_backup(Duration::from_millis(100)).await;
    cluster.kept(id).with(|held| held.waits_before = None);
    let pending = pending.unwrap();
    assert!(pending.unconfirmed().is_some());
    assert!(pending.save(cluster.scratch("saved")).await.unwrap().last >= last);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_damaged_snapshot_reaches_no_backup_and_is_written_again() {
    let cluster = Cluster::formed(settings).await;
    cluster.agree_on(&cluster.propose_many(1, "kept", 5).await).await;
    let node = cluster.node(1);
    node.take_snapshot().await.unwrap();
    let snapshot = snapshot_files(&cluster, 1, "snap").remove(0);
    let mut bytes = fs::read(&snapshot).unwrap();
    *bytes.last_mut().unwrap() ^= 1;
    fs::write(&snapshot, bytes).unwrap();
    let error = node.begin_backup(TIMEOUT).await.unwrap_err().to_string();
    assert!(error.contains("writes a new one"), "{error}");
    drop(retry(&["writes a new one"], || node.begin_backup(TIMEOUT)).await.unwrap());
    let file = cluster.scratch("saved");
    node.begin_backup(TIMEOUT).await.unwrap().save(&file).await.unwrap();
    verify_backup(&file).unwrap();
}
