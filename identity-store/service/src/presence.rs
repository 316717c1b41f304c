//! Presence of users: leases in the leader's memory, changes in the log.
//!
//! # The life of a heartbeat
//!
//! 1. A client renews its lease at any manager, which receives the renewal (`presence/handle.rs`)
//!    and puts it in its inbox (`presence/inbox.rs`).
//! 2. Every `presence_interval`, the worker (`presence/worker.rs`) empties the inbox. A follower
//!    forwards the renewals to the leader in one batch (`presence/forward.rs`). The leader's
//!    `Renew` service puts them in its own inbox. While that fails, the follower refuses
//!    heartbeats, so that their senders turn to another manager.
//! 3. The leader renews the leases (`presence/leases.rs`). An offline user who sent a renewal comes
//!    online. An online user whose lease ran out goes offline. Only these changes are proposed,
//!    up to 512 in a command and fenced to the leader's term (`presence/leader.rs`).
//! 4. The leader reads who is online once, when its term begins. After that, the view reports each
//!    account that changes. A renewal of an online user therefore reads no record.

mod error;
mod forward;
pub(crate) mod handle;
mod inbox;
mod leader;
mod leases;
pub(crate) mod worker;
