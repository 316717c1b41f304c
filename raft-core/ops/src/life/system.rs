//! Facts about a process that only Linux offers. Elsewhere, nothing is found.

/// Returns the user whose login has started a process.
pub(super) fn login_uid(pid: u32) -> Option<u32> {
    let text = std::fs::read_to_string(format!("/proc/{pid}/loginuid")).ok()?;
    text.parse().ok().filter(|uid| *uid != u32::MAX)
}
