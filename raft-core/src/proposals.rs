//! Path of a command to the leader, and of its reply back.
//!
//! - `forward.rs`: finds the leader, and waits for one if there is none.
//! - `streams.rs`: streams of commands to leaders on other nodes.
//! - `proposer.rs`: checks and limits on the leader, before a command goes to consensus.
//! - `line.rs`: the commands that wait on an overloaded leader, outside the log.
//! - `level.rs`: lets the present level begin before a command that may need it.
//! - `key_limits.rs`: keeps the leader's limits of keys from replacing an operator's.
//!
//! When the leader is lost, `forward.rs` sends a command again if it was certainly not proposed.
//! The outcome of all others is unknown, and their callers receive that as an error. The streams,
//! the replies on them and the rules for a repetition are those of remote clients, too: they are in
//! the module `rpc` of `raft-core-wire`.
//!
//! May use `config`, `consensus`, `error`, `membership`, `runtime`, `storage`, `telemetry`,
//! `types`.

pub(crate) mod forward;
pub(crate) mod founding;
pub(crate) mod key_limits;
mod level;
pub(crate) mod line;
pub(crate) mod proposer;
pub(crate) mod streams;
