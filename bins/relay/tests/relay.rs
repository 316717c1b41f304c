//! The program, as an operator runs it.
#![allow(clippy::unwrap_used, reason = "what a test cannot go on without")]

use std::fs;

use telegraph_circuit::{Access, Client, Pass, RelayKey};
use telegraph_proto::account::DeviceId;
use telegraph_service::testing::{Process, clean_command, eventually, free_address, shown};
use tempfile::TempDir;

const PROGRAM: &str = env!("CARGO_BIN_EXE_telegraph-relay");

struct Running {
    process: Process,
    directory: TempDir,
    key: RelayKey,
    address: String,
    operations: String,
}

impl Running {
    fn start(setting: &str) -> Self {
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

    fn run(&self, line: &str) -> (i32, String) {
        let mut command = clean_command(PROGRAM);
        let output = command.current_dir(&self.directory).args(line.split(' ')).output().unwrap();
        (output.status.code().unwrap(), shown(&output))
    }

    fn ask(&self, command: &str) -> (i32, String) {
        self.run(&format!("{command} {}", self.operations))
    }

    fn new_client(&self) -> Client {
        let own = RelayKey::generate().unwrap();
        let pass = Pass::new(own.public_key().account_id(), DeviceId::new([1; 16]), 1, u64::MAX);
        let (key, pass) = (self.key.public_key(), self.key.issue(&pass));
        let access = Access::new(vec![self.address.clone()], key.as_bytes(), pass);
        Client::new(&own.identity().unwrap(), access.unwrap()).unwrap()
    }

    fn resident_kib(&self) -> f64 {
        let status = fs::read_to_string(format!("/proc/{}/status", self.process.id().unwrap()));
        let status = status.unwrap();
        status.split_once("VmRSS:").unwrap().1.split_whitespace().next().unwrap().parse().unwrap()
    }
}

#[tokio::test]
async fn a_relay_serves_reports_and_stops_at_a_signal() {
    let mut relay = Running::start("--max-lines=77");
    let mut line = relay.new_client().line(&relay.address).await.unwrap();
    let (_, metrics) = relay.ask("metrics");
    assert!(metrics.contains("_lines 1\n") && metrics.contains("_lines_limit 77\n"), "{metrics}");
    assert!(relay.process.terminate().success());
    assert!(line.ring().await.is_err());
    assert_eq!(relay.ask("health").0, 69);
}

#[test]
fn each_command_ends_with_its_code_and_errors_name_their_remedy() {
    let relay = Running::start("--log-format=JSON");
    for (line, code, words) in [
        ("serve --listen AT", 2, "--key"),
        ("serve --listen AT --key missing", 2, "certs init --if-missing"),
        ("serve --listen AT --key log", 2, "not an Ed25519 private key"),
        ("serve --listen AT --key relay.key --max-rings 0", 2, "--max-rings must be between"),
        ("serve --listen AT --key relay.key --bytes-per-second 5k", 2, "0 for no limit"),
        ("serve --listen AT --key relay.key", 1, "choose another address"),
        ("health --operations-listen AT", 69, "no relay answers"),
        ("health --operations-listen off", 2, "is off"),
        ("completions bash", 0, "--max-circuits"),
        ("man pages", 0, ""),
    ] {
        let ended = relay.run(&line.replace("AT", &relay.address));
        assert!(ended.0 == code && ended.1.contains(words), "{line}: {ended:?}");
    }
    assert!(relay.directory.path().join("pages/telegraph-relay-serve.1").exists());
}

#[tokio::test]
#[ignore = "opens 5,000 connections; the stage idle-lines runs it"]
async fn an_idle_line_takes_at_most_64_kib() {
    const LINES: u32 = 5000;
    assert!(raft_core_net::descriptors::raise() >= 10_000, "raise `ulimit -Hn`");
    let relay = Running::start("--own-network=127.0.0.1/32=unlimited");
    let before = relay.resident_kib();
    for _ in 0..LINES {
        let mut line = relay.new_client().line(&relay.address).await.unwrap();
        tokio::spawn(async move { line.ring().await });
    }
    let after = relay.resident_kib();
    assert!(relay.ask("metrics").1.contains(&format!("_lines {LINES}\n")));
    let each = (after - before) / f64::from(LINES);
    let figures = format!("{before} KiB resident, then {after}: {each:.1} KiB for each line\n");
    std::io::Write::write_all(&mut std::io::stderr(), figures.as_bytes()).unwrap();
    assert!(each <= 64.0);
}
