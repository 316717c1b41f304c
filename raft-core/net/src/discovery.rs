//! Discovery of a cluster: finds addresses at which a member may be listening.
//!
//! # The life of a search
//!
//! 1. A program fills a [`Discovery`] (`search.rs`) and requests [`Stages`], or all results at
//!    once with [`Discovery::find`].
//! 2. The first stage returns the operator's list, in its order.
//! 3. The second stage resolves a DNS alias of all members (`dns.rs`). After a second, the search
//!    moves on, and returns to the lookup if it finds nothing else.
//! 4. The third stage reads the addresses that worked last time (`cache.rs`), as stored by
//!    [`Discovery::remember`].
//! 5. The last stage queries every address of a configured range by UDP (`sweep.rs`; `range.rs`
//!    parses the range). Members reply through a [`Responder`] (`responder.rs`) with rate limits
//!    (`rate.rs`). Both sides use the datagrams of `datagram.rs`.
//! 6. Each stage returns [`Candidate`]s (`candidate.rs`), none of them twice. A later stage runs
//!    only if the caller requests it.
//!
//! # What this module does not do
//!
//! It establishes no trust. Any host on the network can announce a candidate; only the TLS
//! handshake distinguishes a member from an impostor. The module opens no connections, and is
//! independent of consensus and of any service.

mod cache;
mod candidate;
mod datagram;
mod dns;
mod error;
#[cfg(feature = "fuzzing")]
pub mod fuzzing;
mod range;
mod rate;
mod responder;
mod search;
mod sweep;
mod system;

pub use candidate::{Candidate, Source};
pub use datagram::DiscoveryReply;
pub use dns::DnsAlias;
pub use error::DiscoveryError;
pub use range::AddressRange;
pub use responder::{Responder, ResponderStats};
pub use search::{Discovery, Stages};
pub use sweep::Sweep;
