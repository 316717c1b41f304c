//! Randomness and time of the operating system, replaced for a simulated run.
//!
//! Hash tables, tokio and openraft draw their seeds from `getrandom` (getrandom(2)); HTTP/2 and
//! HTTP read `clock_gettime` (clock_gettime(2)), for example for the date in every answer. This
//! program defines functions of these names, so that the linker does not take those of the C
//! library.

// The C library's functions have these signatures. No other file may contain unsafe code.
#![allow(unsafe_code)]

#[cfg(target_os = "linux")]
use std::ffi::{c_int, c_uint};
use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use raft_core::testing::Random;
#[cfg(target_os = "linux")]
use rustix::time::{ClockId, clock_gettime as real_time};
use tokio::time::{Instant, MissedTickBehavior, interval};

/// Time at which runs begin, in seconds on every clock.
#[cfg(target_os = "linux")]
const BEGIN_S: i64 = 1_767_225_600;

/// Interval at which the clocks move on in a run.
const TICK: Duration = Duration::from_millis(100);

static SEQUENCE: Mutex<Option<Random>> = Mutex::new(None);

/// Milliseconds since the beginning of the run; negative outside of one.
static SIMULATED_MS: AtomicI64 = AtomicI64::new(-1);

/// Begins a run. Threads that are started later draw all randomness from `seed`, and the clocks
/// stand still until [`move_clocks`] runs.
pub(crate) fn simulate(seed: u64) {
    assert_eq!(std::env::consts::OS, "linux", "only Linux repeats a run: use a container");
    *SEQUENCE.lock().unwrap_or_else(PoisonError::into_inner) = Some(Random::new(seed));
    SIMULATED_MS.store(0, Ordering::Relaxed);
}

/// Makes the clocks follow tokio's time.
pub(crate) async fn move_clocks() {
    let (began, mut ticks) = (Instant::now(), interval(TICK));
    let before_ms = SIMULATED_MS.load(Ordering::Relaxed);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
    loop {
        ticks.tick().await;
        SIMULATED_MS.store(before_ms + began.elapsed().as_millis() as i64, Ordering::Relaxed);
    }
}

/// Fills `buffer` with `length` bytes, and returns `length`.
///
/// # Safety
/// `buffer` must be valid for writes of `length` bytes.
#[cfg(target_os = "linux")]
#[unsafe(no_mangle)]
unsafe extern "C" fn getrandom(buffer: *mut u8, length: usize, _flags: c_uint) -> isize {
    let mut sequence = SEQUENCE.lock().unwrap_or_else(PoisonError::into_inner);
    let random = sequence.get_or_insert_with(|| Random::new(0));
    for at in 0..length {
        // SAFETY: `at` is below `length`, for which the caller vouches.
        unsafe { buffer.add(at).write(random.number() as u8) };
    }
    length.cast_signed()
}

/// `timespec` of the C library on 64-bit Linux.
#[cfg(target_os = "linux")]
#[repr(C)]
struct Timespec {
    seconds: i64,
    nanoseconds: i64,
}

/// Writes the time to `time`, and returns 0.
///
/// # Safety
/// `time` must be valid for a write.
#[cfg(target_os = "linux")]
#[unsafe(no_mangle)]
unsafe extern "C" fn clock_gettime(clock: c_int, time: *mut Timespec) -> c_int {
    let now = match SIMULATED_MS.load(Ordering::Relaxed) {
        ..0 => {
            let clock = if clock == 0 { ClockId::Realtime } else { ClockId::Monotonic };
            let now = real_time(clock);
            Timespec { seconds: now.tv_sec, nanoseconds: now.tv_nsec }
        }
        ms => Timespec { seconds: BEGIN_S + ms / 1000, nanoseconds: ms % 1000 * 1_000_000 },
    };
    // SAFETY: the caller vouches for `time`.
    unsafe { time.write(now) };
    0
}
