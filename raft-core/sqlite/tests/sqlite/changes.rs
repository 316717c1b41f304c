//! The feed of changed rows, and jobs on one member.

use futures_util::future::join_all;
use raft_core_sqlite::changes::{Change, Changes};
use raft_core_sqlite::{Error, Service, sql};
use telegraph_test_support::{PATIENCE, until};
use tokio::sync::mpsc;
use tokio::time::timeout;

use crate::script::{assert_fails, show_row};
use crate::team::{Team, ask};

const TABLES: &str = "
    CREATE TABLE lists (id INTEGER PRIMARY KEY, name UNIQUE);
    CREATE TABLE items (list REFERENCES lists ON DELETE CASCADE, name, PRIMARY KEY (list, name));
    CREATE TABLE notes (text);
    CREATE VIRTUAL TABLE search USING fts5(text)";
const FIRST: Service = Service::new("lists", &[TABLES]);
const SECOND: Service = Service::new("lists", &[TABLES, "UPDATE lists SET name = upper(name)"]);

/// Returns the changes before the next one of `notes`, which a test writes to end them.
async fn until_note(changes: &mut Changes) -> Vec<String> {
    let mut all = Vec::new();
    loop {
        all.push(match timeout(PATIENCE, changes.next()).await.unwrap().unwrap().unwrap() {
            Change::Row { table, .. } if &*table == "notes" => return all,
            Change::Row { table, key, kind, .. } => {
                format!("{kind:?} {table} {}", show_row(key.values()))
            }
            Change::Reread { table, .. } => format!("reread {table}"),
        });
    }
}

const NOTE: &str = "INSERT INTO notes VALUES ('end')";

#[tokio::test(flavor = "multi_thread")]
async fn every_member_follows_the_committed_rows_with_their_cascades() {
    let team = Team::of(FIRST).await;
    let db = &team.members[0];
    let mut feeds = Vec::new();
    for member in &team.members {
        // The read waits for the migration, which tells to read all tables again.
        ask(member, "SELECT 1").await;
        feeds.push(member.changes(["lists", "ITEMS", "notes", "search"]));
    }
    db.execute("INSERT INTO lists VALUES (9, 'start')", ()).await.unwrap();
    for changes in &mut feeds {
        // A batch that was under way at the subscription has only its tables.
        while !matches!(changes.next().await.unwrap().unwrap(), Change::Row { .. }) {}
    }

    let cases: [(&str, &[&str]); 6] = [
        (
            "INSERT INTO lists VALUES (1, 'a'); INSERT INTO items VALUES (1, 'x')",
            &["Inserted lists 1", "Inserted items 1|x"],
        ),
        ("UPDATE items SET name = 'y'", &["Deleted items 1|x", "Inserted items 1|y"]),
        ("UPDATE lists SET name = 'b' WHERE id = 1", &["Updated lists 1"]),
        ("DELETE FROM lists WHERE id = 1", &["Deleted items 1|y", "Deleted lists 1"]),
        ("REPLACE INTO lists VALUES (2, 'start')", &["reread lists"]),
        ("INSERT INTO search VALUES ('word')", &["reread search"]),
    ];
    for (text, expected) in cases {
        let undone = db.execute("INSERT INTO lists VALUES (7, 'twice'), (8, 'twice')", ()).await;
        assert_fails(undone, "UNIQUE");
        db.execute(text, ()).await.unwrap();
        db.execute(NOTE, ()).await.unwrap();
        for changes in &mut feeds {
            assert_eq!(until_note(changes).await, expected, "{text}");
        }
    }
}

#[tokio::test]
async fn a_follower_that_falls_behind_is_told_to_read_the_table_again() {
    let db = FIRST.temporary().await.unwrap();
    assert_fails(db.changes(["list"]).next().await, "no such table: list");

    let mut changes = db.changes(["lists", "notes"]);
    db.execute_many("INSERT INTO lists (id) VALUES (?)", (0..17_000).map(|id| [id])).await.unwrap();
    db.execute(NOTE, ()).await.unwrap();
    let all = until_note(&mut changes).await;
    assert!(all.len() < 1000 && all.contains(&"reread lists".into()), "{}", all.len());

    db.node().shutdown().await.unwrap();
    assert_eq!(changes.next().await.unwrap(), None);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_snapshot_and_a_migration_make_a_follower_read_again() {
    let mut team = Team::of(FIRST).await;
    team.stop(2).await;
    team.members[0].execute("INSERT INTO lists VALUES (1, 'a')", ()).await.unwrap();
    for nth in 0..2 {
        team.members[nth].node().take_snapshot().await.unwrap();
        team.stop(nth).await;
    }

    // Alone, it learns nothing before it has subscribed.
    team.start(2, SECOND).await;
    let mut changes = team.members[2].changes(["lists"]);
    team.start(0, FIRST).await;
    let first = changes.next().await.unwrap().unwrap();
    team.stop(0).await;
    team.start(0, SECOND).await;
    team.start(1, SECOND).await;

    let second = changes.next().await.unwrap().unwrap();
    assert!(matches!(second, Change::Reread { .. }) && first.position() < second.position());
    assert_eq!(ask(&team.members[2], "SELECT name FROM lists").await, "A");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_job_follows_the_leader_and_a_deposed_one_writes_nothing() {
    let team = Team::of(FIRST).await;
    let (handles, mut runs) = mpsc::unbounded_channel();
    let _jobs = Vec::from_iter(team.members.iter().map(|member| {
        let handles = handles.clone();
        member.while_leading(move |db| {
            handles.send(db).unwrap();
            std::future::pending()
        })
    }));

    let mut old = runs.recv().await.unwrap();
    while old.execute(NOTE, ()).await.is_err() {
        old = runs.recv().await.unwrap();
    }
    let id = old.node().status().node_id;
    until("the lead has moved", async || {
        let _ = old.node().transfer_leadership(Some(id % 3 + 1)).await;
        !runs.is_empty()
    })
    .await;

    let closure = old.write(|tx| Ok::<_, Error>(tx.execute(NOTE, [])?));
    for error in [old.execute(NOTE, ()).await.unwrap_err(), closure.await.unwrap_err()] {
        assert!(error.is_unavailable(), "{error}");
    }
    while runs.recv().await.unwrap().execute(NOTE, ()).await.is_err() {}
    assert_eq!(ask(&team.members[0], "SELECT count(*) FROM notes").await, "2");
}

/// A batch is first tried without savepoints, which a virtual table would prevent.
#[tokio::test(flavor = "multi_thread")]
async fn a_write_that_fails_halfway_leaves_no_trace_among_the_others_of_its_batch() {
    const PLAIN: Service = Service::new(
        "lists",
        &["CREATE TABLE lists (id INTEGER PRIMARY KEY); CREATE TABLE notes (t)"],
    );
    let mut team = Team::of(PLAIN).await;
    let leader = team.leader().await;
    let behind = (leader + 1) % 3;
    team.stop(behind).await;

    let db = team.members[leader].clone();
    let mut feed = db.changes(["lists", "notes"]);
    let mut kept = Vec::new();
    // Enough batches without a failure lie between those with one.
    for round in 0..60_i64 {
        let fails = |id: i64| round % 20 == 19 && id % 4 == 1;
        let write = async |id: i64| {
            let first = sql("INSERT INTO lists VALUES (?) RETURNING id", [id]);
            let second = match (fails(id), id % 8) {
                (true, 1) => sql("INSERT OR FAIL INTO lists VALUES (-?1), (?1)", [id]),
                (true, _) => sql("DELETE FROM lists WHERE id = ?", [id]).expect_rows(2),
                (false, _) => sql("SELECT changes()", ()),
            };
            assert_eq!(db.transaction([first, second]).await.is_err(), fails(id), "{id}");
        };
        let ids = round * 8..round * 8 + 8;
        join_all(ids.clone().map(write)).await;
        kept.extend(ids.filter(|id| !fails(*id)));
    }

    db.execute(NOTE, ()).await.unwrap();
    let mut followed = until_note(&mut feed).await;
    let mut expected = Vec::from_iter(kept.iter().map(|id| format!("Inserted lists {id}")));
    followed.sort();
    expected.sort();
    assert_eq!(followed, expected);

    team.start(behind, PLAIN).await;
    let all = Vec::from_iter(kept.iter().map(i64::to_string)).join(",");
    for member in &team.members {
        assert_eq!(ask(member, "SELECT id FROM lists").await, all);
    }
    db.compare().await.unwrap();
}
