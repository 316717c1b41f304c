//! Bounds the bytes of the answers that their callers have not read yet.
//!
//! A large answer takes places by its size, which are shared out like the slots of requests. When
//! none is free, a connection that has stopped reading is closed to make room.

use raft_core_net::Admission;
use raft_core_ops::internal::http::connection::ActiveRequest;

use crate::gateway::problem::{Kind, Problem};

/// Size of a place, in bytes.
const PLACE_BYTES: u64 = 128 << 10;

/// Number of places: 128 MiB.
pub(super) const PLACES: usize = 1024;

/// Size up to which an answer takes no place, in bytes, so that it never depends on others.
const SMALL_BYTES: u64 = 64 << 10;

pub(super) struct Unread(pub(super) Admission);

impl Unread {
    /// Takes the places for an answer, or for an event of a feed, instead of those that the request
    /// has. Fails if callers that keep reading have all of them.
    pub(super) fn hold(&self, request: &ActiveRequest, bytes: u64) -> Result<(), Problem> {
        let places = if bytes <= SMALL_BYTES { 0 } else { bytes.div_ceil(PLACE_BYTES) };
        // An answer of any size can be sent, if it is the only one of its address.
        let places = places.min(self.0.limits().per_address as u64) as usize;
        request.hold_unread(&self.0, places).map_err(|_| {
            Kind::Unavailable.because("too many large answers are waiting to be read; retry later")
        })
    }
}
