//! Replacement of PEM files that belong together.

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use raft_core_base::disk::{RealDisk, Replacement, replace, text};

/// Replaces or creates files in their order, durably. All are written before the first is replaced.
/// If one then cannot be, such as a mount point, those that were replaced get their content back.
pub(super) fn replace_all<'a>(files: &[(&'a Path, &[u8])]) -> Result<(), (&'a Path, io::Error)> {
    let mut prepared = Vec::new();
    for &(path, pem) in files {
        prepared.push((path, prepare(path, pem).map_err(|error| (path, error))?));
    }
    let mut replaced: Vec<(&Path, Vec<u8>)> = Vec::new();
    for (path, new) in prepared {
        let old = text::read_bytes(path);
        if let Err(error) = new.commit() {
            for (path, old) in replaced {
                if let Err(error) = replace(&RealDisk, path, &old) {
                    tracing::warn!(
                        path = %path.display(),
                        %error,
                        "failed to roll a file back after a failed certificate update; check that \
                         the certificate and key files still match"
                    );
                }
            }
            return Err((path, error));
        }
        replaced.extend(old.map(|old| (path, old)));
    }
    Ok(())
}

fn prepare(path: &Path, pem: &[u8]) -> io::Result<Replacement<'static>> {
    let new = Replacement::begin(&RealDisk, path)?;
    if !path.exists() && pem.starts_with(b"-----BEGIN CERTIFICATE") {
        // A certificate is public. Some file systems have no permissions.
        let _ = fs::set_permissions(new.path(), Permissions::from_mode(0o644));
    }
    new.file().write_at(pem, 0)?;
    new.file().sync_data()?;
    Ok(new)
}
