//! Tests of complete nodes on a simulated network with one chosen fault each.
//! `raft-core/sim` simulates random faults under load.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on says so by panicking")]

mod chaos {
    #[allow(dead_code, reason = "the simulation uses the rest")]
    pub(crate) mod ledger;
    #[allow(dead_code, reason = "the simulation uses the rest")]
    pub(crate) mod witness;

    mod changing;
    mod clocks;
    mod failover;
    mod hanging;
    mod overlap;
    mod partitions;
}
