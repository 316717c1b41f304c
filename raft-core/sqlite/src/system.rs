//! The places and permissions of a database's files. SQLite would let every user read a new
//! database, and gives its WAL and journal the same mode. On Windows, files inherit those of their
//! directory.

use std::fs::{File, OpenOptions};
use std::io;
use std::path::{Path, PathBuf};

use tempfile::TempDir;

/// Returns the directory in which SQLite keeps its temporary files, by the rule that it documents.
pub(crate) fn temporary_directory() -> PathBuf {
    if !cfg!(unix) {
        return std::env::temp_dir();
    }
    let named = ["SQLITE_TMPDIR", "TMPDIR"].into_iter().filter_map(std::env::var_os);
    let mut all =
        named.map(PathBuf::from).chain(["/var/tmp", "/usr/tmp", "/tmp"].map(PathBuf::from));
    all.find(|directory| directory.is_dir() && tempfile::tempfile_in(directory).is_ok())
        .unwrap_or_else(|| ".".into())
}

/// Opens a file for writing. If `options` create it, only its owner has access.
pub(crate) fn open_private(options: &mut OpenOptions, path: &Path) -> io::Result<File> {
    #[cfg(unix)]
    std::os::unix::fs::OpenOptionsExt::mode(options, 0o600);
    options.write(true).open(path)
}

/// Creates a directory beside a file, to which only its owner has access, and which is deleted when
/// it is dropped.
pub(crate) fn private_directory_beside(file: &Path) -> io::Result<TempDir> {
    let mut builder = tempfile::Builder::new();
    #[cfg(unix)]
    builder.permissions(std::os::unix::fs::PermissionsExt::from_mode(0o700));
    builder.prefix(".import-").tempdir_in(std::path::absolute(file)?.with_file_name(""))
}

/// Takes the rights of others from an existing database. Those of its group stay, for programs that
/// read it. A failure is only a warning, because the files may belong to another user.
#[cfg(unix)]
pub(crate) fn close_to_others(database: &Path) {
    use std::fs::{self, Permissions};
    use std::os::unix::fs::PermissionsExt as _;

    // SQLite puts its other files beside the target of a link.
    let database = database.canonicalize().unwrap_or_else(|_| database.into());
    for ending in ["", "-wal", "-shm"] {
        let mut path = database.clone();
        path.as_mut_os_string().push(ending);

        let mode = path.metadata().map_or(0, |it| it.permissions().mode());
        if mode & 0o007 != 0
            && let Err(error) = fs::set_permissions(&path, Permissions::from_mode(mode & 0o770))
        {
            tracing::warn!(
                path = %path.display(),
                %error,
                "failed to restrict a file that other users can read; run chmod o= on it"
            );
        }
    }
}

#[cfg(not(unix))]
pub(crate) fn close_to_others(_: &Path) {}
