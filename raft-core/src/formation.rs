//! Automatic cluster formation: nodes with the same configuration find each other and form a single
//! cluster.
//!
//! # Life cycle of a node without a cluster
//!
//! 1. At its first start, the node generates its own id and incarnation (`identity.rs`). It looks
//!    for other nodes as its [`Discovery`](raft_core_net::discovery::Discovery) specifies
//!    (`types/assembly.rs`).
//! 2. In each round it sends a hello to every address it has found (`hello.rs`) and answers the
//!    hellos of other nodes (`state.rs`). From the answers, `decision.rs` decides the next
//!    step: wait, and report what for; join an existing cluster; or help to form one.
//! 3. Exactly `bootstrap_expect` nodes form a cluster (`cluster_plan.rs`), once all of them have
//!    durably promised the same list of members (`promise.rs`). Each of them may then write the
//!    first entry, because it is the same on every node.
//! 4. When a node asks to join, the leader decides with `admission.rs`. From then on,
//!    `next_change.rs` completes the change: it promotes a learner while voters are missing, and it
//!    replaces a member that lost its data with the new node of the same name.
//! 5. `joiner.rs` is the task that does all this on every node. `membership_controller.rs` is the
//!    additional part that runs while the node leads. A node that belongs to a cluster starts from
//!    its log, without asking other nodes. The task then stores the addresses of the other members
//!    for the next start, and looks for them while there is no leader. `node/monitor/address.rs`
//!    announces a changed address.
//!
//! `promise.rs` explains why a second cluster cannot form.
//!
//! May use `config`, `consensus`, `error`, `identity`, `membership`, `runtime`, `telemetry`,
//! `types`.

mod admission;
mod cluster_plan;
mod decision;
pub(crate) mod hello;
mod join;
pub(crate) mod joiner;
pub(crate) mod membership_controller;
pub(crate) mod next_change;
pub(crate) mod peer;
pub(crate) mod promise;
mod recent_peers;
mod search;
pub(crate) mod state;
mod sweep_responder;
pub(crate) mod veto;
