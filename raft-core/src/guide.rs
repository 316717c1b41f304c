//! Guides to guarantees, operation and common tasks.
//!
//! | page | content |
//! |---|---|
//! | [`cluster`] | forming a cluster with TLS, and adding members |
//! | [`guarantees`] | guarantees of the library, and their limits |
//! | [`recipes`] | following the log, leader tasks, timers, and exporting metrics |
//! | [`queries`] | reads by remote clients |
//! | [`types`] | which Rust types and serde attributes can be stored |
//! | [`evolution`] | changing commands, replies and state |
//! | [`operations`] | running a cluster, monitoring and recovery |
//! | [`features`] | what is supported and what is not |
//! | [`paper`] | differences from the Raft paper, with reasons |
//! | [`tour`] | a tour of the source |
//!
//! # Other documents
//!
//! The repository has the runbook in `docs/operating/runbook.md`, the steps of a restore in
//! `docs/operating/backups.md`, the upgrade notes in `docs/operating/upgrading.md`, and the guide
//! to tables on disk in `docs/library/tables.md`.

// Only rustdoc reads the pages, because they lie outside the crate, and `cargo vendor` does not
// copy them for a git dependency. So the compiler sees some of these modules without documentation.
#![cfg_attr(not(doc), allow(missing_docs))]

// The pages are also read as Markdown, so each ends with link definitions that lead to files. The
// first definition of a label wins, so in rustdoc the definitions below replace them.

/// [Node::add_learner]: crate::Node::add_learner
/// [certificates]: crate::guide::operations#certificates
/// [membership::Assembly]: crate::membership::Assembly
///
#[cfg_attr(doc, doc = include_str!("../../docs/library/cluster.md"))]
pub mod cluster {}

/// [replacing-a-node]: crate::guide::operations#replacing-a-node
/// [subscriptions]: crate::guide::guarantees#subscriptions
///
#[cfg_attr(doc, doc = include_str!("../../docs/library/evolution.md"))]
pub mod evolution {}

/// [certificates]: crate::guide::operations#certificates
/// [evolution]: crate::guide::evolution
/// [monitoring]: crate::guide::operations#monitoring
/// [node-identity]: crate::guide::guarantees#node-identity
/// [preferred-leader]: crate::guide::operations#preferred-leader
/// [queries]: crate::guide::queries
/// [reads]: crate::guide::guarantees#reads
/// [recipes]: crate::guide::recipes
/// [types]: crate::guide::types
/// [writes]: crate::guide::guarantees#writes
///
#[cfg_attr(doc, doc = include_str!("../../docs/library/features.md"))]
pub mod features {}

/// [a-large-state-in-memory]: crate::guide::recipes#a-large-state-in-memory
/// [a-panic-in-apply]: crate::guide::operations#a-panic-in-apply
/// [diverged-replicas]: crate::guide::operations#diverged-replicas
/// [following-the-log]: crate::guide::recipes#following-the-log
/// [if-a-build-is-refused]: crate::guide::evolution#if-a-build-is-refused
/// [timeouts]: crate::guide::operations#timeouts
///
#[cfg_attr(doc, doc = include_str!("../../docs/library/guarantees.md"))]
pub mod guarantees {}

#[cfg_attr(doc, doc = include_str!("../../docs/internals/tour.md"))]
pub mod tour {}

/// [Config::snapshot_after_entries]: crate::Config::snapshot_after_entries
/// [Node::set_leader_priority]: crate::Node::set_leader_priority
/// [NodeBuilder::leader_priority]: crate::NodeBuilder::leader_priority
/// [adding-a-field-such-as-created_at]: crate::guide::evolution#adding-a-field-such-as-created_at
/// [backups]: crate::guide#other-documents
/// [evolution]: crate::guide::evolution
/// [if-a-build-is-refused]: crate::guide::evolution#if-a-build-is-refused
/// [runbook]: crate::guide#other-documents
/// [slow-and-large-states]: crate::guide::guarantees#slow-and-large-states
/// [storing-json]: crate::guide::recipes#storing-json
/// [upgrade notes]: crate::guide#other-documents
///
#[cfg_attr(doc, doc = include_str!("../../docs/operating/operations.md"))]
pub mod operations {}

#[cfg_attr(doc, doc = include_str!("../../docs/internals/paper.md"))]
pub mod paper {}

/// [certificates]: crate::guide::cluster#certificates
/// [limits]: crate::guide::evolution#limits
/// [nesting]: crate::guide::types#nesting
/// [reads]: crate::guide::guarantees#reads
/// [tables]: crate::guide#other-documents
///
#[cfg_attr(doc, doc = include_str!("../../docs/library/queries.md"))]
pub mod queries {}

/// [Handle::subscribe]: crate::command::Handle::subscribe
/// [Node::metric_families]: crate::Node::metric_families
/// [Node::metrics]: crate::Node::metrics
/// [Node::while_leading]: crate::Node::while_leading
/// [Position]: crate::Position
/// [StateMachine::next_wake_up]: crate::StateMachine::next_wake_up
/// [TypedNode::read_long]: crate::TypedNode::read_long
/// [evolution]: crate::guide::evolution
/// [leader::Timers]: crate::leader::Timers
/// [log-time]: crate::guide::guarantees#log-time
/// [subscriptions]: crate::guide::guarantees#subscriptions
///
#[cfg_attr(doc, doc = include_str!("../../docs/library/recipes.md"))]
pub mod recipes {}

/// [storing-json]: crate::guide::recipes#storing-json
/// [unreadable-snapshots]: crate::guide::operations#unreadable-snapshots
///
#[cfg_attr(doc, doc = include_str!("../../docs/library/types.md"))]
pub mod types {}

/// Compiles the examples in the README.
#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;

/// Runs the two recipes that the page shows without a `main`.
#[cfg(doctest)]
#[doc = concat!("```\n", include_str!("../tests/recipes/following.rs"), "```")]
#[doc = concat!("```\n", include_str!("../tests/recipes/lock.rs"), "```")]
struct Recipes;

#[cfg(test)]
mod tests {
    use std::fs;
    use std::path::Path;

    #[test]
    fn every_metric_that_the_operators_page_names_is_there() {
        let page = include_str!("../../docs/operating/operations.md");
        let sources: String = ["metrics.rs", "metrics/node_page.rs", "metrics/peer.rs"]
            .map(|file| {
                let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("src/telemetry").join(file);
                fs::read_to_string(path).unwrap()
            })
            .concat();
        let quoted = page.split('`').skip(1).step_by(2);
        let named: Vec<&str> = quoted.filter_map(|name| name.strip_prefix("raft_")).collect();
        assert!(named.len() > 10);
        for name in named {
            let name = name.split('{').next().unwrap();
            assert!(sources.contains(&format!("\"{name}\"")), "there is no metric raft_{name}");
        }
    }
}
