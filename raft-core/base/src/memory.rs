//! The memory of the machine, or of the container or service in which this process runs.

use sysinfo::{CGroupLimits, ProcessRefreshKind, ProcessesToUpdate, System, get_current_pid};

use crate::disk::data_limit;

/// The memory that this process may use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Memory {
    /// The lowest limit of the control groups around this process, or else the machine's memory.
    pub total_bytes: u64,
    /// Whether a control group has set that size.
    pub is_limited: bool,
    /// What is left of it. Cached files do not count as used, because the kernel drops them when it
    /// has to. Free swap space counts only for the machine, because a control group may forbid it.
    pub available_bytes: u64,
}

impl Memory {
    /// Asks the system. Returns `None` if that does not tell, as without `/proc/meminfo`. Blocks.
    #[must_use]
    pub fn read() -> Option<Memory> {
        let mut system = System::new().ok()?;
        system.refresh_memory();
        let machine = Memory {
            total_bytes: system.total_memory(),
            is_limited: false,
            available_bytes: system.available_memory().saturating_add(system.free_swap()),
        };

        // A container sees its own group at the root, even if the process's group cannot be read.
        let group = own_group(&mut system).or_else(|| system.cgroup_limits());
        let memory = group.map_or(machine, |it| machine.within(&it));
        (memory.total_bytes > 0).then_some(memory)
    }

    fn within(self, group: &CGroupLimits) -> Memory {
        let room = group.total_memory.saturating_sub(group.rss);
        Memory {
            total_bytes: group.total_memory,
            is_limited: true,
            available_bytes: room.min(self.available_bytes),
        }
    }
}

/// Returns the part of a machine's or container's memory that the stores of a process take for
/// caches and buffers: a sixteenth. Beyond 320 MiB, a buffer would slow a start after a kill.
#[must_use]
pub fn for_stores(total_bytes: u64) -> u64 {
    (total_bytes / 16).min(320 << 20)
}

/// Returns the most that this process can allocate, as far as the system tells. Blocks.
#[must_use]
pub fn usable_bytes() -> Option<u64> {
    Memory::read().map(|memory| memory.total_bytes).into_iter().chain(data_limit()).min()
}

/// Returns the limits of this process's control group and those above it, if one has any.
fn own_group(system: &mut System) -> Option<CGroupLimits> {
    let id = get_current_pid().ok()?;
    let nothing = ProcessRefreshKind::nothing().without_tasks();
    system.refresh_processes_specifics(ProcessesToUpdate::Some(&[id]), false, nothing);
    system.process(id)?.cgroup_limits()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_group_has_the_room_of_its_cached_files_but_no_more_than_the_machine() {
        let group = CGroupLimits { total_memory: 500, free_memory: 0, free_swap: 900, rss: 100 };
        for (on_machine, available_bytes) in [(8000, 400), (300, 300)] {
            let machine =
                Memory { total_bytes: 9000, is_limited: false, available_bytes: on_machine };
            let expected = Memory { total_bytes: 500, is_limited: true, available_bytes };
            assert_eq!(machine.within(&group), expected);
        }
    }
}
