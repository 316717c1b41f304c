//! A store outside of the data directory is reset only when it can be rebuilt.

use std::fs;
use std::path::Path;
use std::sync::Arc;

use raft_core::error::StartError;
use raft_core::internal::testing::{Environment, ShiftedClock};
use raft_core::offline::backup::{Tail, backup};
use raft_core::offline::recover::recover;
use raft_core::offline::restore::{Restore, give_up_later_writes, restore};
use raft_core::{Event, Node, NodeBuilder};
use raft_core_redb::{RedbNode, Store};
use tempfile::tempdir;

use super::member::{TIMEOUT, Trio, alone, apply};
use super::office::{BUGGY, Office, SOLD, as_only_member, holders, sell};

async fn beside(store: &Path, builder: NodeBuilder) -> Result<RedbNode<Office<BUGGY>>, StartError> {
    Store::new().directory(store).start(builder).await
}

async fn found(store: &Path, builder: NodeBuilder, names: &[&str]) -> RedbNode<Office<BUGGY>> {
    let node = beside(store, builder).await.unwrap();
    node.bootstrap().await.unwrap();
    sell(node.node(), names).await;
    node
}

/// Subscribes at once, and returns the next reason for which the node waits.
fn blocked(node: &Node) -> impl Future<Output = String> + use<> {
    let mut events = node.events();
    async move {
        loop {
            let event = tokio::time::timeout(TIMEOUT, events.recv()).await.unwrap();
            if let Ok(Event::Blocked { why, .. }) = event {
                return why.to_string();
            }
        }
    }
}

async fn assert_untouched(store: &Path, builder: NodeBuilder) {
    let node = beside(store, builder).await.unwrap();
    assert_eq!(holders(&node).await, SOLD);
    assert_eq!(node.node().status().rebuilds, 0);
}

#[tokio::test]
async fn a_mistyped_directory_founds_no_cluster_also_at_its_second_start() {
    let root = tempdir().unwrap();
    let [store, data, mistyped] = ["store", "data", "dta"].map(|it| root.path().join(it));
    found(&store, alone(&data), &SOLD).await.shutdown().await.unwrap();

    for _ in 0..2 {
        let node = beside(&store, alone(&mistyped)).await.unwrap();
        assert_eq!(node.node().status().rebuilds, 0);
        tokio::select! {
            why = blocked(node.node()) => assert!(why.contains("would erase that data"), "{why}"),
            formed = node.bootstrap() => panic!("{formed:?}"),
        }
        node.shutdown().await.unwrap();
    }
    assert_untouched(&store, alone(&data)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn another_cluster_with_the_same_id_does_not_get_the_store() {
    let trio = Trio::new();
    let [store, twin_store, twin_data] = [10, 11, 12].map(|nth| trio.directory(nth));
    let first = found(&store, trio.founder(), &SOLD).await;
    first.shutdown().await.unwrap();
    let twin = found(&twin_store, trio.founder().data_dir(&twin_data), &["x"; 9]).await;
    assert_eq!(twin.node().cluster_id(), first.node().cluster_id());

    let joined =
        beside(&store, trio.builder(1).cluster_id(twin.node().cluster_id())).await.unwrap();
    let why = blocked(joined.node());
    drop(trio.joiner(1, twin.node()).await);
    assert!(why.await.contains("may therefore lack its data"));
    joined.shutdown().await.unwrap();
    twin.shutdown().await.unwrap();

    let mixed_up = beside(&store, trio.founder().data_dir(&twin_data)).await;
    assert!(matches!(mixed_up, Err(StartError::ForeignStore(_))));
    // Another version cannot use the tables, and must not take them for empty.
    let newer = Store::<Office<BUGGY, 2>>::new().directory(&store);
    let mixed_up = newer.start(trio.founder().data_dir(&twin_data)).await;
    assert!(matches!(mixed_up, Err(StartError::ForeignStore(_))));
    assert_untouched(&store, trio.founder()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_with_its_history_rebuilds_the_store_of_a_wiped_node() {
    for has_snapshot in [false, true] {
        let trio = Trio::new();
        let founder = trio.founder().configure(|config| config.keep_entries = 0);
        let leader = found(&trio.directory(10), founder, &SOLD[..2]).await;
        let store = trio.directory(11);
        let lost = beside(&store, trio.joiner(1, leader.node()).await).await.unwrap();
        assert_eq!(holders(&lost).await, SOLD[..2]);
        lost.shutdown().await.unwrap();
        if has_snapshot {
            leader.node().take_snapshot().await.unwrap();
        }
        sell(leader.node(), &SOLD[2..]).await;

        let new = beside(&store, trio.joiner(2, leader.node()).await).await.unwrap();
        assert_eq!(holders(&new).await, SOLD);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_recovery_beside_the_stores_has_its_own_members_and_takes_the_others_in() {
    for has_snapshot in [false, true] {
        let trio = Trio::new();
        let stores = [10, 11, 12].map(|nth| trio.directory(nth));
        let second = beside(&stores[1], trio.builder(1)).await.unwrap();
        let third = beside(&stores[2], trio.builder(2)).await.unwrap();
        let first = found(&stores[0], trio.builder(0), &SOLD).await;
        assert_eq!(holders(&first).await, holders(&second).await);
        if has_snapshot {
            first.node().take_snapshot().await.unwrap();
        }
        tokio::join!(first.node().halt(), second.node().halt(), third.node().halt());

        let members = vec![trio.member(0)];
        recover(&Restore { data_dir: trio.directory(0), node_id: 1, members, attempt: 0 }).unwrap();
        let recovered = beside(&stores[0], trio.founder()).await.unwrap();
        assert_eq!(holders(&recovered).await, SOLD);

        fs::remove_dir_all(trio.directory(1)).unwrap();
        let joined = beside(&stores[1], trio.joiner(1, recovered.node()).await).await.unwrap();
        assert_eq!(holders(&joined).await, SOLD);
        assert_eq!(joined.node().members().voters.len(), 1);
    }
}

#[tokio::test]
async fn a_cluster_that_was_recovered_a_month_before_does_not_get_the_store() {
    let root = tempdir().unwrap();
    let [store, data, staging] = ["store", "data", "staging"].map(|it| root.path().join(it));
    found(&staging, alone(&staging), &["x"]).await.shutdown().await.unwrap();
    recover(&as_only_member(&staging)).unwrap();
    found(&staging, alone(&staging), &["y"]).await.shutdown().await.unwrap();

    let clock = Arc::new(ShiftedClock::default());
    clock.shift_ms(30 * 86_400_000);
    let later = Environment { clock, ..Environment::default() };
    found(&store, alone(&data).environment(later), &SOLD).await.shutdown().await.unwrap();

    assert!(matches!(beside(&store, alone(&staging)).await, Err(StartError::ForeignStore(_))));
    assert_untouched(&store, alone(&data)).await;
}

/// The ways in which a store meets a cluster that was restored.
#[derive(Clone, Copy, Debug)]
enum Meeting {
    FirstStart,
    /// The restored directory has had its first start with another store.
    LaterStart,
    Join,
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restored_cluster_replaces_a_newer_store_only_by_the_operators_choice() {
    for meeting in [Meeting::FirstStart, Meeting::LaterStart, Meeting::Join] {
        for (is_newer, is_chosen) in [(false, false), (true, false), (true, true)] {
            let trio = Trio::new();
            let [store, old, file, other_store] = [10, 11, 12, 13].map(|nth| trio.directory(nth));
            let backed_up = if is_newer { &SOLD[..2] } else { &SOLD[..] };
            found(&store, alone(&old), backed_up).await.shutdown().await.unwrap();
            backup(&old, &file, Tail::Whole).unwrap();
            if is_newer {
                found(&store, alone(&old), &SOLD[2..]).await.shutdown().await.unwrap();
            }

            let data_dir = trio.directory(0);
            let members = vec![trio.member(0)];
            restore(&file, &Restore { data_dir, node_id: 1, members, attempt: 0 }).unwrap();
            if is_chosen {
                give_up_later_writes(&trio.directory(0)).unwrap();
            }

            let outcome = meet(meeting, &trio, &store, &other_store).await;
            if is_newer && !is_chosen {
                let refusal = outcome.expect_err("it keeps the store");
                assert!(refusal.contains("ahead of the state that was restored"), "{refusal}");
                assert_untouched(&store, alone(&old)).await;
            } else {
                assert_eq!(outcome.unwrap(), backed_up, "{meeting:?}");
            }
        }
    }
}

/// Returns the rows that `store` has afterwards, or why it is kept.
async fn meet(
    how: Meeting,
    trio: &Trio,
    store: &Path,
    other: &Path,
) -> Result<Vec<String>, String> {
    match how {
        Meeting::FirstStart => {}
        Meeting::LaterStart => found(other, trio.founder(), &[]).await.shutdown().await.unwrap(),
        Meeting::Join => {
            let leader = found(other, trio.founder(), &[]).await;
            let builder = trio.builder(1).cluster_id(leader.node().cluster_id());
            let joined = beside(store, builder).await.unwrap();
            let why = blocked(joined.node());
            drop(trio.joiner(1, leader.node()).await);
            let outcome = tokio::select! {
                why = why => Err(why),
                rows = holders(&joined) => Ok(rows),
            };
            joined.shutdown().await.unwrap();
            return outcome;
        }
    }
    let node = beside(store, trio.founder()).await.map_err(|error| error.to_string())?;
    Ok(holders(&node).await)
}

#[tokio::test]
async fn the_only_voter_keeps_a_store_that_is_ahead_of_its_directory() {
    let root = tempdir().unwrap();
    let [store, data, earlier] = ["store", "data", "earlier"].map(|it| root.path().join(it));
    found(&store, alone(&data), &SOLD[..2]).await.shutdown().await.unwrap();
    let copied = std::process::Command::new("cp").arg("-a").args([&data, &earlier]).status();
    assert!(copied.unwrap().success());
    found(&store, alone(&data), &SOLD[2..]).await.shutdown().await.unwrap();

    assert!(matches!(beside(&store, alone(&earlier)).await, Err(StartError::ForeignStore(_))));
    assert_untouched(&store, alone(&data)).await;
}

#[tokio::test]
async fn rows_that_raft_never_applied_are_refused() {
    let root = tempdir().unwrap();
    let [store, data] = ["store", "data"].map(|it| root.path().join(it));
    apply(&mut Store::<Office<BUGGY>>::new().directory(&store), &["from before"]).unwrap();
    for _ in 0..2 {
        let refusal = beside(&store, alone(&data)).await.unwrap_err().to_string();
        assert!(refusal.contains("`raft_core::import`"), "{refusal}");
    }
}
