//! Facts about a process and its limits that only Linux offers. Elsewhere, nothing is found.

use std::fs::read_to_string;
use std::path::{Path, PathBuf};

/// Names the file system of a directory if it does not outlive a container or a machine's restart.
pub(crate) fn fleeting_file_system(directory: &Path) -> Option<&'static str> {
    match rustix::fs::statfs(directory).ok()?.f_type {
        0x0102_1994 => Some("tmpfs"),
        0x794c_7630 => Some("overlay"),
        _ => None,
    }
}

/// Returns the memory limit of the container or service, in bytes.
pub(crate) fn memory_limit() -> Option<u64> {
    let groups = read_to_string("/proc/self/cgroup").unwrap_or_default();
    memory_limits(&groups)
        .iter()
        .filter_map(|path| read_to_string(path).ok()?.trim().parse().ok())
        .min()
}

/// Returns the files with the memory limits that apply to a process, which may not exist. `groups`
/// is the content of its `/proc/self/cgroup` (cgroups(7)): a line with `::` for version 2, and one
/// with `:memory:` for version 1. A container sees its own group at the root.
fn memory_limits(groups: &str) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for (mark, root, name) in [
        ("::", "/sys/fs/cgroup", "memory.max"),
        (":memory:", "/sys/fs/cgroup/memory", "memory.limit_in_bytes"),
    ] {
        let group = groups.lines().find_map(|line| line.split_once(mark)).map(|(_, group)| group);
        let group = Path::new(root).join(group.unwrap_or_default().trim_start_matches('/'));
        let groups = group.ancestors().take_while(|path| path.starts_with(root));
        files.extend(groups.map(|path| path.join(name)));
    }
    files
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_limits_of_all_groups_around_a_process_apply() {
        let limits = memory_limits("0::/system.slice/telegraph.service\n");
        let (slice, file) = ("/sys/fs/cgroup/system.slice", "memory.max");
        let expected = [&format!("{slice}/telegraph.service/{file}"), &format!("{slice}/{file}")];
        assert_eq!(limits[..2], expected.map(PathBuf::from));
        assert_eq!(limits[2], Path::new("/sys/fs/cgroup/memory.max"));
        let limits = memory_limits("4:memory:/docker/1\n");
        assert!(limits.contains(&"/sys/fs/cgroup/memory/docker/1/memory.limit_in_bytes".into()));
        assert!(limits.contains(&"/sys/fs/cgroup/memory/memory.limit_in_bytes".into()));
    }
}
