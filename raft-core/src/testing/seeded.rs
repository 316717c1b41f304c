//! Randomness and clocks under the control of a test.

use std::io;
use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Mutex, PoisonError};

use raft_core_base::disk::sim::Random;
use tokio::time::Instant;

use crate::runtime::blocking::is_simulated;
use crate::runtime::clock::{SystemClock, WallClock};
use crate::runtime::random::RandomSource;

/// Random bytes determined by a seed. Not suitable for secrets.
#[derive(Debug)]
pub struct SeededRandom(Mutex<Random>);

impl SeededRandom {
    /// Creates the source for `seed`.
    #[must_use]
    pub fn new(seed: u64) -> SeededRandom {
        SeededRandom(Mutex::new(Random::new(seed)))
    }
}

impl RandomSource for SeededRandom {
    fn fill(&self, bytes: &mut [u8]) -> io::Result<()> {
        let mut random = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        for part in bytes.chunks_mut(8) {
            part.copy_from_slice(&random.number().to_le_bytes()[..part.len()]);
        }
        Ok(())
    }
}

/// Time of day at which simulations begin, in milliseconds since 1970: 2026-01-01.
const SIMULATED_START_MS: u64 = 1_767_225_600_000;

/// The system's clock, shifted by a number of milliseconds. In a simulation, it follows tokio's
/// time.
#[derive(Debug)]
pub struct ShiftedClock {
    by_ms: AtomicI64,
    /// Beginning of a simulation.
    simulated_since: Option<Instant>,
}

impl Default for ShiftedClock {
    fn default() -> ShiftedClock {
        let simulated_since = is_simulated().then(Instant::now);
        ShiftedClock { by_ms: AtomicI64::default(), simulated_since }
    }
}

impl ShiftedClock {
    /// Shifts the clock: ahead of the system's clock, or behind it if `by` is negative.
    pub fn shift_ms(&self, by: i64) {
        self.by_ms.store(by, Ordering::Relaxed);
    }
}

impl WallClock for ShiftedClock {
    fn now_unix_ms(&self) -> u64 {
        let right = match self.simulated_since {
            Some(begin) => SIMULATED_START_MS.saturating_add(begin.elapsed().as_millis() as u64),
            None => SystemClock.now_unix_ms(),
        };
        right.saturating_add_signed(self.by_ms.load(Ordering::Relaxed))
    }
}
