//! All that differs between operating systems. Both modules offer the same items.

#[cfg(unix)]
mod unix;
#[cfg(windows)]
mod windows;

#[cfg(unix)]
pub(crate) use unix::*;
#[cfg(windows)]
pub(crate) use windows::*;

/// Returns the time for which this machine has been suspended since it booted. The monotonic clock
/// does not count it. Only Linux reports it; elsewhere it is zero.
#[must_use]
pub fn time_suspended() -> std::time::Duration {
    #[cfg(target_os = "linux")]
    {
        use rustix::time::{ClockId, clock_gettime};
        // In this order, a delay between the two can only make the result too small.
        let (all, awake) = (clock_gettime(ClockId::Boottime), clock_gettime(ClockId::Monotonic));
        (all - awake).try_into().unwrap_or_default()
    }
    #[cfg(not(target_os = "linux"))]
    std::time::Duration::ZERO
}
