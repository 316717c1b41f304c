//! Managers that start after a pause longer than the lifetime of sessions. Log time is still where
//! it was before.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use bytes::Bytes;
use identity_store::{Command, IdentityStore};
use raft_core::state_machine::{Entry, OnDiskStateMachine as _};
use sha2::{Digest, Sha256};
use telegraph_proto::account::{AccountId, DeviceId};
use telegraph_service::ManagerConfig;
use telegraph_service::testing::{run, shown, text, wait_until};

use crate::harness::{STEP_TIMEOUT, TestEnvironment, TestManager};
use crate::user::TestUser;

const HOUR: Duration = Duration::from_secs(3600);

fn now_unix_ms() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis() as u64
}

/// Starts the only manager of a site, with sessions that live for two hours.
async fn start(environment: &TestEnvironment) -> TestManager {
    let server = environment
        .start_with(ManagerConfig { session_lifetime: 2 * HOUR, ..environment.config(1) })
        .await;
    server.wait_until_ready().await;
    server
}

/// Sets log time back, as after a pause of the given length that followed `command`.
fn set_back(environment: &TestEnvironment, pause: Duration, command: Bytes) {
    let view = environment.data_dir(1).join("view");
    let (mut store, reader) = IdentityStore::open(&view, [0; 16]).unwrap();
    let time_unix_ms = now_unix_ms() - pause.as_millis() as u64;
    let entry = Entry::new(reader.position(), time_unix_ms, 1, command);
    let record = (b"time".to_vec(), Some(time_unix_ms.to_be_bytes().to_vec()));
    store.apply(&[entry], &|_| vec![record.clone()]).unwrap();
    assert_eq!(reader.log_time_unix_ms(), time_unix_ms);
}

/// Returns a stopped site with one account, whose view has applied every command of its log.
/// [`set_back`] needs that: a command that is replayed afterwards advances log time by an hour.
async fn stopped_site() -> (TestEnvironment, TestUser) {
    let environment = TestEnvironment::new(1, STEP_TIMEOUT);
    let server = start(&environment).await;
    let alice = TestUser::new("alice", server.manager.node().cluster_id());
    alice.register(&server).await;
    server.manager.shutdown().await.unwrap();
    (environment, alice)
}

async fn start_after_pause(of: Duration) -> (TestEnvironment, TestManager, TestUser) {
    let (environment, alice) = stopped_site().await;
    set_back(&environment, of, Bytes::new());
    let server = start(&environment).await;
    (environment, server, alice)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_session_that_begins_after_a_long_silence_lives_for_its_lifetime() {
    let (_environment, server, alice) = start_after_pause(100 * HOUR).await;
    let token = alice.login(&server).await;
    let written = server.manager.reader().position();
    for _ in 0..5 {
        let asked = server.send_request("GET", "/account", Some(&token), None).await;
        assert_eq!(asked.status, 200, "{asked:?}");
    }
    assert!(server.manager.reader().log_time_unix_ms() > now_unix_ms() - HOUR.as_millis() as u64);
    assert!(
        server.manager.reader().position().index <= written.index + 2,
        "requests write nothing"
    );
    server.manager.shutdown().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_session_that_expired_in_a_long_silence_is_over_and_not_extended() {
    let (environment, alice) = stopped_site().await;
    let bytes = [7; 32];
    let token = format!("tg_{}", URL_SAFE_NO_PAD.encode(bytes));
    let login = Command::CreateSession {
        account_id: alice.account_id().parse::<AccountId>().unwrap(),
        credential_version: 1,
        token_hash: Sha256::digest(bytes).into(),
        session_id: [1; 16],
        device_id: DeviceId::new(alice.device),
        device_name: String::new(),
        lifetime_ms: 2 * HOUR.as_millis() as u64,
        address: None,
        password_hash: None,
    };
    set_back(&environment, 100 * HOUR, login.encode());
    let server = start(&environment).await;
    let beat =
        server.send_request("POST", "/heartbeat", Some(&token), Some(alice.heartbeat_body())).await;
    assert_eq!(beat.status, 401, "{beat:?}");
    assert!(["expired", "unknown"].contains(&beat.body["reason"].as_str().unwrap()), "{beat:?}");
    server.manager.shutdown().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn an_idle_directory_ticks_but_does_not_rush_after_its_clock() {
    let interval = Duration::from_millis(200);
    let (environment, _) = stopped_site().await;
    set_back(&environment, 100_000 * HOUR, Bytes::new());
    let view = environment.data_dir(1).join("view");
    let (store, reader) = IdentityStore::open(&view, [0; 16]).unwrap();
    let (before, began) = (reader.log_time_unix_ms(), std::time::Instant::now());
    let mut config = environment.config(1).node;
    config.readable_version = Command::NEWEST_VERSION;
    let node =
        raft_core::NodeBuilder::from(config).start_on_disk(store.ticking(interval)).await.unwrap();
    let passed = || Duration::from_millis(reader.log_time_unix_ms() - before);
    wait_until("two ticks", STEP_TIMEOUT, || passed() >= 10 * interval);
    assert!(passed() <= began.elapsed() + interval, "{:?} in {:?}", passed(), began.elapsed());
    node.shutdown().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_gap_of_27_years_costs_a_login_nothing_and_is_shown_until_the_clock_is_accepted() {
    let (environment, server, alice) = start_after_pause(27 * 8766 * HOUR).await;
    let (token, data) = (alice.login(&server).await, environment.data_dir(1));
    let operator = |command: &[&str]| {
        shown(&run("telegraph-manager", &[command, &["--data-dir", text(&data)]].concat()))
    };
    assert!(operator(&["accept-clock"]).contains("with --yes"));
    assert!(operator(&["status"]).contains("behind this manager's clock"));
    assert!(server.manager.node().metrics().contains("raft_log_time_gap_seconds 85205"));
    assert_eq!(server.send_request("GET", "/account", Some(&token), None).await.status, 200);

    assert!(operator(&["accept-clock", "--yes"]).contains("log time has moved"));
    assert!(!operator(&["status"]).contains("log time"));
    assert_eq!(server.send_request("GET", "/account", Some(&token), None).await.status, 401);
    alice.login(&server).await;
    assert!(server.manager.reader().position().index < 50);
    server.manager.shutdown().await.unwrap();
}
