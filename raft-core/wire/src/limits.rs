//! Limits enforced by members and known to clients.

/// Default maximum size of a command, in bytes: 1 MiB.
pub const ENTRY_BYTES: usize = 1 << 20;

/// Maximum size of a reply that the leader sends to another member or a remote client, in bytes:
/// 9 MiB. The caller of a command with a larger one learns only that it was applied.
pub const REPLY_BYTES: usize = 9 << 20;

/// Width of a session's window, in sequence numbers from its oldest command in flight: 1,024.
/// Clients hold further commands back, and members reject numbers beyond it. All members must agree
/// on the value: it is part of the log's format.
pub const SESSION_WINDOW: u64 = 1024;

/// Maximum size of a reply that a session keeps for a repeated command, in bytes: 2 KiB. It is part
/// of the log's format.
pub const SESSION_REPLY_BYTES: usize = 2048;

/// Default maximum nesting of a command or query: 256 levels. Each struct, tuple, enum, list, map
/// and option counts as one. The leader refuses a deeper command before it logs it.
pub const NESTING_LEVELS: u32 = 256;

/// Stack that nested values may take, in bytes: half of what a thread has by default.
pub(crate) const NESTING_STACK_BYTES: usize = 1 << 20;
