//! Small text files that end with a checksum line, and are replaced as a whole.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use raft_core_base::disk::{Disk, exists, read, remove, replace, replace_unsynced};

use crate::error::StartError;
use crate::runtime::ownership::{Ownership, OwnershipGuard};

/// Maximum size of a file, in bytes (1 MiB). The largest one lists 4,096 members.
const MAX_BYTES: usize = 1 << 20;

/// The text files of a data directory. Cheap to clone.
#[derive(Clone, Debug)]
pub(crate) struct DataFiles {
    disk: Arc<dyn Disk>,
    directory: Arc<Path>,
    ownership: Ownership,
}

/// A text file, which need not exist.
#[derive(Clone, Debug)]
pub(crate) struct TextFile {
    disk: Arc<dyn Disk>,
    path: PathBuf,
    ownership: Ownership,
}

impl DataFiles {
    /// Creates the handle for a directory.
    pub(crate) fn new(disk: Arc<dyn Disk>, directory: &Path) -> DataFiles {
        DataFiles { disk, directory: directory.into(), ownership: Ownership::default() }
    }

    /// Creates the handle for a directory on the machine's disk.
    #[cfg(test)]
    pub(crate) fn real(directory: &Path) -> DataFiles {
        DataFiles::new(Arc::new(raft_core_base::disk::RealDisk), directory)
    }

    /// Returns the disk that holds the directory.
    pub(crate) fn disk(&self) -> &Arc<dyn Disk> {
        &self.disk
    }

    /// Path of the directory.
    pub(crate) fn directory(&self) -> &Path {
        &self.directory
    }

    /// Returns the file with this name.
    pub(crate) fn file(&self, name: &str) -> TextFile {
        let (disk, ownership) = (Arc::clone(&self.disk), self.ownership.clone());
        TextFile { disk, path: self.directory.join(name), ownership }
    }

    /// Keeps the directory for one short change of another kind of file. Fails once it is released.
    pub(crate) fn hold(&self) -> io::Result<OwnershipGuard<'_>> {
        self.ownership.hold()
    }

    /// Releases the directory for its next owner. Completes changes in progress; all later ones
    /// fail. Blocks.
    pub(crate) fn close(&self) {
        self.ownership.end();
    }
}

impl TextFile {
    /// Reads the lines without the last one, which is a checksum of the others; `None` if the file
    /// does not exist.
    pub(crate) fn read(&self) -> Result<Option<Vec<String>>, StartError> {
        let bytes = match read(&*self.disk, &self.path, MAX_BYTES) {
            Ok(bytes) => bytes,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(error) if error.kind() == io::ErrorKind::InvalidData => return Err(self.garbled()),
            Err(source) => return Err(self.failed(source)),
        };
        let text = String::from_utf8(bytes).map_err(|_| self.garbled())?;
        let body = text.trim_end_matches('\n').rfind('\n').map_or(0, |end| end + 1);
        let (body, last) = text.split_at(body);
        if last.trim_end() != checksum_line(body) {
            return Err(self.garbled());
        }
        Ok(Some(body.lines().map(str::to_owned).collect()))
    }

    /// Replaces the file with these lines and their checksum, durably. A crash leaves either the
    /// old or the new file. Only the owner may read it.
    pub(crate) fn write(&self, lines: &[String]) -> io::Result<()> {
        let _held = self.ownership.hold()?;
        replace(&*self.disk, &self.path, encode(lines).as_bytes())
    }

    /// Works like [`TextFile::write`] without waiting for the disk. After a power loss the file may
    /// be an older one, missing or damaged.
    pub(crate) fn note(&self, lines: &[String]) -> io::Result<()> {
        let _held = self.ownership.hold()?;
        replace_unsynced(&*self.disk, &self.path, encode(lines).as_bytes())
    }

    /// Removes the file, durably. Succeeds if there is none.
    pub(crate) fn remove(&self) -> io::Result<()> {
        let _held = self.ownership.hold()?;
        remove(&*self.disk, &self.path)
    }

    /// Returns whether the file exists.
    pub(crate) fn exists(&self) -> bool {
        exists(&*self.disk, &self.path)
    }

    /// Path of the file.
    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    /// Returns the error for a damaged file.
    pub(crate) fn garbled(&self) -> StartError {
        StartError::Damaged(format!("{} is garbled", self.path.display()).into())
    }

    /// Returns the error for a failed operation on the file.
    pub(crate) fn failed(&self, source: io::Error) -> StartError {
        StartError::Io { path: self.path.clone(), source }
    }
}

/// Parses 16 bytes in hexadecimal.
pub(crate) fn read_id(text: &str) -> Option<[u8; 16]> {
    hex::decode(text).ok()?.try_into().ok()
}

fn encode(lines: &[String]) -> String {
    let body: String = lines.iter().flat_map(|line| [line.as_str(), "\n"]).collect();
    let checksum = checksum_line(&body);
    body + &checksum + "\n"
}

fn checksum_line(body: &str) -> String {
    format!("crc32c {:08x}", crc32c::crc32c(body.as_bytes()))
}

#[cfg(test)]
mod tests {
    use raft_core_base::disk::sim::{Crash, SimDisk};

    use super::*;

    #[test]
    fn a_node_that_has_ended_changes_no_file_of_the_next_one() {
        let disk: Arc<dyn Disk> = Arc::new(SimDisk::new(1));
        let [former, next] = [1, 2].map(|_| DataFiles::new(Arc::clone(&disk), Path::new("node")));
        let late = former.file("promise");
        late.write(&["former".into()]).unwrap();
        former.close();
        next.file("promise").write(&["next".into()]).unwrap();
        assert!(late.write(&["late".into()]).is_err() && late.note(&["late".into()]).is_err());
        assert!(late.remove().is_err());
        assert_eq!(next.file("promise").read().unwrap().unwrap(), ["next"]);
    }

    #[test]
    fn what_is_written_survives_a_power_loss_and_what_is_noted_need_not() {
        let disk = SimDisk::new(1);
        let files = DataFiles::new(Arc::new(disk.clone()), Path::new("node"));
        files.file("written").write(&["a".into()]).unwrap();
        files.file("noted").note(&["b".into()]).unwrap();
        disk.crash(Crash::PowerNothing);
        assert_eq!(files.file("written").read().unwrap().unwrap(), ["a"]);
        assert!(!files.file("noted").exists());
    }
}
