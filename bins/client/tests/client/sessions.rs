//! Sessions that expire or are ended while their user is away.

use std::process::{Command, Stdio};

use identity_store::IdentityStore;
use raft_core::state_machine::{Entry, OnDiskStateMachine as _};
use telegraph_proto::rest::EndReason;
use telegraph_service::testing::Child;
use telegraph_test_support::comes_true;

use crate::harness::{PASSWORD, Site, name, password};
use crate::program::registered;

/// Moves the log time of a stopped manager ahead, with a command that sweeps expired sessions.
fn pass_five_weeks(site: &Site) {
    let (mut store, reader) = IdentityStore::open(&site.data_dir(1).join("view"), [0; 16]).unwrap();
    let then = reader.log_time_unix_ms() + 35 * 86_400_000;
    let entry = Entry::new(reader.position(), then, 1, bytes::Bytes::new());
    store
        .apply(&[entry], &|_| vec![(b"time".to_vec(), Some(then.to_be_bytes().to_vec()))])
        .unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_swept_session_is_resumed_unless_it_was_ended_on_purpose() {
    let (site, manager) = Site::running().await;
    let away = registered(&site, "away");
    let first = away.ok("sessions")["sessions"][0]["session_id"].take();
    let (moved, ended) = (site.person("moved").await, site.person("ended").await);
    // This profile keeps its token, as a copy of it would.
    ended.managers().logout().await.unwrap();
    let copy = site.person("copied").await;
    let mut copying = Command::new("cp");
    copying.arg("-Rp").arg(copy.directory()).arg(site.profile("owner"));
    assert!(copying.status().unwrap().success());
    manager.shutdown().await.unwrap();
    drop(manager);
    pass_five_weeks(&site);
    let (_manager, newer) = (site.manager().await, site.client("newer"));
    newer.login(Some(&name("moved")), &password(PASSWORD)).await.unwrap();
    let owner = site.client("owner");
    owner.login(None, &password(PASSWORD)).await.unwrap();

    away.ok("accept moved");
    assert_ne!(away.ok("sessions")["sessions"][0]["session_id"], first);
    for (client, reason) in [
        (&moved, EndReason::Superseded),
        (&copy, EndReason::Superseded),
        (&ended, EndReason::Other),
    ] {
        assert_eq!(client.peers().await.unwrap_err().exit_code(), 6);
        assert_eq!(client.managers().end_reason(), Some(reason));
        client.renew(&password(PASSWORD)).await.unwrap();
        client.peers().await.unwrap_err();
    }
    newer.peers().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unattended_program_fails_with_the_reason_when_its_session_is_revoked() {
    let (site, _manager) = Site::running().await;
    let alice = registered(&site, "alice");
    for line in ["run", "web --no-open --page-port 0"] {
        alice.ok("login");
        let sessions = alice.ok("sessions")["sessions"].take();
        let own = sessions.as_array().unwrap().iter().find(|it| it["current"] == true).unwrap();
        let mut command = alice.line(&format!("{line} --listen 127.0.0.1:0"));
        let mut child =
            Child(command.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap());
        assert!(comes_true(|| alice.profile.join("control.sock").exists()));
        alice.does(&["sessions", "revoke", own["session_id"].as_str().unwrap()]);
        assert_eq!(child.wait_for_exit().code(), Some(6), "{line}");
        let said = std::io::read_to_string(child.stderr.take().unwrap()).unwrap();
        assert!(said.contains("it was revoked"), "{line}: {said}");
        assert_eq!(alice.ok("status")["warnings"][0]["code"], "session-missing");
    }
}
