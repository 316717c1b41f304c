//! Keeps readable data from where an operator expects encrypted data.

use std::path::Path;

use crate::storage::offline::error::OfflineError;

/// File in the data directory of a node that encrypts its backups. It has the public keys.
pub const BACKUP_RECIPIENTS: &str = "backup-recipients";

/// Fails if the name of a file that is to be plain says that it is encrypted.
pub fn check_plain_name(file: &Path) -> Result<(), OfflineError> {
    if file.extension().is_some_and(|it| it.eq_ignore_ascii_case("age")) {
        let why = "would not be encrypted, although its name ends in .age; choose another name, \
                   or encrypt a backup with --backup-recipients";
        return Err(OfflineError::refused(file, why));
    }
    Ok(())
}
