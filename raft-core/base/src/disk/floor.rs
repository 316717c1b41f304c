//! Free space that a file must leave to more important ones.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::disk::traits::Disk;

/// Free space that writes must leave on a disk. Each check looks at the disk, so it also sees what
/// others write meanwhile. The default leaves nothing.
#[derive(Clone, Debug, Default)]
pub struct Floor {
    place: Option<(Arc<dyn Disk>, PathBuf)>,
    bytes: u64,
}

impl Floor {
    /// Creates a floor of so many bytes for the file system of a directory.
    #[must_use]
    pub fn new(disk: Arc<dyn Disk>, directory: &Path, bytes: u64) -> Floor {
        Floor { place: Some((disk, directory.to_owned())), bytes }
    }

    /// Checks that so many further bytes fit. That is assumed of a disk that does not tell its free
    /// space. Blocks.
    ///
    /// # Errors
    /// Of the kind `StorageFull`, if they do not fit.
    pub fn check(&self, bytes: u64) -> io::Result<()> {
        let Some((disk, directory)) = &self.place else { return Ok(()) };
        let Ok(space) = disk.space(directory) else { return Ok(()) };
        if bytes <= space.free_bytes.saturating_sub(self.bytes) {
            return Ok(());
        }

        let why = format!(
            "no room for {bytes} more bytes in {}: {} are free, and the node keeps {} for its log; \
             free some space or enlarge the disk",
            directory.display(),
            space.free_bytes,
            self.bytes
        );
        Err(io::Error::new(io::ErrorKind::StorageFull, why))
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;

    use super::*;
    use crate::disk::sim::SimDisk;
    use crate::disk::stream::FileWriter;

    #[test]
    fn a_writer_stops_at_the_floor_whoever_has_used_the_room() {
        let disk = SimDisk::new(1);
        disk.set_capacity(1000);
        let floor = Floor::new(Arc::new(disk.clone()), Path::new("data"), 300);
        let file = disk.create(Path::new("data/large")).unwrap();
        let mut writer = FileWriter::new(file, 0).above(floor);
        writer.write_all(&[0; 400]).unwrap();

        disk.create(Path::new("data/log")).unwrap().write_at(&[0; 200], 0).unwrap();
        assert_eq!(writer.write_all(&[0; 101]).unwrap_err().kind(), io::ErrorKind::StorageFull);
        writer.write_all(&[0; 100]).unwrap();
        assert_eq!(disk.used_bytes(), 700);
    }
}
