//! Tests of raft-core through its public API. They are one program, so that their waits overlap.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on says so by panicking")]

#[allow(unreachable_pub, reason = "the example is a library")]
#[path = "../examples/metrics_crate.rs"]
mod bridge;
#[path = "../examples/kv_service/command.rs"]
mod command;
#[path = "shared/mounted.rs"]
mod mounted;
#[path = "../examples/kv_service/recent.rs"]
mod recent;
#[path = "../examples/kv_service/store.rs"]
mod store;

/// Tests of complete nodes with real sockets, disks and TLS.
mod cluster {
    pub(crate) mod certificates;
    pub(crate) mod fleet;
    pub(crate) mod gate;
    pub(crate) mod harness;
    pub(crate) mod journal;
    pub(crate) mod proxy;
    pub(crate) mod room;
    pub(crate) mod unanswered;

    mod assembly;
    mod backups;
    mod bad_input;
    mod black_holes;
    mod copies;
    mod dead_links;
    mod elections;
    mod events;
    mod evolution;
    mod fence;
    mod identities;
    mod inline;
    mod key_growth;
    mod keys;
    mod levels;
    mod limits;
    mod logged;
    mod low_disk;
    mod membership;
    mod metrics;
    mod no_space;
    mod old_member;
    mod operator;
    mod promises;
    mod query_turns;
    mod readiness;
    mod reads;
    mod rejoining;
    mod restarts;
    mod sessions;
    mod settings;
    mod slow_state;
    mod snapshot_builds;
    mod snapshot_transfers;
    mod snapshots;
    mod strangers;
    mod streams;
    mod subscriptions;
    mod tls;
    mod typed;
    mod unreadable;
}

/// Tests of complete nodes on a simulated network with one chosen fault each.
/// `raft-core/sim` simulates random faults under load.
mod chaos {
    #[allow(dead_code, reason = "the simulation uses the rest")]
    pub(crate) mod ledger;
    #[allow(dead_code, reason = "the simulation uses the rest")]
    pub(crate) mod witness;

    mod changing;
    mod clocks;
    mod distance;
    mod due_snapshots;
    mod failover;
    mod faulty_commands;
    mod feed;
    mod hanging;
    mod lagging;
    mod leading;
    mod lifetimes;
    mod narrow;
    mod overlap;
    mod partitions;
    mod preference;
    mod readiness;
    mod rounds;
    mod snapshot_room;
    mod stopping;
}

/// Tests that run the examples as a new user would.
mod examples {
    mod counter;
    mod kv_service;
    mod metrics_crate;
    mod program;
    mod redb_store;
    mod upgrade;
}

/// Tests of the suite that every state machine must pass, with one correct machine and many flawed
/// ones.
mod laws {
    pub(crate) mod shelf;

    mod broken;
    mod typed;
}
