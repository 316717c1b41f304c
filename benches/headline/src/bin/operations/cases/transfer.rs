//! The bytes that new members receive, against the snapshots that they need.
//!
//! Whether a transfer is repeated can depend on its duration. So the state grows between several
//! joins, and the figure is their sum.

use anyhow::{Result, ensure};
use raft_core::Node;
use raft_core::membership::NodeId;
use raft_core_headline::metric;
use raft_core_sqlite::Store;
use telegraph_test_support::until;

use crate::bench::Bench;
use crate::figure::Figure;
use crate::members::{Site, halt};
use crate::pairs::{self, Pairs, TIMEOUT};

const JOINS: u64 = 6;

const WRITTEN: &str = "raft_snapshot_built_bytes_total";
const RECEIVED: &str = "raft_snapshot_received_bytes_total";

pub(super) async fn measure(bench: &Bench) -> Result<Vec<Figure>> {
    let site = Site::new(bench.path("members"), 1)?;
    let members = site.filled(1, Store::<Pairs>::start).await?;
    let leader = members[0].node();
    // The log then lacks its beginning long before the first join.
    leader.take_snapshot().await?;
    let written_before = metric(&leader.metrics(), WRITTEN)?;

    let mut rows = 1;
    let mut received = 0.0;
    for step in 1..=JOINS {
        let wanted = bench.rows() * step / JOINS;
        Box::pin(pairs::fill(&members[0], rows, wanted)).await?;
        rows = wanted;
        leader.take_snapshot().await?;
        received += Box::pin(join(&site, leader, 1 + step)).await?;
    }
    let written = metric(&leader.metrics(), WRITTEN)? - written_before;
    halt(&members).await;

    let input = format!("up to {rows} rows");
    let mut figure = Figure::new("sent to six new members, MB", &input, "their snapshots");
    figure.add(received / 1e6, written / 1e6);
    Ok(vec![figure])
}

/// Adds a learner and removes it again. Returns the bytes of snapshots that it has received.
async fn join(site: &Site, leader: &Node, id: NodeId) -> Result<f64> {
    let (builder, member) = site.newcomer(id, leader);
    let newcomer = Box::pin(Store::<Pairs>::start(builder, site.database(id))).await?;
    let node = newcomer.node();

    let added = Box::pin(leader.add_learner(member, TIMEOUT)).await?;
    until("the new member has caught up", async || node.applied() >= added.max(leader.applied()))
        .await;
    let received = metric(&node.metrics(), RECEIVED)?;
    ensure!(received > 0.0, "the new member has replayed the log");

    Box::pin(leader.remove(id, TIMEOUT)).await?;
    node.halt().await;
    Ok(received)
}
