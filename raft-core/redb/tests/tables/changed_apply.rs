//! A build whose `apply` has changed does not rewrite what was acknowledged.

use std::collections::{BTreeMap, HashMap};
use std::fs;
use std::panic::catch_unwind;
use std::path::{Path, PathBuf};

use raft_core::command::codec::Json;
use raft_core::testing::assert_replay;
use raft_core::{Context, StateMachine};
use raft_core_redb::{Store, testing};
use serde::{Deserialize, Serialize};
use telegraph_test_support::{files_below, retry, until};
use tempfile::tempdir;

use super::member::{TIMEOUT, Trio, alone, assert_names, start, start_in_memory};
use super::office::{
    BUGGY, FIXED, GATED, InMemory, Moved, Office, Reply, SHOUTING, SOLD, change_in,
    fixed_after_sales, holders, refused, sell,
};

fn stored_replies(directory: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let files = files_below(&directory.join("feed-replies"));
    files.into_iter().map(|file| (file.clone(), fs::read(file).unwrap())).collect()
}

async fn in_memory<const BUILD: u8>(directory: &Path) -> Vec<String> {
    let node = start_in_memory::<InMemory<BUILD>>(directory).await;
    let holders = node.read(TIMEOUT, |it| it.0.clone()).await.unwrap().value;
    node.shutdown().await.unwrap();
    holders
}

#[tokio::test]
async fn a_fix_is_refused_unless_it_depends_on_the_version_and_the_old_build_loses_nothing() {
    let root = tempdir().unwrap();
    let path = root.path();
    let old = start_in_memory::<InMemory<BUGGY>>(path).await;
    let sales = sell(old.node(), &SOLD).await;
    old.shutdown().await.unwrap();
    let replies = stored_replies(path);

    let change = change_in(alone(path).start::<InMemory<FIXED>>().await);
    assert_eq!([change.position, change.last], [sales[1], sales[3]]);
    assert_eq!([&*change.stored, &change.replayed], [r#"{"Seat":1}"#, r#""Invalid""#]);
    let again = change_in(alone(path).start::<InMemory<FIXED, 2>>().await);
    assert_eq!((again.position, again.last), (change.position, change.last));
    assert_eq!((again.stored, again.replayed), (change.stored, change.replayed));
    assert_eq!(stored_replies(path), replies);
    assert_eq!(in_memory::<BUGGY>(path).await, SOLD);

    let new = start_in_memory::<InMemory<GATED, 2>>(path).await;
    let nobody = String::new();
    let sale = retry(&["version 2 yet"], || new.propose(&nobody, TIMEOUT)).await;
    assert_eq!(sale.unwrap().value, Reply::Invalid);
    assert_eq!(new.read(TIMEOUT, |it| it.0.clone()).await.unwrap().value, SOLD);
}

#[tokio::test]
async fn the_override_ends_at_its_position_and_is_needed_once() {
    let root = tempdir().unwrap();
    let path = root.path();
    let old = start_in_memory::<InMemory<BUGGY>>(path).await;
    let sales = sell(old.node(), &SOLD).await;
    old.shutdown().await.unwrap();

    let upto = |last| alone(path).accept_changed_replies(last).start::<InMemory<FIXED>>();
    assert_eq!(change_in(upto(sales[2]).await).position, sales[3]);
    upto(sales[3]).await.unwrap().shutdown().await.unwrap();
    assert_eq!(in_memory::<FIXED>(path).await, ["a", "b", "c"]);
}

#[tokio::test]
async fn the_last_reply_before_a_kill_is_checked_but_a_missing_one_is_not() {
    let root = tempdir().unwrap();
    let path = root.path();
    let old = start_in_memory::<InMemory<BUGGY>>(path).await;
    let sales = sell(old.node(), &[""]).await;
    let is_written = async || stored_replies(path).values().any(|file| !file.is_empty());
    until("the reply is on disk", is_written).await;
    old.node().halt().await;

    assert_eq!(change_in(alone(path).start::<InMemory<FIXED>>().await).position, sales[0]);
    fs::remove_dir_all(path.join("feed-replies")).unwrap();
    assert!(in_memory::<FIXED>(path).await.is_empty());
}

#[tokio::test]
async fn a_refused_replay_leaves_no_row_in_tables_that_were_behind() {
    for buffer_bytes in [0, 64, 1 << 20] {
        let root = tempdir().unwrap();
        let path = root.path();
        let old = start::<Office<BUGGY>>(path).await;
        sell(old.node(), &["first"]).await;
        old.shutdown().await.unwrap();
        let last_flush = fs::read(path.join("tables.redb")).unwrap();
        let old = start::<Office<BUGGY>>(path).await;
        sell(old.node(), &SOLD).await;
        old.shutdown().await.unwrap();
        fs::write(path.join("tables.redb"), last_flush).unwrap();

        let new = Store::<Office<SHOUTING>>::new().write_buffer_bytes(buffer_bytes);
        change_in(new.start(alone(path)).await);
        let old = start::<Office<BUGGY>>(path).await;
        assert_eq!(holders(&old).await[1..], SOLD);
        assert_eq!(old.node().status().rebuilds, 0);
    }
}

#[tokio::test]
async fn a_refused_version_leaves_tables_that_no_replay_could_bring_back() {
    let root = tempdir().unwrap();
    let path = root.path();
    fixed_after_sales(path).await.shutdown().await.unwrap();
    refused::<Office<FIXED, 2>>(path).await;
    assert!(!path.join("tables.trial").exists());

    // A snapshot by the old build leaves nothing to replay.
    let old = start::<Office<FIXED>>(path).await;
    assert_eq!(holders(&old).await, SOLD);
    old.node().take_snapshot().await.unwrap();
    sell(old.node(), &["d"]).await;
    old.shutdown().await.unwrap();
    for rebuilds in [1, 0] {
        let new = start::<Office<FIXED, 2>>(path).await;
        assert_eq!(holders(&new).await, ["a", "", "b", "c", "d"]);
        assert_eq!(new.node().status().rebuilds, rebuilds);
        new.shutdown().await.unwrap();
    }
}

#[tokio::test]
async fn a_move_to_tables_that_would_drop_a_sale_is_refused() {
    for takes_snapshot in [false, true] {
        let root = tempdir().unwrap();
        let old = start_in_memory::<InMemory<BUGGY>>(root.path()).await;
        sell(old.node(), &SOLD[..1]).await;
        if takes_snapshot {
            old.node().take_snapshot().await.unwrap();
        }
        let sales = sell(old.node(), &SOLD[1..]).await;
        old.shutdown().await.unwrap();

        assert_eq!(refused::<Moved>(root.path()).await.position, sales[0]);
        assert_eq!(in_memory::<BUGGY>(root.path()).await, SOLD);
    }
}

#[derive(Default, Serialize, Deserialize)]
struct Receipt {
    seat: u64,
}

#[derive(Default, Serialize, Deserialize)]
struct NotedReceipt {
    seat: u64,
    note: Option<String>,
}

/// Defines a state machine without a state, which computes each reply anew.
macro_rules! replying {
    ($name:ident, $reply:ty, $value:expr) => {
        #[derive(Clone, Default, Serialize, Deserialize)]
        struct $name;

        impl StateMachine for $name {
            type Command = String;
            type Reply = $reply;

            fn apply(&mut self, _: String, _: &Context) -> $reply {
                $value
            }
        }
    };
}

fn prices<M: FromIterator<(u8, u8)>>(shift: u8) -> M {
    (0..30).map(|seat| (seat, (seat + shift) % 30)).collect()
}

replying!(First, (u32, HashMap<u8, u8>, Json<Receipt>), (300, prices(0), Json(Receipt::default())));
replying!(Swapped, <First as StateMachine>::Reply, (300, prices(1), Json(Receipt::default())));
replying!(
    Evolved,
    (u64, Box<BTreeMap<u8, u8>>, Json<NotedReceipt>),
    (300, Box::new(prices(0)), Json(NotedReceipt::default()))
);
replying!(Unordered, Vec<u8>, prices::<HashMap<_, _>>(0).into_keys().collect());

async fn serve_once<M: StateMachine>(directory: &Path) {
    let node = start_in_memory::<M>(directory).await;
    sell(node.node(), &["a"]).await;
    node.shutdown().await.unwrap();
}

#[tokio::test]
async fn hash_maps_and_evolved_types_pass_an_upgrade_and_a_rollback() {
    let root = tempdir().unwrap();
    serve_once::<First>(root.path()).await;
    serve_once::<Evolved>(root.path()).await;
    serve_once::<First>(root.path()).await;
    change_in(alone(root.path()).start::<Swapped>().await);
}

#[tokio::test]
async fn a_list_in_the_order_of_a_hash_map_is_refused_even_from_the_same_build() {
    let root = tempdir().unwrap();
    serve_once::<Unordered>(root.path()).await;
    let change = change_in(alone(root.path()).start::<Unordered>().await);
    assert_names(&change, "The same build gave both replies");

    let accepting = alone(root.path()).accept_changed_replies(change.last);
    accepting.start::<Unordered>().await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_member_gets_the_state_that_the_log_no_longer_leads_to() {
    for is_purged in [false, true] {
        let trio = Trio::new();
        let founder = || {
            let keep_entries = if is_purged { 0 } else { 10_000 };
            trio.founder().configure(|config| config.keep_entries = keep_entries)
        };
        let old = Store::<Office<BUGGY>>::new().start(founder()).await.unwrap();
        old.bootstrap().await.unwrap();
        sell(old.node(), &SOLD[..1]).await;
        old.node().take_snapshot().await.unwrap();
        sell(old.node(), &SOLD[1..]).await;
        old.shutdown().await.unwrap();

        let leader = Store::<Office<FIXED>>::new().start(founder()).await.unwrap();
        let joiner = trio.joiner(1, leader.node()).await;
        let new = Store::<Office<FIXED>>::new().start(joiner).await.unwrap();
        assert_eq!(holders(&new).await, SOLD);
        sell(leader.node(), &["d"]).await;
        assert_eq!(holders(&new).await.len(), 5);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_member_ends_no_rollback() {
    let trio = Trio::new();
    let old = Store::<Office<BUGGY, 2>>::new().start(trio.founder()).await.unwrap();
    old.bootstrap().await.unwrap();
    sell(old.node(), &SOLD).await;
    old.shutdown().await.unwrap();

    let leader = Store::<Office<GATED, 2>>::new().start(trio.founder()).await.unwrap();
    let joiner = trio.joiner(1, leader.node()).await;
    let new = Store::<Office<GATED, 2>>::new().start(joiner).await.unwrap();
    assert_eq!(holders(&new).await, SOLD);
    assert_eq!(leader.node().status().snapshot, None);
}

#[test]
fn a_recorded_replay_finds_other_replies_and_another_state_and_grows_with_a_version() {
    type Check = fn(PathBuf, &[String]);
    let in_memory: [Check; 4] = [
        assert_replay::<InMemory<BUGGY>>,
        assert_replay::<InMemory<SHOUTING>>,
        assert_replay::<InMemory<GATED, 2>>,
        assert_replay::<InMemory<BUGGY, 2>>,
    ];
    let on_tables: [Check; 4] = [
        testing::assert_replay::<Office<BUGGY>>,
        testing::assert_replay::<Office<SHOUTING>>,
        testing::assert_replay::<Office<GATED, 2>>,
        testing::assert_replay::<Office<BUGGY, 2>>,
    ];
    for [first, shouting, gated, relapsed] in [in_memory, on_tables] {
        let root = tempdir().unwrap();
        let file = root.path().join("replay.txt");
        let names = SOLD.map(String::from);
        let failure = |check: Check| {
            *catch_unwind(|| check(file.clone(), &[])).unwrap_err().downcast::<String>().unwrap()
        };

        first(file.clone(), &names[..1]);
        assert!(failure(shouting).contains("line 3: the commands now lead to another state"));

        first(file.clone(), &names);
        gated(file.clone(), &names);
        assert!(failure(relapsed).contains(r#"the reply was "Invalid", and is now {"Seat":6}"#));

        let saved = format!("\u{feff}{}", fs::read_to_string(&file).unwrap().replace('\n', "\r\n"));
        fs::write(&file, &saved).unwrap();
        gated(file.clone(), &names);
        assert_eq!(fs::read_to_string(&file).unwrap(), saved);
    }
}
