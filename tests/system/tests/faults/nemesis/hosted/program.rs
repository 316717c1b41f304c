//! The command lines of the program under test.

use std::env;
use std::path::PathBuf;
use std::process::{Command, Output, Stdio};

use telegraph_system_tests::network::address;
use telegraph_test_support::{Process, clean_command};
use tempfile::TempDir;

use crate::nemesis::clock::Clock;
use crate::nemesis::supervisor::RECOVERY;
use crate::nemesis::target::NODES;

/// Host of a standby, which runs while the members are changed.
pub(super) const SPARE: u8 = 6;

/// Host at which backups are tried. It knows no other host, and none knows it.
pub(super) const TRIAL: u8 = 7;

/// Stands for a bucket, or the copies of all backup directories. Each host has a folder in it.
pub(super) const ARCHIVE: &str = "archive";

/// Name of the SQLite database, which lies beside the data directory.
pub(super) const DATABASE: &str = "numbers.db";

/// Returns whether the program under test is `numbers/sqlite.rs` or `numbers/closures.rs`.
pub(super) fn is_on_sqlite() -> bool {
    env::var("NEMESIS_STATE").is_ok_and(|it| it == "sqlite")
}

/// A build of the service. The operator's commands always come from the present one.
#[derive(Clone, Copy, Debug)]
pub(super) enum Build {
    Present,
    Release,
    /// The present one, with an `apply` that gives old commands another effect.
    Changed,
}

impl Build {
    fn path(self) -> PathBuf {
        let variable = match self {
            Build::Present => "NEMESIS_PROGRAM",
            Build::Changed => "NEMESIS_CHANGED",
            Build::Release => "NEMESIS_RELEASE",
        };
        let path = env::var_os(variable).and_then(|it| std::fs::canonicalize(it).ok());
        path.unwrap_or_else(|| panic!("{variable} names no file; hosted.sh sets it"))
    }
}

pub(super) struct Program {
    /// The working directory of all hosts.
    pub(super) directory: TempDir,
    archives: bool,
}

impl Program {
    pub(super) fn new(archives: bool) -> Program {
        Program { directory: tempfile::tempdir().unwrap(), archives }
    }

    pub(super) fn file(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    pub(super) fn volume(&self, host: u8) -> PathBuf {
        self.file(&format!("node-{host}"))
    }

    pub(super) fn data(&self, host: u8) -> PathBuf {
        self.volume(host).join("data")
    }

    pub(super) fn log(&self, host: u8) -> PathBuf {
        self.volume(host).with_extension("log")
    }

    pub(super) fn server(&self, host: u8, build: Build) -> Process {
        self.server_with(host, build, false)
    }

    /// With `rehearses`, the trial host archives as those of production do.
    pub(super) fn server_with(&self, host: u8, build: Build, rehearses: bool) -> Process {
        let clock = Clock::of(self.directory.path(), host).install();
        let flags = match is_on_sqlite() {
            true => format!("--db node-{host}/{DATABASE} --http {}:8000", address(host)),
            false => "--no-auth --request-timeout 1s".into(),
        };
        let serve = format!("serve --stop-wait 0s {flags}");
        let mut command = self.command(host, build, &clock, &serve);
        if rehearses {
            archive(&mut command, host);
        }
        Process::of(command, self.log(host))
    }

    /// Runs a command within another program, if `wrapper` names one. One that hangs ends with 124.
    pub(super) fn run(&self, host: u8, wrapper: &str, arguments: &str) -> Output {
        let wrapper = format!("timeout {} {wrapper}", RECOVERY.as_secs());
        let wrapper = Vec::from_iter(wrapper.split_whitespace().map(String::from));
        self.command(host, Build::Present, &wrapper, arguments)
            .stdin(Stdio::null())
            .output()
            .unwrap()
    }

    /// All commands at a host get its settings as variables, as they do in a container.
    fn command(&self, host: u8, build: Build, wrapper: &[String], arguments: &str) -> Command {
        let mut command = clean_command("setpriv");
        command.args(["--pdeathsig", "KILL", "ip", "netns", "exec", &format!("host-{host}")]);
        command.args(wrapper).arg(build.path()).args(arguments.split(' '));
        command.current_dir(&self.directory);
        command.env("NUMBERS_DATA_DIR", self.data(host));
        command.env("NUMBERS_NAME", format!("node-{host}"));
        command.env("NUMBERS_ADVERTISE", address(host).to_string());
        if matches!(build, Build::Changed) {
            command.env("NEMESIS_CHANGED_APPLY", "1");
        }
        if self.archives && host != TRIAL {
            archive(&mut command, host);
        }
        if host == TRIAL {
            command.env("NUMBERS_BOOTSTRAP_EXPECT", "1");
        } else {
            command.env("NUMBERS_BOOTSTRAP_EXPECT", NODES.len().to_string());
            command
                .env("NUMBERS_DISCOVERY_HOST", NODES.map(|it| address(it).to_string()).join(","));
        }
        command
    }
}

fn archive(command: &mut Command, host: u8) {
    command.env("NUMBERS_BACKUP_DIR", format!("{ARCHIVE}/{host}"));
    command.env("NUMBERS_BACKUP_LOG_EVERY", "1s");
}
