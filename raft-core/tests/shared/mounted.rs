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
    /// Mounts a file system of `bytes` bytes, which needs root.
    pub(crate) fn mount(path: &Path, bytes: u64) -> Room {
        fs::create_dir_all(path).unwrap();
        let mounted = Command::new("mount")
            .args(["-t", "tmpfs", "-o", &format!("size={bytes},mode=0700"), "tmpfs"])
            .arg(path)
            .output()
            .unwrap();
        assert!(mounted.status.success(), "this test needs root to mount: {mounted:?}");
        Room { path: path.to_owned() }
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
        raft_core_base::disk::Disk::space(&raft_core_base::disk::RealDisk, &self.path)
            .unwrap()
            .free_bytes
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
