//! The program, as an operator runs it.
#![allow(clippy::unwrap_used, reason = "what a test cannot go on without")]

#[path = "shared/running.rs"]
mod running;

use telegraph_service::testing::{Child, clean_command, eventually};

use crate::running::{PROGRAM, Running};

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

#[test]
fn the_relay_outlasts_the_reader_of_its_log() {
    let mut relay = Running::start("--log-format=pretty");
    relay.process.terminate();

    let (reader, writer) = std::io::pipe().unwrap();
    drop(reader);
    let mut serve = clean_command(PROGRAM);
    serve.args(["serve", "--key", "relay.key", "--listen", &relay.address, &relay.operations]);
    let mut child = Child(serve.current_dir(&relay.directory).stderr(writer).spawn().unwrap());
    eventually("it answers", || {
        assert_eq!(child.try_wait().unwrap(), None);
        (relay.ask("health").0 == 0).then_some(())
    });
    child.signal("TERM");
    assert_eq!(child.wait_for_exit().code(), Some(0));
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
