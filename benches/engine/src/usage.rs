//! Resource usage of processes, as counted by the kernel.

use std::fs;

use anyhow::Context as _;

/// Ticks of processor time per second in `/proc`, the same on every Linux that Rust supports.
const TICKS_PER_SECOND: f64 = 100.0;

/// Total usage of several processes since their start.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Usage {
    /// Processor time in user and kernel mode, in seconds.
    pub cpu_s: f64,
    /// Current resident memory, in bytes.
    pub resident_bytes: u64,
    /// Peak resident memory since it was last [reset](forget_peak), in bytes.
    pub peak_bytes: u64,
}

/// Returns the number of bytes that this process has read from files, also from the page cache.
/// Unlike a duration, it does not depend on the speed of the machine.
///
/// # Errors
///
/// If the kernel does not count them.
pub fn bytes_read() -> anyhow::Result<u64> {
    io_counter("rchar:")
}

/// Returns the number of bytes that were fetched from a disk for this process, because they were
/// not in the page cache. It includes what the kernel has read ahead.
///
/// # Errors
///
/// If the kernel does not count them.
pub fn bytes_fetched() -> anyhow::Result<u64> {
    io_counter("read_bytes:")
}

fn io_counter(name: &str) -> anyhow::Result<u64> {
    const PATH: &str = "/proc/self/io";
    field(&fs::read_to_string(PATH).context(PATH)?, name).context(PATH)
}

impl Usage {
    /// Returns the usage of the given processes.
    ///
    /// # Errors
    ///
    /// If one of them has ended.
    pub fn of(processes: &[u32]) -> anyhow::Result<Usage> {
        let mut sum = Usage::default();
        for process in processes {
            let read = |name: &str| {
                let path = format!("/proc/{process}/{name}");
                fs::read_to_string(&path).with_context(|| path)
            };
            sum.cpu_s += cpu_s(&read("stat")?).context("/proc/PID/stat")?;
            let status = read("status")?;
            let kilobytes = |name| field(&status, name).context("/proc/PID/status");
            sum.resident_bytes += kilobytes("VmRSS:")? * 1024;
            sum.peak_bytes += kilobytes("VmHWM:")? * 1024;
        }
        Ok(sum)
    }
}

/// Returns the resident memory of processes without mapped files, in bytes.
///
/// # Errors
///
/// If one of the processes has ended.
pub fn anonymous_bytes(processes: &[u32]) -> anyhow::Result<u64> {
    let of = |process| {
        let path = format!("/proc/{process}/status");
        Ok(field(&fs::read_to_string(&path)?, "RssAnon:").context(path)? * 1024)
    };
    processes.iter().map(of).sum()
}

/// Resets the peak memory to the current value.
///
/// # Errors
///
/// If one of the processes has ended.
pub fn forget_peak(processes: &[u32]) -> anyhow::Result<()> {
    for process in processes {
        let path = format!("/proc/{process}/clear_refs");
        fs::write(&path, "5").with_context(|| path)?;
    }
    Ok(())
}

/// Returns the sum of the 14th and 15th fields. The second field is a name that may contain any
/// characters.
fn cpu_s(stat: &str) -> Option<f64> {
    let (_, behind_name) = stat.rsplit_once(')')?;
    let mut fields = behind_name.split_whitespace().skip(11);
    let user: u64 = fields.next()?.parse().ok()?;
    let kernel: u64 = fields.next()?.parse().ok()?;
    Some((user + kernel) as f64 / TICKS_PER_SECOND)
}

fn field(text: &str, name: &str) -> Option<u64> {
    let line = text.lines().find_map(|line| line.strip_prefix(name))?;
    line.split_whitespace().next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fields_are_found_behind_a_name_with_anything_in_it() {
        let stat = "7 (a) b (c)) S 1 2 3 4 5 6 7 8 9 10 250 50 0 0 20 0";
        assert_eq!(cpu_s(stat), Some(3.0));
        assert_eq!(cpu_s("7 (a) S 1"), None);
        let status = "Name:\tVmPeak: 1\nVmHWM:\t   2048 kB\nVmRSS:\t 1024 kB\n";
        assert_eq!(field(status, "VmHWM:"), Some(2048));
        assert_eq!(field(status, "VmPeak:"), None);
    }

    #[test]
    fn this_process_has_used_something() {
        let usage = Usage::of(&[std::process::id()]).unwrap();
        assert!(usage.resident_bytes > 0 && usage.peak_bytes >= usage.resident_bytes / 2);
        assert!(Usage::of(&[u32::MAX]).is_err());
    }
}
