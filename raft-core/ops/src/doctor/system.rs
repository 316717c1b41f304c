//! Facts about a directory that only Linux offers. Elsewhere, nothing is found.

use std::path::Path;

/// Names the file system of a directory if it does not outlive a container or a machine's restart.
pub(crate) fn fleeting_file_system(directory: &Path) -> Option<&'static str> {
    match rustix::fs::statfs(directory).ok()?.f_type {
        0x0102_1994 => Some("tmpfs"),
        0x794c_7630 => Some("overlay"),
        _ => None,
    }
}
