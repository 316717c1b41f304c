//! Wall-clock time at the edge, and its text format. Replicated code never reads this clock. It
//! uses log time, which comes from the leader.

pub(crate) use raft_core_ops::internal::clock::rfc3339;
pub use raft_core_ops::internal::clock::unix_ms;

/// Returns `true` if a time in seconds since 1970, such as a roster's version, is a day or more
/// ahead of `now_unix_ms`.
pub(crate) fn is_future(unix_s: u64, now_unix_ms: u64) -> bool {
    unix_s >= now_unix_ms / 1000 + 86_400
}
