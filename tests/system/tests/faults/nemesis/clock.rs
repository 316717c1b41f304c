//! A time of day for each host, through libfaketime.

use std::path::{Path, PathBuf};
use std::{env, fs};

use telegraph_system_tests::network::run;

pub(crate) struct Clock(PathBuf);

/// Hides the machine's shared memory, in which libfaketime leaves a semaphore at each kill.
pub(crate) fn prepare() {
    run("mount -t tmpfs tmpfs /dev/shm");
}

impl Clock {
    pub(crate) fn of(directory: &Path, host: u8) -> Clock {
        Clock(directory.join(format!("clock-{host}")))
    }

    /// Sets the clock right, and returns the beginning of a command line that uses it.
    pub(crate) fn install(&self) -> Vec<String> {
        self.set(0);
        let library =
            format!("/usr/lib/{}-linux-gnu/faketime/libfaketimeMT.so.1", env::consts::ARCH);
        assert!(Path::new(&library).exists(), "libfaketime is not installed");
        vec![
            "env".into(),
            format!("LD_PRELOAD={library}"),
            format!("FAKETIME_TIMESTAMP_FILE={}", self.0.display()),
            "FAKETIME_CACHE_DURATION=1".into(),
            "FAKETIME_DONT_FAKE_MONOTONIC=1".into(),
        ]
    }

    /// Sets the time of day to that of the machine plus some seconds.
    pub(crate) fn set(&self, seconds: i64) {
        fs::write(self.0.with_extension("new"), format!("{seconds:+}\n")).unwrap();
        fs::rename(self.0.with_extension("new"), &self.0).unwrap();
    }
}
