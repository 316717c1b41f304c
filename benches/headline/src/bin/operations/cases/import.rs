//! The import of a plain database, with all its checks.

use anyhow::Result;

use crate::bench::{Bench, seconds};
use crate::figure::Figure;
use crate::orders::{self, BACKUP_API, ORDERS};

pub(super) fn measure(bench: &Bench) -> Result<Vec<Figure>> {
    let plain = orders::plain(bench)?;
    let mut figure = Figure::new("import, s", &orders::size(bench)?, BACKUP_API);
    for _ in bench.rounds() {
        let scratch = bench.scratch()?;
        let backup = scratch.path().join("orders.backup");
        let ours = seconds(|| Ok(ORDERS.import(&plain, 1, &backup)?))?;
        figure.add(ours, orders::copy_seconds(bench)?);
    }
    Ok(vec![figure])
}
