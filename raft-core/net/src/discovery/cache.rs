//! File cache of the addresses that worked last time.

use std::io;
use std::path::Path;

use raft_core_base::disk::{RealDisk, read as read_file, replace};
use serde::{Deserialize, Serialize};
use tracing::warn;

use crate::discovery::candidate;

/// Maximum number of addresses kept. The first ones in the list take precedence.
pub(crate) const ENTRIES_MAX: usize = 64;
/// Maximum number of bytes read from the file; several times the size of 64 maximum-length
/// addresses.
const FILE_MAX_BYTES: usize = 64 << 10;
/// Version of the file format.
const VERSION: u32 = 1;

#[derive(Serialize, Deserialize)]
struct Contents {
    version: u32,
    addresses: Vec<String>,
}

/// Reads the addresses. The cache is optional, so a missing file counts as empty. A file that
/// cannot be read or decoded is ignored with a warning, as are entries that are not addresses.
pub(crate) fn read(path: &Path) -> Vec<String> {
    let bytes = match read_file(&RealDisk, path, FILE_MAX_BYTES) {
        Ok(bytes) => bytes,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Vec::new(),
        Err(error) => {
            warn!(
                path = %path.display(), %error,
                "ignoring an unreadable address cache; discovery continues, but check the file's \
                 permissions"
            );
            return Vec::new();
        }
    };
    match serde_json::from_slice::<Contents>(&bytes) {
        Ok(Contents { version: VERSION, addresses }) => sound(path, addresses),
        Ok(Contents { version, .. }) => {
            warn!(
                path = %path.display(),
                version,
                "ignoring an address cache of another format version; discovery continues, so no \
                 action is needed"
            );
            Vec::new()
        }
        Err(error) => {
            warn!(
                path = %path.display(), %error,
                "the address cache is damaged, ignoring it; discovery continues, so no action is \
                 needed"
            );
            Vec::new()
        }
    }
}

/// Replaces the file atomically: after a crash, it has either the old or the new content. Addresses
/// beyond [`ENTRIES_MAX`] are dropped. The file must have a single writer; two at once may leave a
/// file that [`read`] ignores.
///
/// # Errors
///
/// The error of the operating system. The old file is then unchanged, unless only the sync of the
/// directory failed: in that case the new file may already be in place.
pub(crate) fn write(path: &Path, addresses: &[String]) -> io::Result<()> {
    let kept = addresses.iter().take(ENTRIES_MAX).cloned().collect();
    let contents = Contents { version: VERSION, addresses: kept };
    let bytes = serde_json::to_vec_pretty(&contents)?;
    replace(&RealDisk, path, &bytes)
}

fn sound(path: &Path, addresses: Vec<String>) -> Vec<String> {
    let given = addresses.len();
    let kept: Vec<String> = addresses
        .into_iter()
        .filter(|address| candidate::check_address(address).is_ok())
        .take(ENTRIES_MAX)
        .collect();
    if kept.len() < given {
        warn!(
            path = %path.display(),
            dropped = given - kept.len(),
            "ignoring invalid entries in the address cache; discovery continues, so no action is \
             needed"
        );
    }
    kept
}
