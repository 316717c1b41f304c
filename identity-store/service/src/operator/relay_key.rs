//! The key that relays and managers share.

use std::io;
use std::path::Path;

use raft_core_base::disk::{RealDisk, replace};
use telegraph_circuit::RelayKey;

/// Writes a new key that only its owner can read, unless the file exists. Fails if it cannot.
pub fn create_if_missing(path: &Path) -> io::Result<()> {
    match path.symlink_metadata() {
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            replace(&RealDisk, path, RelayKey::generate()?.to_pem().as_bytes())
        }
        found => found.map(drop),
    }
}
