//! Calls to the leader of a raft-core service, from other members and from remote clients.
//!
//! Both propose commands over the same streams, retry them by the same rules and trust the same
//! certificates. What differs is how they find the leader: a member knows it, a client searches.
//! `raft-core` and `raft-core-client` implement [`Propose`](propose::Propose) for that, and
//! re-export what their users need.
//!
//! - [`propose`]: proposing a command, or many at a time.
//! - [`session`]: commands that are applied once, however often they are sent.
//! - [`packer`]: operations of many callers in one command.
//! - [`propose_stream`]: the stream to one member; [`reply`]: the replies on it.
//! - [`keepalive`], [`receipts`]: the difference between a dead connection and a slow one.
//! - [`status`]: meaning of failed calls.
//! - [`tls`]: mutual TLS; [`certificate`]: check of the own certificate.
//!
//! Calls between members are added in `raft-core/src/server.rs`.
//!
//! # What this module does not do
//!
//! It neither finds the leader nor connects to it, and it links no consensus engine.

pub mod certificate;
pub mod keepalive;
pub mod packer;
pub mod propose;
pub mod propose_stream;
pub mod query;
pub mod receipts;
pub mod reply;
pub mod session;
pub mod status;
pub mod tls;
