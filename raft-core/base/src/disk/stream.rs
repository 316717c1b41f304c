//! Reads and writes a file from a position on, through std's traits.

use std::io::{self, Read, Write};
use std::sync::Arc;

use crate::disk::floor::Floor;
use crate::disk::traits::DiskFile;

/// Reader with a position of its own.
#[derive(Clone, Debug)]
pub struct FileReader {
    file: Arc<dyn DiskFile>,
    position: u64,
}

impl FileReader {
    /// Creates a reader that starts at byte `position`.
    #[must_use]
    pub fn new(file: Arc<dyn DiskFile>, position: u64) -> FileReader {
        FileReader { file, position }
    }
}

impl Read for FileReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.file.read_at(buffer, self.position)?;
        self.position = self.position.saturating_add(read as u64);
        Ok(read)
    }
}

/// Writer with a position of its own. It does not buffer, and syncs nothing.
#[derive(Clone, Debug)]
pub struct FileWriter {
    file: Arc<dyn DiskFile>,
    position: u64,
    floor: Floor,
}

impl FileWriter {
    /// Creates a writer that starts at byte `position`.
    #[must_use]
    pub fn new(file: Arc<dyn DiskFile>, position: u64) -> FileWriter {
        FileWriter { file, position, floor: Floor::default() }
    }

    /// Makes each write fail that would leave less free space than `floor`. That takes a look at
    /// the disk, so buffer small writes.
    #[must_use]
    pub fn above(self, floor: Floor) -> FileWriter {
        FileWriter { floor, ..self }
    }

    /// Returns the file.
    #[must_use]
    pub fn file(&self) -> &Arc<dyn DiskFile> {
        &self.file
    }
}

impl Write for FileWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.floor.check(bytes.len() as u64)?;
        self.file.write_at(bytes, self.position)?;
        self.position = self.position.saturating_add(bytes.len() as u64);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::disk::sim::SimDisk;
    use crate::disk::traits::Disk as _;

    #[test]
    fn a_reader_and_a_writer_go_on_where_they_stopped() {
        let file = SimDisk::new(1).create(Path::new("data/file")).unwrap();
        let mut writer = FileWriter::new(Arc::clone(&file), 2);
        writer.write_all(b"abc").unwrap();
        writer.write_all(b"def").unwrap();
        let mut reader = FileReader::new(file, 1);
        let mut first = [9; 3];
        reader.read_exact(&mut first).unwrap();
        let mut rest = String::new();
        reader.read_to_string(&mut rest).unwrap();
        assert_eq!((&first, rest.as_str()), (b"\0ab", "cdef"));
    }
}
