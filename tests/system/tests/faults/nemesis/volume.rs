//! An ext4 file system on a loop device.

use std::fs::{self, File};
use std::io::{Read as _, Write as _};
use std::os::unix::process::CommandExt as _;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};

use rustix::fs::{FallocateFlags, fallocate, statvfs};
use telegraph_system_tests::network::run;

const BYTES: u64 = 512 << 20;

pub(crate) struct Volume(PathBuf);

/// Lets all changes of a volume hang, until it is dropped.
pub(crate) struct Frozen(Child);

impl Volume {
    pub(crate) fn mount(at: PathBuf) -> Volume {
        let image = at.with_extension("ext4");
        fs::create_dir(&at).unwrap();
        File::create(&image).unwrap().set_len(BYTES).unwrap();
        // No blocks are kept back for root, as which the managers run.
        run(&format!("mkfs.ext4 -q -m 0 -b 4096 {}", image.display()));
        run(&format!("mount -o loop {} {}", image.display(), at.display()));
        Volume(at)
    }

    pub(crate) fn used_bytes(&self) -> u64 {
        let space = statvfs(&self.0).unwrap();
        (space.f_blocks - space.f_bfree) * space.f_frsize
    }

    /// Takes all free blocks.
    pub(crate) fn fill(&self) {
        let mut ballast = File::options().create(true).append(true).open(self.ballast()).unwrap();
        let length = ballast.metadata().unwrap().len();
        fallocate(&ballast, FallocateFlags::empty(), length, BYTES).unwrap_err();
        while ballast.write_all(&[0; 4096]).is_ok() {}
    }

    pub(crate) fn make_room(&self) {
        fs::remove_file(self.ballast()).unwrap();
    }

    /// Freezes the file system. Even SIGKILL does not end a process that waits for it. So a shell
    /// thaws it when its input closes, which also happens if the test is killed.
    pub(crate) fn freeze(&self) -> Frozen {
        let script = r#"trap '' PIPE; fsfreeze -f "$0" || exit; echo; read -r _; fsfreeze -u "$0""#;
        let mut command = Command::new("sh");
        command.args(["-c", script]).arg(&self.0).process_group(0);
        let mut frozen =
            Frozen(command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap());
        frozen.0.stdout.as_mut().unwrap().read_exact(&mut [0]).unwrap();
        frozen
    }

    fn ballast(&self) -> PathBuf {
        self.0.join("ballast")
    }
}

impl Drop for Volume {
    fn drop(&mut self) {
        let _ = Command::new("umount").arg("--lazy").arg(&self.0).status();
    }
}

impl Drop for Frozen {
    fn drop(&mut self) {
        // Closes the input first.
        let _ = self.0.wait();
    }
}
