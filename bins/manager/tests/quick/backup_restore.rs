//! Managers restored from a backup: existing accounts still work.

use std::path::Path;

use raft_core::membership::ClusterId;
use raft_core::offline::backup::{Tail, backup};
use raft_core::offline::restore::{Restore, restore};
use serde_json::Value;

use crate::harness::{TestEnvironment, TestManager, alone};
use crate::user::TestUser;

/// Deletes the manager's data, and restores another manager from the backup in its place.
async fn restore_manager(environment: &TestEnvironment, saved: &Path) -> TestManager {
    std::fs::remove_dir_all(environment.data_dir(1)).unwrap();
    let members = environment.config(1).node.members;
    let wanted = Restore { data_dir: environment.data_dir(1), node_id: 1, members, attempt: 0 };
    restore(saved, &wanted).unwrap();
    let server = environment.start(1).await;
    server.wait_until_ready().await;
    server
}

/// Checks that alice's account and session still work, and that new users can register.
async fn check(server: &TestManager, lineage: ClusterId, alice: &TestUser, token: &str) {
    let node = server.manager.node();
    assert_eq!(node.lineage_id(), lineage);
    assert_ne!(node.cluster_id(), lineage);
    let cluster = server.send_request("GET", "/cluster", None, None).await;
    assert_eq!(cluster.message()["cluster_id"], Value::from(hex::encode(lineage)));
    let account = server.send_request("GET", "/account", Some(token), None).await;
    assert_eq!(account.status, 200, "a session outlives the restore: {account:?}");
    alice.login(server).await;
    TestUser::new("bob", lineage).register_and_connect(server).await;
    // Statements for the id that only the managers use among themselves are refused.
    let carol = TestUser::new("carol", node.cluster_id());
    let refused = server.send_request("POST", "/register", None, Some(carol.register_body())).await;
    assert_ne!(refused.status, 200, "{refused:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn accounts_and_sessions_outlive_a_restore_from_a_snapshot_and_one_of_that() {
    let (environment, server) = alone().await;
    let lineage = server.manager.node().cluster_id();
    assert_eq!(server.manager.node().lineage_id(), lineage);
    let alice = TestUser::new("alice", lineage);
    let token = alice.register_and_connect(&server).await;
    let saved = environment.directory.path().join("saved");
    let summary = server.manager.node().backup(&saved).await.unwrap();
    assert_eq!((summary.cluster_id, summary.lineage_id), (lineage, lineage));
    server.manager.halt().await;
    drop(server);

    let server = restore_manager(&environment, &saved).await;
    check(&server, lineage, &alice, &token).await;
    let again = environment.directory.path().join("again");
    let summary = server.manager.node().backup(&again).await.unwrap();
    assert_eq!(summary.lineage_id, lineage);
    server.manager.halt().await;
    drop(server);

    let server = restore_manager(&environment, &again).await;
    assert_eq!(server.manager.node().lineage_id(), lineage);
    TestUser::new("bob", lineage).login(&server).await;
    server.manager.shutdown().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn accounts_and_sessions_outlive_a_restore_from_the_log_alone() {
    let (environment, server) = alone().await;
    let lineage = server.manager.node().cluster_id();
    let alice = TestUser::new("alice", lineage);
    let token = alice.register_and_connect(&server).await;
    server.manager.halt().await;
    drop(server);
    let saved = environment.directory.path().join("saved");
    let summary = backup(&environment.data_dir(1), &saved, Tail::Whole).unwrap();
    assert!(summary.snapshot.is_none());

    let server = restore_manager(&environment, &saved).await;
    check(&server, lineage, &alice, &token).await;
    server.manager.halt().await;
    drop(server);
    // Also after a restart.
    let server = environment.start(1).await;
    server.wait_until_ready().await;
    alice.login(&server).await;
    server.manager.shutdown().await.unwrap();
}
