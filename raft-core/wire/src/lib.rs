//! What the members of a raft-core service and their clients share: commands and replies, log
//! positions, members, errors, credentials and limits, and the calls to the leader ([`rpc`]).
//!
//! **This crate is internal**, and any release may change it. Use its types through `raft-core` and
//! `raft-core-client`, which re-export them: a [`Position`](position::Position) of one is a
//! `Position` of the other. A crate that declares a service's commands for both sides depends on
//! serde alone. [`public`] lists what users get of the modules that are re-exported.
//!
//! # The life of a command's bytes
//!
//! 1. The proposer of a typed command encodes it ([`codec`]) and declares its version
//!    ([`command`]).
//! 2. The members apply it. A typed service puts one byte in front of the reply, which says whether
//!    the command was carried out ([`typed_reply`]).
//! 3. These bytes return with the command's log position ([`applied`], [`position`]), and are
//!    decoded into the reply or an error ([`answer`]). If there is no reply, [`error`] says whether
//!    the command may have been applied.
//!
//! # What this crate does not do
//!
//! It has no consensus, and only [`rpc`] has network code or state.

pub mod allowance;
pub mod answer;
pub mod applied;
pub mod codec;
pub mod command;
pub mod error;
pub mod flaws;
pub mod id;
pub mod key;
pub mod limits;
pub mod member;
pub mod position;
pub mod public;
pub mod read_level;
pub mod request;
pub mod rpc;
pub mod schema;
pub mod stop_reason;
pub mod tls;
pub mod typed_reply;
