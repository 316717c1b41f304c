//! A small separate file system that tests can fill up.

use std::fs;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::Command;

pub(crate) const MIB: u64 = 1 << 20;

/// A mounted in-memory file system; unmounted on drop.
#[derive(Debug)]
pub(crate) struct Room {
    path: PathBuf,
}

impl Room {
    /// Mounts a file system of `bytes` bytes. If this process lacks the permission, prints a
    /// message and returns `None`.
    #[allow(clippy::print_stderr, reason = "a skipped test must be seen")]
    pub(crate) fn mount(path: &Path, bytes: u64) -> Option<Room> {
        fs::create_dir_all(path).unwrap();
        let mounted = Command::new("mount")
            .args(["-t", "tmpfs", "-o", &format!("size={bytes},mode=0700"), "tmpfs"])
            .arg(path)
            .output();
        match mounted {
            Ok(output) if output.status.success() => Some(Room { path: path.to_owned() }),
            refused => {
                eprintln!(
                    "SKIPPED: mounting is not permitted here, nothing is tested: {refused:?}"
                );
                None
            }
        }
    }

    /// Fills the file system until only about `left_bytes` bytes are free.
    pub(crate) fn fill(&self, left_bytes: u64) {
        let mut ballast =
            fs::File::options().create(true).append(true).open(self.ballast()).unwrap();
        while let Some(more) = self.free_bytes().checked_sub(left_bytes).filter(|more| *more > 0) {
            let block = vec![1; more.min(1 << 20) as usize];
            if ballast.write_all(&block).is_err() {
                break;
            }
        }
    }

    /// Frees the space again.
    pub(crate) fn clear(&self) {
        fs::remove_file(self.ballast()).unwrap();
    }

    pub(crate) fn free_bytes(&self) -> u64 {
        raft_core_disk::Disk::space(&raft_core_disk::RealDisk, &self.path).unwrap().free_bytes
    }

    fn ballast(&self) -> PathBuf {
        self.path.join("ballast")
    }
}

impl Drop for Room {
    fn drop(&mut self) {
        let _ = Command::new("umount").arg("-l").arg(&self.path).status();
    }
}
