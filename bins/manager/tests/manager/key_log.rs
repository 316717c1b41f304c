//! The key log at real managers: its beginning, its pages, its signatures, and changes of key.

use std::fs;

use bytes::Bytes;
use futures_util::future::join_all;
use identity_store::{Command, IdentityStore, TrustCommand};
use raft_core::state_machine::{Entry, OnDiskStateMachine as _};
use serde_json::{Value, json};
use telegraph_proto::account::DeviceId;
use telegraph_proto::key_log::{self, Checkpoint, Head};
use telegraph_proto::rest::Base64;
use telegraph_service::testing::{STRANGERS, retry};
use telegraph_test_support::until;

use crate::harness::{LONG, STEP_TIMEOUT, TestEnvironment, TestManager, alone, shut_down};
use crate::user::TestUser;

/// Returns a registration as an older program proposes it, which begins no key log.
fn registration(user: &TestUser) -> Bytes {
    let command = Command::Register {
        statement: user.register_statement(),
        password_hash: format!("$2b$04${}", "a".repeat(53)),
        device_id: DeviceId::new(user.device),
        sealed_keys: user.sealed(),
        invitation_hash: None,
    };
    command.encode()
}

fn bytes(field: &Value) -> Vec<u8> {
    serde_json::from_value::<Base64>(field.clone()).unwrap().0
}

fn head_of(users: &[&TestUser]) -> Head {
    let entry = |it: &&TestUser| {
        key_log::entry(
            &it.cluster,
            &it.username.parse().unwrap(),
            &it.account_id().parse().unwrap(),
        )
    };
    Head::default().after(&Vec::from_iter(users.iter().map(entry)))
}

fn gauge(server: &TestManager, name: &str) -> u64 {
    let page = server.manager.metrics().unwrap();
    page.lines().find_map(|line| line.strip_prefix(name)?.trim().parse().ok()).unwrap()
}

/// Waits for the manager's head of this many entries; `None` if it refuses to sign.
pub(crate) async fn signed(server: &TestManager, token: &str, size: u64) -> Option<Head> {
    let mut head = None;
    until("the manager signs or refuses", async || {
        let reply = server.send_request("GET", "/keys/checkpoint", Some(token), None).await;
        head = (reply.status == 200).then(|| {
            let checkpoint = Checkpoint::verify(&bytes(&reply.message()["checkpoint"])).unwrap();
            assert_eq!(checkpoint.signer, server.manager.node().internal().signing_key());
            checkpoint.head
        });
        reply.kind() == "forbidden" || head.is_some_and(|it| it.size >= size)
    })
    .await;
    assert_eq!(gauge(server, "telegraph_key_log_diverged"), u64::from(head.is_none()));
    head
}

/// Replaces the accounts of a stopped manager by one user, unnoticed by its consensus.
fn rewrite_past(environment: &TestEnvironment, id: u64, user: &TestUser) {
    let view = environment.data_dir(id).join("view");
    let (mut store, reader) = IdentityStore::open(&view, user.cluster).unwrap();
    let records = store.records().unwrap().into_iter().map(|(key, value)| (key, Some(value)));
    let entries = [TrustCommand::FillKeyLog.encode(), registration(user)]
        .map(|it| Entry::new(reader.position(), reader.log_time_unix_ms(), 5, it));
    store.reset().unwrap();
    store.apply(&entries, &|_| records.clone().collect()).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_manager_signs_no_snapshot_with_another_past_but_one_with_its_own() {
    let environment = TestEnvironment::new(3, LONG);
    let mut all = environment.start_all().await;
    retry(&STRANGERS, || all[0].manager.finish_upgrade()).await.unwrap();
    let [alice, bob] =
        ["alice", "bob"].map(|it| TestUser::new(it, all[0].manager.node().cluster_id()));
    alice.register(&all[0]).await;
    let token = alice.login(&all[0]).await;
    for server in &all {
        assert_eq!(signed(server, &token, 1).await, Some(head_of(&[&alice])));
    }
    for (first, expected) in [(&alice.successor(), None), (&alice, Some(head_of(&[&alice, &bob])))]
    {
        shut_down(std::mem::take(&mut all)).await;
        for id in [1, 2] {
            rewrite_past(&environment, id, first);
            let mut config = environment.config(id);
            config.node.keep_entries = 0;
            all.push(environment.start_with(config).await);
        }
        all[0].wait_until_ready().await;
        bob.register(&all[0]).await;
        let missed = all[0].manager.node().applied().index;
        let token = bob.login(&all[0]).await;
        for server in &all {
            bob.login(server).await;
            server.manager.node().take_snapshot().await.unwrap();
            until("a purge", async || gauge(server, "raft_purged_index") >= missed).await;
        }
        let third = environment.start(3).await;
        until("the third manager has judged the snapshot", async || {
            gauge(&third, "telegraph_key_log_diverged") == u64::from(expected.is_none())
                && third.manager.node().applied().index >= missed
        })
        .await;
        until("it answers so", async || signed(&third, &token, 2).await == expected).await;
        third.manager.halt().await;
        drop(third);
        all.push(environment.start(3).await);
        assert_eq!(signed(&all[2], &token, 2).await, expected, "after a halt");
    }
    shut_down(all).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_manager_signs_on_with_a_rebuilt_view_but_not_with_a_damaged_head() {
    let (environment, mut server) = alone().await;
    let [alice, bob] =
        ["alice", "bob"].map(|it| TestUser::new(it, server.manager.node().cluster_id()));
    alice.register(&server).await;
    let (token, data) = (alice.login(&server).await, environment.data_dir(1));
    signed(&server, &token, 1).await.unwrap();
    for expected in [Some(head_of(&[&alice, &bob])), None] {
        server.manager.halt().await;
        drop(server);
        match expected {
            Some(_) => fs::remove_dir_all(data.join("view")).unwrap(),
            None => fs::write(data.join("key-log.head"), "").unwrap(),
        }
        server = environment.start(1).await;
        server.wait_until_ready().await;
        bob.register(&server).await;
        assert_eq!(signed(&server, &token, 2).await, expected);
    }
    server.manager.shutdown().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_manager_reports_a_log_that_has_become_shorter() {
    let (environment, server) = alone().await;
    let [alice, bob] =
        ["alice", "bob"].map(|it| TestUser::new(it, server.manager.node().cluster_id()));
    alice.register(&server).await;
    bob.register(&server).await;
    signed(&server, &bob.login(&server).await, 2).await.unwrap();
    shut_down(vec![server]).await;
    rewrite_past(&environment, 1, &alice);
    let server = environment.start(1).await;
    until("the alarm", async || gauge(&server, "telegraph_key_log_diverged") == 1).await;
    server.manager.shutdown().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn older_accounts_enter_the_key_log_by_themselves_and_are_read_in_limited_pages() {
    let (_environment, server) = alone().await;
    let node = server.manager.node();
    let user = |number| TestUser::new(&format!("person{number}"), node.cluster_id());
    let older = Vec::from_iter((0..4096).map(|number| registration(&user(number))));
    assert!(node.propose_batch(older, STEP_TIMEOUT).await.iter().all(Result::is_ok));
    let alice = user(4096);
    alice.register(&server).await;
    let token = alice.login(&server).await;
    let get = async |path: &str| server.send_request("GET", path, Some(&token), None).await;
    until("the key log has all", async || get("/keys?from=4096").await.status == 200).await;

    let (end, mut head) = (signed(&server, &token, 4097).await, Head::default());
    for (from, count) in [(0, 4096), (4096, 1), (4097, 0), (u64::MAX, 0)] {
        let page = get(&format!("/keys?from={from}")).await;
        let entries = bytes(&page.message()["entries"]);
        assert_eq!((entries.len(), &page.message()["size"]), (32 * count, &json!(4097)));
        head = head.after(entries.as_chunks().0);
    }
    assert_eq!(Some(head), end);

    let many = |path| join_all((0..16).map(move |_| get(path)));
    until("pages of 257 entries are limited", async || {
        many("/keys?from=3840").await.iter().any(|it| it.kind() == "too-many-requests")
    })
    .await;
    assert!(many("/keys?from=3841").await.iter().all(|it| it.status == 200));
    until("the limit passes", async || get("/keys").await.status == 200).await;
    server.manager.shutdown().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn the_code_undoes_a_deletion_changes_the_key_and_erases_and_each_can_be_repeated() {
    let (_environment, server) = alone().await;
    let alice = TestUser::new("alice", server.manager.node().cluster_id());
    let send = async |method, path, token: &str, body: &Value| {
        server.send_request(method, path, Some(token), Some(body.clone())).await
    };
    let twice = async |method, path, token: &str, body| {
        for _ in 0..2 {
            send(method, path, token, &body).await.message();
        }
    };
    alice.register(&server).await;
    let stolen = alice.login(&server).await;
    twice("DELETE", "/account", &stolen, alice.delete_body(&alice.delete_statement())).await;
    let erased = send("POST", "/account/erase", &stolen, &alice.erase_body()).await;
    assert_eq!(erased.status, 401, "an account that can be recovered is not called erased");

    let new = alice.successor();
    twice("POST", "/recovery/new-key", &stolen, alice.new_key_body(&new)).await;
    assert_eq!(send("POST", "/login", &stolen, &alice.login_body()).await.status, 401);
    let token = new.login(&server).await;
    assert_eq!(signed(&server, &token, 2).await, Some(head_of(&[&alice, &new])));
    let path = format!("/handovers/{}", new.account_id());
    let history = server.send_request("GET", &path, Some(&token), None).await;
    let login = send("POST", "/login", &token, &new.login_body()).await;
    assert!(!bytes(&history.message()["handovers"]).is_empty());
    assert_eq!(history.message()["handovers"], login.message()["handovers"]);

    let question = json!({ "username": "alice", "proof": new.proof(0) });
    twice("POST", "/recovery/key", &token, question.clone()).await;
    twice("POST", "/account/erase", &token, new.erase_body()).await;
    assert_eq!(send("POST", "/recovery/key", &token, &question).await.status, 401);
    server.manager.shutdown().await.unwrap();
}
