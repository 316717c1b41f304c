//! The program as a running process.

use std::fs;

use telegraph_circuit::{Access, Client, Pass, RelayKey};
use telegraph_proto::account::DeviceId;
use telegraph_service::testing::{Process, clean_command, eventually, free_address, shown};
use tempfile::TempDir;

pub(crate) const PROGRAM: &str = env!("CARGO_BIN_EXE_telegraph-relay");

pub(crate) struct Running {
    pub(crate) process: Process,
    pub(crate) directory: TempDir,
    pub(crate) key: RelayKey,
    pub(crate) address: String,
    pub(crate) operations: String,
}

impl Running {
    pub(crate) fn start(setting: &str) -> Self {
        let (directory, key) = (tempfile::tempdir().unwrap(), RelayKey::generate().unwrap());
        let (file, log) = (directory.path().join("relay.key"), directory.path().join("log"));
        fs::write(&file, key.to_pem()).unwrap();
        let address = free_address().to_string();
        let operations = format!("--operations-listen={}", free_address());
        let arguments =
            ["serve", "--key", file.to_str().unwrap(), "--listen", &address, &operations, setting];
        let mut process = Process::unattended(PROGRAM, arguments, log);
        process.start();
        let running = Self { process, directory, key, address, operations };
        eventually("it answers", || (running.ask("health").0 == 0).then_some(()));
        running
    }

    pub(crate) fn run(&self, line: &str) -> (i32, String) {
        let mut command = clean_command(PROGRAM);
        let output = command.current_dir(&self.directory).args(line.split(' ')).output().unwrap();
        (output.status.code().unwrap(), shown(&output))
    }

    pub(crate) fn ask(&self, command: &str) -> (i32, String) {
        self.run(&format!("{command} {}", self.operations))
    }

    pub(crate) fn new_client(&self) -> Client {
        let own = RelayKey::generate().unwrap();
        let pass = Pass::new(own.public_key().account_id(), DeviceId::new([1; 16]), 1, u64::MAX);
        let (key, pass) = (self.key.public_key(), self.key.issue(&pass));
        let access = Access::new(vec![self.address.clone()], key.as_bytes(), pass);
        Client::new(&own.identity().unwrap(), access.unwrap()).unwrap()
    }

    pub(crate) fn resident_kib(&self) -> f64 {
        let status = fs::read_to_string(format!("/proc/{}/status", self.process.id().unwrap()));
        let status = status.unwrap();
        status.split_once("VmRSS:").unwrap().1.split_whitespace().next().unwrap().parse().unwrap()
    }
}
