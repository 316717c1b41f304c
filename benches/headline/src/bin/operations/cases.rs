//! The cases. Each has a file in `cases/`.

mod backup;
mod calls;
mod closures;
mod commands;
mod fields;
mod followers;
mod image;
mod import;
mod migration;
mod reads;
mod restart;
mod restore;
mod scans;
mod syncs;
mod transfer;

use anyhow::Result;
use clap::ValueEnum;

use crate::bench::Bench;
use crate::figure::Figure;

#[derive(Clone, Copy, Debug, ValueEnum)]
pub(crate) enum Case {
    /// The calls of a `Database`, against a typed `SqliteMachine`.
    Calls,
    /// Transactions as closures, against the same work as lists of statements.
    Closures,
    /// Calls at a follower against those at the leader, and writes with a feed against none.
    Followers,
    /// Writes that scan, a turn and the comparison of all rows, against plain SQLite.
    Scans,
    /// Writes to SQLite, against the same members without SQLite's syncs.
    Syncs,
    /// Reads of one row, against one thread with a queue.
    Reads,
    /// A migration and the longest write meanwhile, against the same migration in plain SQLite.
    Migration,
    /// The bytes that new members receive, against the size of the snapshot.
    Transfer,
    /// The load of an image and an export, against SQLite's backup API.
    Image,
    /// The import of a plain database, against SQLite's backup API.
    Import,
    /// A plain backup against SQLite's backup API, and an encrypted one against age.
    Backup,
    /// A restore to the end of an archive, against a copy and the same writes in plain SQLite.
    Restore,
    /// Restarts after a stop and after a kill, against one read of the database.
    Restart,
    /// `query`, `execute` and `status`, against `--help`.
    Commands,
    /// Requests to a host that checks for unknown fields, against one that does not.
    Fields,
}

impl Case {
    /// Some cases block, so this must not run on a worker of the runtime.
    pub(crate) async fn measure(self, bench: &Bench) -> Result<Vec<Figure>> {
        match self {
            Case::Calls => Box::pin(calls::measure(bench)).await,
            Case::Closures => Box::pin(closures::measure(bench)).await,
            Case::Followers => Box::pin(followers::measure(bench)).await,
            Case::Scans => Box::pin(scans::measure(bench)).await,
            Case::Syncs => Box::pin(syncs::measure(bench)).await,
            Case::Reads => Box::pin(reads::measure(bench)).await,
            Case::Migration => Box::pin(migration::measure(bench)).await,
            Case::Transfer => Box::pin(transfer::measure(bench)).await,
            Case::Image => image::measure(bench),
            Case::Import => import::measure(bench),
            Case::Backup => backup::measure(bench),
            Case::Restore => restore::measure(bench),
            Case::Restart => restart::measure(bench),
            Case::Commands => commands::measure(bench),
            Case::Fields => Box::pin(fields::measure(bench)).await,
        }
    }
}
