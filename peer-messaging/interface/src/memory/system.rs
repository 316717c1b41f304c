//! The memory that Linux can still give this process. Other systems add swap space as they need it,
//! so there it is unknown.

use raft_core_base::memory::Memory;

/// Returns the room that both the machine and the control groups of this process have.
pub(super) fn available_bytes() -> Option<u64> {
    cfg!(target_os = "linux").then(Memory::read)?.map(|it| it.available_bytes)
}
