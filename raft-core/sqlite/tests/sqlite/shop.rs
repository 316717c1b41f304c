//! A record shop on the schema of the Chinook database, and a program that serves it.

use std::io::stdin;
use std::process::ExitCode;
use std::time::Duration;

use raft_core::Context;
use raft_core::command::KeyedRequest;
use raft_core::membership::Role;
use raft_core_host::embedded::{Operator, Settings};
use raft_core_sqlite::{Error, SqliteMachine, SqliteNode, Store};
use rusqlite::{Connection, Transaction};
use serde::{Deserialize, Serialize};

/// The first stands for the imported schema. The second adds a column, and rebuilds a parent table.
pub(crate) const MIGRATIONS: [&str; 2] = [
    "",
    "ALTER TABLE Track ADD Stars INTEGER CHECK (Stars BETWEEN 1 AND 5);
     CREATE TABLE New (ArtistId INTEGER PRIMARY KEY AUTOINCREMENT, Name TEXT NOT NULL UNIQUE);
     INSERT INTO New SELECT * FROM Artist; DROP TABLE Artist; ALTER TABLE New RENAME TO Artist;
     CREATE VIRTUAL TABLE Search USING fts5(Name, content = Track, content_rowid = TrackId);
     INSERT INTO Search (Search) VALUES ('rebuild')",
];

/// The release with so many migrations.
pub(crate) struct Shop<const RELEASE: usize>;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Command {
    Sell { customer: i64, tracks: Vec<i64> },
    Cancel { invoice: i64 },
    RemoveArtist { artist: i64 },
    Rate { track: i64, stars: i64 },
}

/// A number that tells what the command did, and its log time.
pub(crate) type Reply = (i64, u64);

/// What the test asks a node, as a line of JSON.
#[derive(Serialize, Deserialize)]
pub(crate) enum Request {
    Write {
        key: String,
        command: Command,
    },
    /// Returns after a linearizable read.
    Read,
    Look,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Response {
    Applied(Reply),
    Rejected(String),
    Failed(String),
    State { is_ready: bool, leads: bool, migrations: u32 },
}

/// The shop's rules, for any connection. `now` is an expression for the time.
pub(crate) fn run(db: &Connection, command: &Command, now: &str) -> rusqlite::Result<i64> {
    match command {
        Command::Sell { customer, tracks } => {
            let open = format!(
                "INSERT INTO Invoice (CustomerId, InvoiceDate, Total) VALUES (?, {now}, 0)"
            );
            let invoice = db.prepare(&open)?.insert([customer])?;
            let line = "INSERT INTO InvoiceLine (InvoiceId, TrackId, UnitPrice, Quantity)
                VALUES (?1, ?2, (SELECT UnitPrice FROM Track WHERE TrackId = ?2), 1)";
            for track in tracks {
                db.execute(line, (invoice, track))?;
            }
            let total = "UPDATE Invoice SET Total =
                (SELECT sum(UnitPrice) FROM InvoiceLine WHERE InvoiceId = ?1) WHERE InvoiceId = ?1";
            db.execute(total, [invoice]).map(|_| invoice)
        }
        Command::Cancel { invoice } => {
            let lines = db.execute("DELETE FROM InvoiceLine WHERE InvoiceId = ?", [invoice])?;
            db.execute("DELETE FROM Invoice WHERE InvoiceId = ?", [invoice]).map(|_| lines as i64)
        }
        Command::RemoveArtist { artist } => {
            db.execute("DELETE FROM Artist WHERE ArtistId = ?", [artist]).map(|rows| rows as i64)
        }
        Command::Rate { track, stars } => {
            let rate = "UPDATE Track SET Stars = ? WHERE TrackId = ?";
            db.execute(rate, (stars, track)).map(|rows| rows as i64)
        }
    }
}

impl<const RELEASE: usize> SqliteMachine for Shop<RELEASE> {
    type Command = Command;
    type Reply = Reply;

    const MIGRATIONS: &[&str] = MIGRATIONS.split_at(RELEASE).0;

    fn apply(db: &Transaction, command: Command, at: &Context) -> rusqlite::Result<Reply> {
        Ok((run(db, &command, "CURRENT_TIMESTAMP")?, at.time_unix_ms))
    }

    fn version_of(command: &Command) -> u32 {
        if let Command::Rate { .. } = command { 2 } else { 1 }
    }
}

/// Runs an operator's command, or else serves the requests of its input. `flags` has a name and a
/// value on each line.
pub(crate) async fn main<const RELEASE: usize>(flags: &str, command: &str) -> ExitCode {
    let flags = flags.lines().map(|line| line.split_once(' ').unwrap());
    let settings = flags.fold(Settings::default(), |all, (name, value)| all.set(name, value));
    let operator = Operator::new("shop").with_protocol::<Store<Shop<RELEASE>>>().with_trial(
        async |node, scratch| Ok(Store::<Shop<RELEASE>>::start(node, scratch.join("db")).await?),
    );
    let Some(path) = command.strip_prefix("serve ") else {
        return operator.run_with(&settings, command.split(' ')).await;
    };

    tracing_subscriber::fmt().with_writer(std::io::stderr).with_ansi(false).init();
    let start = |node| Store::<Shop<RELEASE>>::start(node, path);
    let running = operator.start(settings, start).await.unwrap();
    // The test's runner has left its line open.
    println!();
    for line in stdin().lines() {
        let response = answer(running.node(), serde_json::from_str(&line.unwrap()).unwrap()).await;
        println!("response {}", serde_json::to_string(&response).unwrap());
    }
    running.stop().await.unwrap();
    ExitCode::SUCCESS
}

async fn answer<const RELEASE: usize>(
    node: &SqliteNode<Shop<RELEASE>>,
    request: Request,
) -> Response {
    let timeout = Duration::from_secs(3);
    match request {
        Request::Write { key, command } => {
            let request = KeyedRequest::new(key.as_str(), format!("{command:?}"));
            return match node.propose_request(request, command, timeout).await {
                Ok(answer) => Response::Applied(answer.value),
                Err(Error::Rejected { reason, .. }) => Response::Rejected(format!("{reason:?}")),
                Err(error) => Response::Failed(error.to_string()),
            };
        }
        Request::Read => {
            if let Err(error) = node.read(timeout, |_| Ok(())).await {
                return Response::Failed(error.to_string());
            }
        }
        Request::Look => {}
    }
    let leads = node.node().status().role == Role::Leader;
    Response::State { is_ready: node.readiness().is_ok(), leads, migrations: node.migrations() }
}
