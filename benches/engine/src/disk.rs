//! The physical limit: writes and syncs of one file, or of one for each member.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::time::Instant;

use anyhow::Context as _;

use crate::figures::timings::Timings;

/// Size of the file, in bytes: a multiple of every write size, and fast to fill.
const FILE_BYTES: u64 = 64 << 20;

/// Write size if the size does not matter, in bytes. Large enough that the cost of a sync is
/// negligible.
const CHUNK_BYTES: u64 = 4 << 20;

/// Creates the folder for a program's data: the `given` one, or else `tmp` of its build. That is on
/// a real disk, while the system's temporary folder may be in memory.
///
/// # Errors
///
/// If the folder cannot be created, or none is given and the program is not in `target/PROFILE`.
pub fn data_folder(given: Option<PathBuf>) -> anyhow::Result<PathBuf> {
    let this = std::env::current_exe()?;
    let usual = this.ancestors().nth(2).map(|target| target.join("tmp"));
    let folder = given.or(usual).context("this program lies in target/PROFILE")?;
    std::fs::create_dir_all(&folder).with_context(|| folder.display().to_string())?;
    Ok(folder)
}

/// A file on the disk that the members of a [`Cluster`](crate::Cluster) use.
///
/// - All blocks are allocated before the measurement, and writing continues at the start of the
///   file when its end is reached. A sync therefore only transfers the data to the disk.
#[derive(Debug)]
pub struct Disk {
    file: File,
    at: u64,
}

impl Disk {
    /// Creates an unnamed file in `directory`, which is removed when this value is dropped.
    ///
    /// # Errors
    ///
    /// The error of the operating system.
    pub fn new(directory: &Path) -> io::Result<Disk> {
        let file = tempfile::tempfile_in(directory)?;
        let zeros = vec![0; 1 << 20];
        for at in (0..FILE_BYTES).step_by(zeros.len()) {
            file.write_all_at(&zeros, at)?;
        }
        file.sync_all()?;
        Ok(Disk { file, at: 0 })
    }

    /// Writes `bytes`, at most 64 MiB, after the previous ones, and waits until they are durable as
    /// far as the system reports.
    ///
    /// # Errors
    ///
    /// The error of the operating system.
    pub fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        let length = bytes.len() as u64;
        if self.at + length > FILE_BYTES {
            self.at = 0;
        }
        self.file.write_all_at(bytes, self.at)?;
        self.at += length;
        self.file.sync_data()
    }

    /// Appends the given number of bytes in large writes, each followed by a sync. Returns the
    /// bytes per second; 0 for no bytes.
    ///
    /// # Errors
    ///
    /// The error of the operating system.
    pub fn bytes_per_second(&mut self, bytes: u64) -> io::Result<f64> {
        let chunk = vec![0x5a; CHUNK_BYTES.min(bytes) as usize];
        let began = Instant::now();
        let mut left = bytes;
        while left > 0 {
            let part = left.min(CHUNK_BYTES);
            self.append(&chunk[..part as usize])?;
            left -= part;
        }
        let seconds = began.elapsed().as_secs_f64();
        Ok(if bytes > 0 && seconds > 0.0 { bytes as f64 / seconds } else { 0.0 })
    }

    /// Appends `bytes` the given number of times, one after the other.
    ///
    /// # Errors
    ///
    /// The error of the operating system.
    pub fn append_each(&mut self, bytes: &[u8], times: u64) -> io::Result<Timings> {
        let began = Instant::now();
        let mut each = Vec::new();
        for _ in 0..times {
            let began = Instant::now();
            self.append(bytes)?;
            each.push(began.elapsed());
        }
        Ok(Timings::new(began.elapsed(), each))
    }

    /// Runs [`append_each`](Disk::append_each) on all files at once, as members that share a disk
    /// do, and returns the timings of the slowest.
    ///
    /// # Errors
    ///
    /// The error of the operating system.
    pub fn append_copies(files: &mut [Disk], bytes: &[u8], times: u64) -> io::Result<Timings> {
        std::thread::scope(|scope| {
            let writers = files.iter_mut().map(|it| scope.spawn(|| it.append_each(bytes, times)));
            let all = Vec::from_iter(writers).into_iter().map(|it| it.join().expect("no panic"));
            let all = all.collect::<io::Result<Vec<Timings>>>()?;
            Ok(all.into_iter().max_by_key(Timings::elapsed).unwrap_or_default())
        })
    }

    /// Creates a file for each of several members.
    ///
    /// # Errors
    ///
    /// The error of the operating system.
    pub fn copies(directory: &Path, members: usize) -> io::Result<Vec<Disk>> {
        (0..members).map(|_| Disk::new(directory)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn large_pieces_come_to_as_many_bytes_as_they_should() {
        let directory = tempfile::tempdir().unwrap();
        let mut disk = Disk::new(directory.path()).unwrap();
        assert_eq!(disk.bytes_per_second(0).unwrap(), 0.0);
        let odd = 2 * CHUNK_BYTES + 1;
        assert!(disk.bytes_per_second(odd).unwrap() > 0.0);
        assert_eq!(disk.at, odd);
        let mut last = [0; 2];
        disk.file.read_exact_at(&mut last, odd - 1).unwrap();
        assert_eq!(last, [0x5a, 0]);
    }
}
