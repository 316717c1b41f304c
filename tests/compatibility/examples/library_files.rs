//! Writes the files that only a call of the library makes, so that each release has a program that
//! records them. The types are those of the example `seats`, which restores the import.

#![allow(clippy::print_stdout, reason = "the test reads the answers there")]

#[path = "library_files/closures.rs"]
mod closures;

use std::error::Error;
use std::path::Path;
use std::time::Duration;

use raft_core::testing::assert_replay;
use raft_core::{Context, Node, StateMachine};
use raft_core_sqlite::{Database, Outcome, Row, Service, returned, sql};
use rusqlite::Connection;
use rusqlite::types::ValueRef;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// Stored data has the hashes of these migrations, and of the statements below. So change none.
const NOTES: Service = Service::new(
    "notes",
    &[
        "CREATE TABLE notes (id INTEGER PRIMARY KEY, value, token DEFAULT (randomblob(4)))",
        "CREATE TABLE tags (note REFERENCES notes, name TEXT, at DEFAULT CURRENT_TIMESTAMP)",
    ],
);

const NOTE: &str = "INSERT INTO notes (value) VALUES (?) RETURNING id, value, token";
const TAG: &str = "INSERT INTO tags (note, name) VALUES (?, ?)";

/// One value of each kind that a command or a reply can have. The last is a text but not UTF-8.
const VALUES: [ValueRef<'static>; 6] = [
    ValueRef::Null,
    ValueRef::Integer(i64::MIN),
    ValueRef::Real(0.1),
    ValueRef::Text("café".as_bytes()),
    ValueRef::Blob(&[0, 255]),
    ValueRef::Text(&[255]),
];

#[derive(Clone, Default, Serialize, Deserialize)]
struct Seats {
    holders: Vec<String>,
}

#[derive(Serialize, Deserialize)]
enum Command {
    Buy { name: String },
}

#[derive(Serialize, Deserialize)]
enum Reply {
    Seat(usize),
    SoldOut,
    Invalid,
}

impl StateMachine for Seats {
    type Command = Command;
    type Reply = Reply;

    fn apply(&mut self, Command::Buy { name }: Command, _: &Context) -> Reply {
        self.holders.push(name);
        Reply::Seat(self.holders.len() - 1)
    }
}

fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let names = ["alice", "bob"].map(String::from);
    match arguments.as_slice() {
        [action, file] if action == "import" => {
            raft_core::import::state(Seats { holders: names.into() }, file)?;
        }
        [action, file] if action == "replay" => {
            assert_replay::<Seats>(file, &names.map(|name| Command::Buy { name }));
        }
        [action, directory, address] if action == "database" || action == "closures" => {
            println!("{}", database(action, Path::new(directory), address)?);
        }
        _ => {
            let usage =
                "usage: library_files import|replay FILE, or database|closures DIRECTORY ADDRESS";
            return Err(usage.into());
        }
    }
    Ok(())
}

/// Starts a lone `Database`, and returns its answers.
#[tokio::main]
async fn database(action: &str, directory: &Path, address: &str) -> Result<Value, Box<dyn Error>> {
    let data = directory.join("data");
    let is_new = !data.exists();
    let builder = Node::builder(1).data_dir(data).member(1, address).allow_plaintext();
    let db = Box::pin(NOTES.start_node(builder, directory.join("store/notes.db"))).await?;
    let db = db.with_timeout(Duration::from_secs(120));
    if is_new {
        db.node().bootstrap().await?;
    }

    let answers = match action {
        "closures" => Box::pin(closures::play(&db, is_new)).await?,
        _ => Box::pin(statements(&db, is_new)).await?,
    };

    // Each start shows that the node takes a new write.
    db.execute("DELETE FROM tags WHERE note < 0", ()).await?;
    db.node().shutdown().await?;
    Ok(answers.into())
}

/// Writes before and after a snapshot. Returns the outcomes and all rows, which are the same at
/// each later start.
async fn statements(db: &Database, is_new: bool) -> Result<Vec<Value>, Box<dyn Error>> {
    let mut answers = Vec::new();
    for round in ["in the snapshot", "in the log"] {
        answers.push(write_once(db, round).await?);
        if is_new {
            // A write without a key is part of a session.
            db.execute(TAG, (1, round)).await?;
        }
        if is_new && round == "in the snapshot" {
            db.node().take_snapshot().await?;
        }
    }

    answers.push(json!(db.read(dump).await?));
    Ok(answers)
}

/// Makes a write that is committed, one that finds no row, and one that is rejected.
async fn write_once(db: &Database, round: &str) -> Result<Value, Box<dyn Error>> {
    let once = |name: &str| db.with_key(format!("{name} {round}").as_str());

    let notes = VALUES.map(|value| sql(NOTE, [value]));
    let tag = sql(TAG, (returned(0, 0), round)).expect_rows(1);
    let outcomes = once("committed").transaction(notes.into_iter().chain([tag])).await?;
    let committed: Vec<Value> = outcomes.iter().map(shown).collect::<Result<_, _>>()?;

    let unmet = [sql("DELETE FROM notes WHERE id < 0", ()).expect_rows(1)];
    let Err(raft_core_sqlite::Error::UnexpectedRows { statement, rows, .. }) =
        once("unmet").transaction(unmet).await
    else {
        return Err("a write without its row was not undone".into());
    };

    let orphan = once("rejected").execute(TAG, (-1, round)).await.err();
    let code = orphan.and_then(|it| it.sqlite_code()).ok_or("an orphan was not rejected")?;
    Ok(json!({ "committed": committed, "unmet": [statement as u64, rows], "rejected": code }))
}

fn shown(outcome: &Outcome) -> Result<Value, raft_core_sqlite::Error> {
    let rows: Vec<Row> = outcome.rows()?;
    let values = rows.iter().flat_map(Row::values).map(|value| format!("{value:?}"));
    Ok(json!({ "changed": outcome.changed(), "values": Vec::from_iter(values) }))
}

fn dump(db: &Connection) -> rusqlite::Result<Vec<String>> {
    let all = "SELECT printf('note %d %s %s %s', id, typeof(value), hex(value), hex(token))
        FROM notes
        UNION ALL SELECT printf('tag %d %d %s %s', rowid, note, name, at) FROM tags ORDER BY 1";
    db.prepare(all)?.query_map([], |row| row.get(0))?.collect()
}
