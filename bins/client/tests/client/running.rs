//! Tests of the program as a user runs it.

use std::io::{BufRead as _, BufReader, Write as _};
use std::process::Stdio;
use std::sync::mpsc::channel;

use serde_json::Value;
use telegraph_service::testing::Child;

use crate::harness::Site;
use crate::program::{Person, Running, code, json, person, registered};

#[tokio::test(flavor = "multi_thread")]
async fn failures_have_their_codes() {
    let (site, manager) = Site::running().await;
    let alice = person(&site, "alice");
    let nothing = alice.does(&["whoami"]);
    assert_eq!(code(&nothing), 4, "{nothing:?}");
    let said = String::from_utf8_lossy(&nothing.stderr);
    assert!(said.contains("no account here"), "{said}");
    assert!(!alice.profile.exists(), "asking makes nothing");
    let nothing = alice.does(&["peers"]);
    assert_eq!(code(&nothing), 4, "the same state has the same code: {nothing:?}");
    assert_eq!(code(&alice.does(&["send"])), 2);
    alice.register("alice");
    let who = json(&alice.does(&["whoami", "--json"]));
    assert_eq!((&who["pending"], &who["username"]), (&0.into(), &"alice".into()));
    assert!(who["account_id"].is_string(), "{who}");
    let other = person(&site, "other");
    let mut taken = other.command(&["register", "alice", "--manager", &other.manager]);
    assert_eq!(code(&taken.arg("--ca").arg(&other.ca).output().unwrap()), 5);
    let wrong = site.file("wrong", b"not the password");
    let mut command = alice.command(&["peers"]);
    command.env("TELEGRAPH_PASSWORD_FILE", &wrong);
    let fine = command.output().unwrap();
    assert_eq!(code(&fine), 0, "a flag goes before its variable: {fine:?}");
    let alice = Person { password: wrong, ..alice };
    assert_eq!(code(&alice.does(&["peers"])), 6);
    assert_eq!(code(&alice.does(&["whoami"])), 6);
    let carol = person(&site, "carol");
    let pin = site.fingerprint();
    let arguments = ["register", "carol", "--manager", &carol.manager, "--ca-fingerprint", &pin];
    let pinned = carol.does(&arguments);
    assert_eq!(code(&pinned), 0, "{pinned:?}");
    assert_eq!(code(&carol.does(&["peers"])), 0, "the fingerprint is remembered");
    let other = "ab".repeat(32);
    let told = alice.does(&["login", "--ca-fingerprint", &other]);
    assert_eq!(code(&told), 6, "{told:?}");
    manager.shutdown().await.unwrap();
    drop(manager);
    let alice = person(&site, "alice");
    let away = alice.does(&["peers", "--json", "--timeout", "1"]);
    assert_eq!(code(&away), 69, "{away:?}");
    assert_eq!(json(&away)["exit_code"], 69);
}

#[tokio::test(flavor = "multi_thread")]
async fn nonsense_on_the_control_socket_is_answered_and_does_no_harm() {
    use std::io::Read;
    use std::os::unix::net::UnixStream;
    let (site, _manager) = Site::running().await;
    let alice = registered(&site, "alice");
    let _running = alice.run();
    let long = format!("{}\n", "x".repeat(1 << 20));
    let unknown = "{\"command\":\"revoke\",\"session_id\":\"\",\"more\":1}\n";
    for nonsense in ["\n", "{}\n", "{\"command\":\"format-disk\"}\n", unknown, &long, "no end"] {
        let mut socket = UnixStream::connect(alice.profile.join("control.sock")).unwrap();
        // A request that is too long is not read to its end.
        let _ = socket.write_all(nonsense.as_bytes());
        let _ = socket.shutdown(std::net::Shutdown::Write);
        let mut answer = String::new();
        let _ = socket.read_to_string(&mut answer);
        // The response to a request beyond the limit may have been cut off, too.
        if answer.is_empty() && nonsense.len() > 1 << 18 {
            continue;
        }
        let answer: Value = serde_json::from_str(&answer).unwrap();
        assert_eq!(answer["err"]["exit_code"], 2, "{nonsense:.40}: {answer}");
    }
    let who = json(&alice.does(&["whoami", "--json"]));
    assert_eq!(who["username"], "alice");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_login_elsewhere_ends_a_running_client_with_the_code_of_authentication() {
    let (site, _manager) = Site::running().await;
    let (here, there) = (person(&site, "here"), person(&site, "there"));
    here.register("bob");
    let mut running = here.run();
    let mut login = there.command(&["login", "bob", "--manager", &there.manager]);
    let login = login.arg("--ca").arg(&there.ca).output().unwrap();
    assert_eq!(code(&login), 0, "{login:?}");
    let told = running.until("session-ended");
    assert!(told["detail"].as_str().unwrap().contains("newer login"), "{told}");
    assert_eq!(running.ends(), Some(6));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_end_of_the_input_is_told_and_ends_nothing() {
    let (site, _manager) = Site::running().await;
    let alice = registered(&site, "alice");
    let mut command = alice.command(&["run", "--listen", "127.0.0.1:0"]);
    let mut child = Child(command.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap());
    let notes = BufReader::new(child.stderr.take().unwrap());
    let (said, lines) = channel();
    let mut running = Running { child, lines };
    let told = notes.lines().map_while(Result::ok).any(|line| line.contains("input ended"));
    assert!(told);
    assert_eq!(running.child.try_wait().unwrap(), None, "it stays online");
    drop(said);
    let who = json(&alice.does(&["whoami", "--json"]));
    assert!(who["address"].is_string(), "{who}");
}
