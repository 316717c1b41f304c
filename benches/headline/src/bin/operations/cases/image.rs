//! The load of an image, which a new member and a restore wait for, and the export of a database.

use std::fs::File;
use std::io::{BufReader, BufWriter, Write as _};
use std::path::Path;

use anyhow::Result;
use raft_core::Context;
use raft_core::state_machine::OnDiskStateMachine as _;
use raft_core_sqlite::{SqliteMachine, Store};
use rusqlite::Transaction;

use crate::bench::{Bench, seconds};
use crate::figure::Figure;
use crate::orders::{self, BACKUP_API, ORDERS};
use crate::server::Server;

const BUFFER_BYTES: usize = 256 << 10;

/// The orders as a typed machine, because only its store can be opened without a node.
struct Orders;

impl SqliteMachine for Orders {
    type Command = u64;
    type Reply = ();

    const MIGRATIONS: &'static [&'static str] = orders::MIGRATIONS;

    fn apply(db: &Transaction<'_>, id: u64, _: &Context) -> rusqlite::Result<()> {
        orders::insert(db, id)
    }
}

pub(super) fn measure(bench: &Bench) -> Result<Vec<Figure>> {
    let server = Server::imported(bench)?;
    server.start("")?.stop()?;
    let image = bench.path("image");
    write_image(&server.database(), &image)?;

    let input = orders::size(bench)?;
    let mut load = Figure::new("load of an image, s", &input, BACKUP_API);
    let mut export = Figure::new("export, s", &input, BACKUP_API);
    for _ in bench.rounds() {
        let baseline = orders::copy_seconds(bench)?;
        let scratch = bench.scratch()?;
        let loaded = scratch.path().join("loaded.db");
        let exported = scratch.path().join("exported.db");

        load.add(load_seconds(&image, &loaded)?, baseline);
        export.add(seconds(|| Ok(ORDERS.export(server.database(), &exported)?))?, baseline);
        orders::check(&loaded, bench.rows())?;
        orders::check(&exported, bench.rows())?;
    }
    Ok(vec![load, export])
}

fn write_image(database: &Path, image: &Path) -> Result<()> {
    let mut store = Store::<Orders>::open(database)?;
    let mut file = BufWriter::with_capacity(BUFFER_BYTES, File::create(image)?);
    let write = store.snapshot()?;
    write(&mut file)?;
    Ok(file.flush()?)
}

/// Loads an image into a new database.
fn load_seconds(image: &Path, database: &Path) -> Result<f64> {
    let mut store = Store::<Orders>::open(database)?;
    let mut file = BufReader::with_capacity(BUFFER_BYTES, File::open(image)?);
    seconds(|| Ok(store.restore(&mut file, &[])?))
}
