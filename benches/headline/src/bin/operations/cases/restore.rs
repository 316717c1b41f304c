//! A restore to the end of an archived log, until the new node answers a read.

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;
use telegraph_test_support::{PATIENCE, poll};

use crate::bench::{Bench, seconds, timed};
use crate::figure::Figure;
use crate::orders;
use crate::server::Server;

/// Usual number of writes in the log after the backup: a tenth of the rows.
const WRITES: u32 = 10_000;

/// Directory of the backups, within that of the server.
const BACKUPS: &str = "backups";

pub(super) fn measure(bench: &Bench) -> Result<Vec<Figure>> {
    let rows = bench.rows();
    let writes = bench.sized(WRITES);
    let plain = orders::plain(bench)?;
    let original = Server::imported(bench)?;
    archive(&original, writes)?;

    let input = format!("{}, {writes} writes", orders::size(bench)?);
    let baseline = "a copy and the writes in plain SQLite";
    let mut figure = Figure::new("`restore` of an archive, s", &input, baseline);
    for _ in bench.rounds() {
        let scratch = bench.scratch()?;
        let server = Server::new(scratch.path().join("server"))?;
        let (running, ours) = timed(|| {
            server.restore(&original.directory.join(BACKUPS))?;
            server.start("")
        })?;
        server.check(rows + writes)?;
        running.stop()?;

        let baseline = seconds(|| {
            let mut db = orders::copy(&plain, &scratch.path().join("copy.db"))?;
            let transaction = db.transaction()?;
            (rows + 1..=rows + writes).try_for_each(|id| orders::insert(&transaction, id))?;
            transaction.commit()?;
            Ok(())
        })?;
        figure.add(ours, baseline);
    }
    Ok(vec![figure])
}

/// Has a server store a backup, and then so many writes in its archived log.
fn archive(server: &Server, writes: u64) -> Result<()> {
    let mut running = server.start(&format!("--backup-dir {BACKUPS} --backup-log-every 1s"))?;
    server.run("backup --scheduled")?;
    let applied = running.write(writes)?;

    let complete = || reach(server).filter(|(_, archived)| *archived >= applied);
    let (backed_up, _) = poll(PATIENCE, 1000, complete).context("the log is not archived")?;
    ensure!(backed_up + writes <= applied, "the newest backup already has some of the writes");
    running.stop()
}

/// Returns the index of the newest backup, and the one up to which the archived log continues it.
fn reach(server: &Server) -> Option<(u64, u64)> {
    let list = server.run(&format!("backups {BACKUPS} --json")).ok()?;
    let newest: Value = serde_json::from_str(list.lines().last()?).ok()?;
    newest["last"]["index"].as_u64().zip(newest["restorable_until"]["index"].as_u64())
}
