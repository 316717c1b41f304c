//! Restarts of a manager whose view is too large to be verified before it serves.

use std::fs;
use std::path::Path;

use identity_store::{AdminAction, Command, IdentityStore};
use sha2::{Digest as _, Sha256};
use telegraph_test_support::until;

use crate::harness::{STEP_TIMEOUT, TestEnvironment, TestManager};

fn code(number: u16) -> [u8; 32] {
    Sha256::digest(number.to_be_bytes()).into()
}

/// Starts the manager, makes invitations, and stops it.
async fn invite(environment: &TestEnvironment, numbers: std::ops::Range<u16>) {
    let server = environment.start(1).await;
    server.wait_until_ready().await;
    let invite = |number| AdminAction::Invite { code_hash: code(number), lifetime_ms: 86_400_000 };
    let commands = numbers.map(|number| Command::Administer(invite(number)).encode());
    let outcomes = server.manager.node().propose_batch(commands, STEP_TIMEOUT).await;
    assert!(outcomes.iter().all(Result::is_ok));
    server.manager.shutdown().await.unwrap();
}

/// Flips a bit in each copy of one invitation, in a part of the file that sled does not replay.
fn damage(view: &Path) {
    assert_eq!(IdentityStore::open(view, [0; 16]).unwrap().1.rebuilds(), 0);
    let (path, victim) = (view.join("view/0/db"), code(0));
    let mut file = fs::read(&path).unwrap();
    let places =
        Vec::from_iter((0..file.len()).filter(|at| file[*at..].starts_with(&victim[16..])));
    assert!(!places.is_empty());
    places.into_iter().for_each(|at| file[at] ^= 1);
    fs::write(path, file).unwrap();
}

async fn is_rebuilt(server: &TestManager, invitations: u16) {
    let reader = server.manager.reader();
    assert_eq!(reader.rebuilds(), 1);
    let is_open = |number| reader.has_invitation(&code(number)).unwrap();
    until("the view is rebuilt", async || (0..invitations).rev().all(is_open)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn damage_that_no_request_meets_ends_the_manager_and_the_next_start_mends_it() {
    let environment = TestEnvironment::new(1, STEP_TIMEOUT);
    invite(&environment, 0..8200).await;
    damage(&environment.data_dir(1).join("view"));
    let mut server = environment.start(1).await;
    // Otherwise sled has met the damage while it opened.
    if server.manager.reader().rebuilds() == 0 {
        let ended = tokio::time::timeout(STEP_TIMEOUT, server.manager.join()).await.unwrap();
        assert!(!ended.is_final(), "{ended}");
        server.manager.halt().await;
        drop(server);
        server = environment.start(1).await;
    }
    is_rebuilt(&server, 8200).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn damage_that_the_replay_of_the_log_meets_is_mended_in_the_same_start() {
    let environment = TestEnvironment::new(1, STEP_TIMEOUT);
    let [view, older] = ["view", "../older"].map(|name| environment.data_dir(1).join(name));
    invite(&environment, 0..8200).await;
    let copied = std::process::Command::new("cp").arg("-a").args([&view, &older]).status();
    assert!(copied.unwrap().success());
    invite(&environment, 8200..8210).await;
    fs::remove_dir_all(&view).unwrap();
    fs::rename(older, &view).unwrap();
    damage(&view);
    is_rebuilt(&environment.start(1).await, 8210).await;
}
