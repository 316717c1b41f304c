//! The memory that Linux can still give this process. On other systems it is unknown.

use std::fs::read_to_string;
use std::path::Path;

/// Returns the smallest room that the machine and the control groups of this process have.
pub(super) fn available_bytes() -> Option<u64> {
    available_below(Path::new("/"))
}

fn available_below(root: &Path) -> Option<u64> {
    let machine = read_to_string(root.join("proc/meminfo")).ok()?;
    let swap = field(&machine, "SwapFree:").unwrap_or(0) << 10;
    let mut least = (field(&machine, "MemAvailable:")? << 10) + swap;
    for line in read_to_string(root.join("proc/self/cgroup")).unwrap_or_default().lines() {
        if let [_, controller @ ("" | "memory"), path] = Vec::from_iter(line.splitn(3, ':'))[..] {
            let top = root.join("sys/fs/cgroup").join(controller);
            let groups = Path::new(path.trim_start_matches('/')).ancestors();
            least = groups.filter_map(|it| room(&top.join(it), swap)).fold(least, u64::min);
        }
    }
    Some(least)
}

/// Returns the room in a control group of version 2 or 1, if it has a limit. Cached files do not
/// count as used, because the kernel drops them when it has to.
fn room(group: &Path, free_swap: u64) -> Option<u64> {
    let number = |name| read_to_string(group.join(name)).ok()?.trim().parse::<u64>().ok();
    let limit = number("memory.max").or_else(|| number("memory.limit_in_bytes"))?;
    let statistics = read_to_string(group.join("memory.stat")).unwrap_or_default();
    let used = |names: [&str; 2]| names.iter().find_map(|it| field(&statistics, it)).unwrap_or(0);
    let used = used(["total_rss", "anon"]) + used(["total_shmem", "shmem"]);
    let swap = number("memory.swap.max")
        .or_else(|| number("memory.memsw.limit_in_bytes")?.checked_sub(limit));
    let swap = swap.unwrap_or(u64::MAX).saturating_sub(number("memory.swap.current").unwrap_or(0));
    Some(limit.saturating_sub(used).saturating_add(swap.min(free_swap)))
}

fn field(table: &str, name: &str) -> Option<u64> {
    table.split_whitespace().skip_while(|it| *it != name).nth(1)?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_tightest_control_group_counts_without_its_cached_files() {
        let root = tempfile::tempdir().unwrap();
        let after = |name: &str, text: &str| {
            let path = root.path().join(name);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, text).unwrap();
            available_below(root.path())
        };
        assert_eq!(after("proc/self/cgroup", "4:memory:/docker/a\n0::/user/app\n"), None);
        assert_eq!(after("proc/meminfo", "MemAvailable: 9 kB\nSwapFree: 1 kB\n"), Some(10_240));
        assert_eq!(after("sys/fs/cgroup/user/app/memory.max", "max\n"), Some(10_240));
        assert_eq!(after("sys/fs/cgroup/user/memory.max", "5000\n"), Some(6024));
        assert_eq!(after("sys/fs/cgroup/user/memory.swap.max", "0\n"), Some(5000));
        assert_eq!(after("sys/fs/cgroup/user/memory.stat", "anon 1000\nfile 3900\n"), Some(4000));
        assert_eq!(after("sys/fs/cgroup/memory/memory.limit_in_bytes", "1000\n"), Some(2024));
    }
}
