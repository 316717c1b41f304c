//! Sockets in the file system, for a program's own commands on the same machine.

use std::fs::{self, DirBuilder, File, Permissions};
use std::io;
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::{DirBuilderExt as _, FileTypeExt as _, PermissionsExt as _};
use std::os::unix::net::SocketAddr;
use std::path::{Path, PathBuf};

use tokio::net::{UnixListener, UnixStream};

/// Listens at the socket file `path`, which only its owner can open. The path must belong to the
/// caller alone: a file found there is replaced.
///
/// The path may be longer than a socket address (107 bytes on Linux), if the system has `/proc`.
pub fn listen_local(path: &Path) -> io::Result<UnixListener> {
    // A socket is born with the permissions that the process gives to new files. Until it has its
    // own, a directory excludes others.
    let mut name = path.file_name().unwrap_or_default().to_owned();
    name.push(".new");
    let private = path.with_file_name(name);
    let made = private.join("socket");
    // An interrupted call leaves nothing but its socket there.
    if made.symlink_metadata().is_ok_and(|found| found.file_type().is_socket()) {
        fs::remove_file(&made)?;
    }
    match fs::remove_dir(&private) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => {
            return Err(io::Error::new(error.kind(), format!("{}: {error}", private.display())));
        }
        _ => {}
    }
    DirBuilder::new().mode(0o700).create(&private)?;
    let listener = UnixListener::bind(ShortPath::of(&made)?.path)?;
    fs::set_permissions(&made, Permissions::from_mode(0o600))?;
    fs::rename(&made, path)?;
    fs::remove_dir(private)?;
    Ok(listener)
}

/// Connects to the socket file `path`. Fails if no program listens there.
pub async fn connect_local(path: &Path) -> io::Result<UnixStream> {
    let short = ShortPath::of(path)?;
    UnixStream::connect(&short.path).await
}

/// Path of a socket that fits into a socket address.
struct ShortPath {
    path: PathBuf,
    /// Open directory through which the short path of a long one leads.
    _directory: Option<File>,
}

impl ShortPath {
    fn of(path: &Path) -> io::Result<ShortPath> {
        let Err(too_long) = SocketAddr::from_pathname(path) else {
            return Ok(ShortPath { path: path.to_owned(), _directory: None });
        };
        let (Some(directory), Some(name)) = (path.parent(), path.file_name()) else {
            return Err(too_long);
        };
        let directory = File::open(directory)?;
        let short = PathBuf::from(format!("/proc/self/fd/{}", directory.as_raw_fd()));
        if !short.exists() {
            // This system is not Linux, or /proc is not available.
            let why = format!(
                "{} is too long for a socket: use a directory with a shorter path",
                path.display()
            );
            return Err(io::Error::new(too_long.kind(), why));
        }
        Ok(ShortPath { path: short.join(name), _directory: Some(directory) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    #[cfg_attr(not(target_os = "linux"), ignore = "needs /proc")]
    async fn a_socket_is_its_owners_and_works_where_its_path_is_too_long_for_one() {
        let root = tempfile::tempdir().unwrap();
        let directory = root.path().join("d".repeat(150)).join("e".repeat(150));
        fs::create_dir_all(&directory).unwrap();
        let path = directory.join("socket");
        assert!(connect_local(&path).await.is_err());
        for _ in 0..2 {
            let listener = listen_local(&path).unwrap();
            assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
            connect_local(&path).await.unwrap();
            drop(listener);
            assert!(connect_local(&path).await.is_err(), "the file outlives its program");
        }
    }
}
