//! A member that returns to a backlog pays about as much for a command as the others did.

use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use raft_core::command::KeyedRequest;
use raft_core::membership::Member;
use raft_core::{Context, Node};
use raft_core_sqlite::{Error, SqliteMachine, Store};
use rusqlite::{Connection, Transaction};
use serde::{Deserialize, Serialize};
use telegraph_test_support::{PATIENCE, free_address, until};

use crate::script::query;

/// Number of commands that the third member misses.
const BACKLOG: u32 = 200;

/// Number of times that it has run a command.
static RUNS: AtomicU32 = AtomicU32::new(0);

/// Rejects each fifth row in a way that ends the whole transaction.
struct Items;

#[derive(Serialize, Deserialize)]
struct Insert(u32);

impl SqliteMachine for Items {
    type Command = Insert;
    type Reply = usize;

    const MIGRATIONS: &[&str] = &["CREATE TABLE items (id INTEGER PRIMARY KEY);
         CREATE TRIGGER fifth AFTER INSERT ON items WHEN new.id % 5 = 0 BEGIN
           SELECT RAISE(ROLLBACK, 'refused');
         END"];

    fn apply(db: &Transaction, Insert(id): Insert, _: &Context) -> rusqlite::Result<usize> {
        if db.path().is_some_and(|path| path.ends_with("member-3")) {
            RUNS.fetch_add(1, Ordering::Relaxed);
            std::thread::sleep(Duration::from_millis(2));
        }
        db.execute("INSERT INTO items VALUES (?)", [id])
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn rollbacks_do_not_make_a_member_repeat_its_whole_backlog() {
    let directory = tempfile::tempdir().unwrap();
    let addresses = [(); 3].map(|()| free_address());
    let start = async |id: u64| {
        let members = (1..).zip(&addresses).map(|(id, it)| Member::new(id, it.to_string()));
        let listen = addresses[id as usize - 1];
        let builder = Node::builder(id)
            .members(members)
            .data_dir(directory.path().join(format!("raft-{id}")))
            .allow_plaintext()
            .configure(|config| config.listen = listen);
        let path = directory.path().join(format!("member-{id}"));
        Box::pin(Store::<Items>::start(builder, path)).await.unwrap()
    };
    let count = |db: &Connection| query(db, "SELECT count(*) FROM items");

    let first = start(1).await;
    let _second = start(2).await;
    let third = start(3).await;
    first.node().bootstrap().await.unwrap();
    until("it is ready", async || third.readiness().is_ok()).await;
    third.node().shutdown().await.unwrap();
    drop(third);

    for id in 0..BACKLOG {
        let request = KeyedRequest::new(&id.to_string(), "");
        let outcome = first.propose_request(request, Insert(id), PATIENCE).await;
        assert_eq!(matches!(outcome, Err(Error::Rejected { .. })), id % 5 == 0, "{outcome:?}");
    }

    let third = start(3).await;
    assert_eq!(third.read(PATIENCE, count).await.unwrap().value, "160");
    // In one batch, each command would run twenty times.
    let runs = RUNS.load(Ordering::Relaxed);
    assert!((BACKLOG..5 * BACKLOG).contains(&runs), "{runs}");
}
