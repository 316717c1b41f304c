//! Random source abstraction, used for unique ids such as incarnations and snapshot names.
//!
//! It does not cover TLS, whose keys must never come from a test, openraft's election timeouts
//! (`consensus/adapter/runtime.rs`), and the nonces of the write-ahead log, which belong to the
//! disk (`raft_core_base::disk::Disk`).

#![cfg_attr(
    not(feature = "testing"),
    allow(unreachable_pub, reason = "public with the feature `testing`")
)]

use std::{fmt, io};

/// A source of unpredictable bytes.
pub trait RandomSource: fmt::Debug + Send + Sync + 'static {
    /// Fills `bytes`. If the source is unavailable, this fails and the contents of `bytes` must not
    /// be used.
    fn fill(&self, bytes: &mut [u8]) -> io::Result<()>;
}

/// The system's random source.
#[derive(Clone, Copy, Debug, Default)]
pub struct SystemRandom;

impl RandomSource for SystemRandom {
    fn fill(&self, bytes: &mut [u8]) -> io::Result<()> {
        getrandom::fill(bytes).map_err(io::Error::other)
    }
}
