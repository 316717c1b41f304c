//! The time from the start of a process to its first linearizable read, after recent writes. All
//! files are in the page cache.

use std::fs::File;
use std::io::{self, BufReader};

use anyhow::Result;

use crate::bench::{Bench, seconds, timed};
use crate::figure::Figure;
use crate::orders;
use crate::server::Server;

/// Usual number of writes before each restart.
const WRITES: u32 = 1000;

const BASELINE: &str = "one read of the database";

pub(super) fn measure(bench: &Bench) -> Result<Vec<Figure>> {
    let server = Server::imported(bench)?;
    let mut running = server.start("")?;
    let writes = bench.sized(WRITES);
    let mut rows = bench.rows();

    let input = orders::size(bench)?;
    let mut stopped = Figure::new("restart after a stop, s", &input, BASELINE);
    let mut killed = Figure::new("restart after a kill, s", &input, BASELINE);
    for _ in bench.rounds() {
        for (figure, is_killed) in [(&mut stopped, false), (&mut killed, true)] {
            running.write(writes)?;
            rows += writes;
            if is_killed {
                running.kill();
            } else {
                running.stop()?;
            }

            let mut file = BufReader::with_capacity(1 << 20, File::open(server.database())?);
            let baseline = seconds(|| Ok(io::copy(&mut file, &mut io::sink())?))?;
            let (restarted, ours) = timed(|| server.start(""))?;
            running = restarted;
            server.check(rows)?;
            figure.add(ours, baseline);
        }
    }

    running.stop()?;
    Ok(vec![stopped, killed])
}
