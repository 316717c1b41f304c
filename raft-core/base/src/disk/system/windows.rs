//! Windows 10 and later, on NTFS.
//!
//! - std opens files so that they can be renamed, replaced and removed meanwhile. A directory can
//!   be renamed only while no file in it is open.
//! - A lock also keeps others from reading the file, so locked files hold no data.
//! - Files inherit the permissions of their directory. None are set, copied or checked.

pub(crate) use std::fs::create_dir;
use std::fs::{self, DirEntry, File, Metadata, OpenOptions};
use std::io::{self, ErrorKind};
use std::os::windows::fs::{FileExt as _, OpenOptionsExt as _};
use std::path::Path;
use std::time::Duration;

use crate::disk::traits::Space;

pub(crate) const NULL_DEVICE: &str = "NUL";
/// `ERROR_CANT_RESOLVE_FILENAME`.
pub(crate) const TOO_MANY_LINKS: i32 = 1921;
/// `ERROR_TOO_MANY_OPEN_FILES` and `WSAEMFILE`.
pub(crate) const TOO_MANY_FILES: [i32; 2] = [4, 10_024];

const ERROR_ACCESS_DENIED: i32 = 5;
const ERROR_SHARING_VIOLATION: i32 = 32;
const FILE_ADD_FILE: u32 = 2;
const FILE_ADD_SUBDIRECTORY: u32 = 4;
const FILE_FLAG_BACKUP_SEMANTICS: u32 = 0x0200_0000;

/// Pauses, doubling from 1 ms, while another program holds a file. Two seconds in all let a virus
/// scanner finish, and still report a lasting refusal soon.
const PAUSES: u32 = 11;

pub(crate) fn descriptor_limit() -> Option<u64> {
    None
}

#[cfg(feature = "sysinfo")]
pub(crate) fn data_limit() -> Option<u64> {
    None
}

pub(crate) fn raise_descriptor_limit() {}

pub(crate) fn open(options: &mut OpenOptions, path: &Path) -> io::Result<File> {
    retry(&[ERROR_SHARING_VIOLATION], || options.open(path))
}

pub(crate) fn remove_file(path: &Path) -> io::Result<()> {
    retry(&[ERROR_SHARING_VIOLATION], || fs::remove_file(path))
}

/// Access is also denied while another program holds the target, or a file below a directory.
pub(crate) fn rename(from: &Path, to: &Path) -> io::Result<()> {
    retry(&[ERROR_SHARING_VIOLATION, ERROR_ACCESS_DENIED], || fs::rename(from, to))
}

/// Moves the file's cursor, which nothing reads. The offset is part of the call, so threads do not
/// disturb each other.
pub(crate) fn read_at(file: &File, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
    file.seek_read(buffer, offset)
}

pub(crate) fn write_all_at(file: &File, bytes: &[u8], offset: u64) -> io::Result<()> {
    let mut written = 0;
    while written < bytes.len() {
        match file.seek_write(&bytes[written..], offset + written as u64)? {
            0 => return Err(ErrorKind::WriteZero.into()),
            more => written += more,
        }
    }
    Ok(())
}

/// A flush needs one of the two rights to write. At a drive's root, users have only the second.
pub(crate) fn open_dir_to_sync(path: &Path) -> io::Result<File> {
    let mut options = OpenOptions::new();
    options.custom_flags(FILE_FLAG_BACKUP_SEMANTICS);
    open(options.access_mode(FILE_ADD_FILE), path)
        .or_else(|_| open(options.access_mode(FILE_ADD_SUBDIRECTORY), path))
}

/// Asks the file, because its directory may have an outdated length while it is open.
pub(crate) fn metadata(entry: &DirEntry) -> io::Result<Metadata> {
    entry.path().symlink_metadata()
}

pub(crate) fn is_open_to_others(_dir: &Path) -> bool {
    false
}

pub(crate) fn close_to_others(_dir: &Path) -> io::Result<()> {
    Err(ErrorKind::Unsupported.into())
}

pub(crate) fn space(dir: &Path) -> io::Result<Space> {
    // Windows would answer for a directory that does not exist.
    dir.metadata()?;
    let found = fs4::statvfs(std::path::absolute(dir)?)?;
    Ok(Space { free_bytes: found.available_space(), total_bytes: found.total_space() })
}

pub(crate) fn check_link(_link: &Metadata, _path: &Path) -> io::Result<()> {
    Ok(())
}

pub(crate) fn copy_attributes(_model: &Path, _old: &Metadata, _file: &File) -> io::Result<()> {
    Ok(())
}

fn retry<T>(codes: &[i32], mut attempt: impl FnMut() -> io::Result<T>) -> io::Result<T> {
    for pause in 0..PAUSES {
        match attempt() {
            Err(error) if error.raw_os_error().is_some_and(|code| codes.contains(&code)) => {
                std::thread::sleep(Duration::from_millis(1 << pause));
            }
            done => return done,
        }
    }
    attempt()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_that_another_program_holds_is_waited_for_but_not_forever() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("file");
        let mut held = File::options().write(true).create_new(true).share_mode(0).open(&path).ok();
        assert_eq!(remove_file(&path).unwrap_err().raw_os_error(), Some(ERROR_SHARING_VIOLATION));
        let remove = || fs::remove_file(&path).inspect_err(|_| drop(held.take()));
        retry(&[ERROR_SHARING_VIOLATION], remove).unwrap();
        assert!(held.is_none() && !path.exists());
    }
}
