//! Behaviour under faults and overload: responses, refusals and the release of resources.

use std::fs;
use std::net::{SocketAddr, UdpSocket};
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use serde_json::json;
use telegraph_service::{Manager, ManagerConfig, ManagerError};
use telegraph_test_support::{clean_command, until};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::{JoinHandle, JoinSet};

use crate::harness::{
    LONG, STEP_TIMEOUT, TestEnvironment, TestResponse, alone, alone_with, leader,
};
use crate::user::TestUser;

#[tokio::test(flavor = "multi_thread")]
async fn without_a_leader_people_are_found_and_changes_are_refused_as_not_done() {
    let environment = TestEnvironment::new(3, Duration::from_secs(30));
    let mut all = Vec::new();
    for id in environment.ids() {
        let mut config = environment.config(id);
        if id == 3 {
            // Without a leader, it refuses changes only after this time.
            config.consensus_deadline = Duration::from_secs(5);
        }
        all.push(environment.start_with(config).await);
    }
    leader(&all).await;
    let first = &all[0];
    let (alice, bob) = {
        let cluster = first.manager.node().cluster_id();
        (TestUser::new("alice", cluster), TestUser::new("bob", cluster))
    };
    let token = alice.register_and_connect(first).await;
    let last = all.pop().unwrap();
    until("the last one knows alice", async || last.shows_online("alice")).await;
    for server in &all {
        server.manager.halt().await;
    }
    let ready = async || last.send_request("GET", "/readyz", None, None).await;
    until("the loss is noticed", async || ready().await.status == 503).await;
    assert_eq!(ready().await.kind(), "no-leader");
    assert_eq!(last.send_request("GET", "/livez", None, None).await.status, 200);

    let token = Some(token.as_str());
    assert_eq!(last.send_request("GET", "/users/alice", token, None).await.status, 200);
    let beat =
        async || last.send_request("POST", "/heartbeat", token, Some(alice.heartbeat_body())).await;
    until("heartbeats are refused", async || beat().await.status == 503).await;
    assert_eq!(beat().await.kind(), "no-leader");
    assert_eq!(last.send_request("GET", "/users/bob", token, None).await.kind(), "no-leader");
    let before = last.manager.reader().digest().unwrap();
    // Sent together, because each one waits for a leader until its deadline.
    let moved = alice.reconnect_body(9, &alice.address_statement("127.0.0.1:9"));
    let (announce, register, login, account, logout) = tokio::join!(
        last.send_request("PUT", "/users/reconnect/127.0.0.1/alice", token, Some(moved)),
        last.send_request("POST", "/register", None, Some(bob.register_body())),
        last.send_request("POST", "/login", None, Some(alice.login_body())),
        last.send_request("GET", "/account", token, None),
        last.send_request("POST", "/logout", token, None)
    );
    for refused in [announce, register, login, account, logout] {
        assert_eq!((refused.status, refused.kind()), (503, "no-leader"), "{refused:?}");
    }
    assert_eq!(before, last.manager.reader().digest().unwrap());
    last.manager.shutdown().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_manager_serves_before_the_others_come_but_is_not_ready() {
    let environment = TestEnvironment::new(3, LONG);
    let first = environment.start(1).await;
    let ready = first.send_request("GET", "/readyz", None, None).await;
    assert_eq!((ready.status, ready.kind()), (503, "no-leader"), "{ready:?}");
    assert_eq!(first.send_request("GET", "/livez", None, None).await.status, 200);
    let (second, third) = (environment.start(2).await, environment.start(3).await);
    let all = [first, second, third];
    for server in &all {
        server.wait_until_ready().await;
    }
    for server in &all {
        server.manager.halt().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_manager_that_hears_the_leader_and_cannot_call_it_is_not_ready() {
    // With two managers, the follower has no quorum without the leader, so the leader stays.
    let environment = TestEnvironment::new(2, LONG);
    let (mut all, mut links) = (Vec::new(), Vec::new());
    for id in environment.ids() {
        let mut config = environment.config(id);
        let address = std::mem::replace(&mut config.node.listen, "127.0.0.1:0".parse().unwrap());
        let server = environment.start_with(config).await;
        let to = server.manager.raft_addr();
        links.push((address, to, link(address, to).await));
        all.push(server);
    }
    let leads = leader(&all).await;
    let follower = &all[1 - leads];
    follower.wait_until_ready().await;
    let (address, to, cut) = links.swap_remove(leads);
    cut.abort();
    let ready = async || follower.send_request("GET", "/readyz", None, None).await;
    until("it says so", async || format!("{:?}", ready().await).contains("does not serve")).await;
    assert_eq!(all[leads].send_request("GET", "/readyz", None, None).await.status, 200);
    let _mended = link(address, to).await;
    follower.wait_until_ready().await;
    for server in &all {
        server.manager.halt().await;
    }
}

/// Forwards connections from one address to another, until it is aborted.
async fn link(from: SocketAddr, to: SocketAddr) -> JoinHandle<()> {
    let listener = TcpListener::bind(from).await.unwrap();
    tokio::spawn(async move {
        let mut connections = JoinSet::new();
        while let Ok((mut near, _)) = listener.accept().await {
            connections.spawn(async move {
                let mut far = TcpStream::connect(to).await?;
                tokio::io::copy_bidirectional(&mut near, &mut far).await
            });
        }
    })
}

#[tokio::test(flavor = "multi_thread")]
async fn a_manager_whose_data_was_wiped_is_not_ready_and_says_why() {
    let environment = TestEnvironment::new(3, LONG);
    let mut all = environment.start_all().await;
    let wiped = all.pop().unwrap();
    wiped.manager.shutdown().await.unwrap();
    drop(wiped);
    fs::remove_dir_all(environment.data_dir(3)).unwrap();
    let wiped = environment.start(3).await;
    until("it knows why it is refused", async || {
        let ready = wiped.send_request("GET", "/readyz", None, None).await;
        let detail = format!("{ready:?}");
        ready.status == 503
            && detail.contains("wiped or cloned")
            && detail.contains("member replace")
    })
    .await;
    wiped.manager.shutdown().await.unwrap();
    for server in &all {
        server.manager.halt().await;
        assert!(matches!(server.manager.join().await, ManagerError::Stopped(_)));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_manager_that_was_put_back_from_a_copy_ends_and_tells_its_supervisor_to_leave_it_alone() {
    let environment = TestEnvironment::new(3, LONG);
    let mut all = environment.start_all().await;
    let (data, copy) = (environment.data_dir(3), environment.data_dir(3).with_extension("copy"));
    let copy_dir = |from: &Path, to: &Path| {
        let copied = Command::new("cp").arg("-a").args([from, to]).status().unwrap();
        assert!(copied.success());
    };
    all.pop().unwrap().manager.shutdown().await.unwrap();
    copy_dir(&data, &copy);
    let third = environment.start(3).await;
    third.wait_until_ready().await;
    third.manager.shutdown().await.unwrap();
    drop(third);
    fs::remove_dir_all(&data).unwrap();
    copy_dir(&copy, &data);
    let third = environment.start(3).await;
    let ended = tokio::time::timeout(STEP_TIMEOUT, third.manager.join()).await.unwrap();
    assert!(ended.is_final() && ended.to_string().contains("put back"), "{ended}");
    third.manager.halt().await;
    drop(third);
    let refused = Box::pin(Manager::bind(environment.config(3))).await.unwrap_err();
    assert!(refused.is_final(), "{refused}");
    for server in &all {
        server.manager.halt().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_manager_that_cannot_start_gives_everything_back() {
    let environment = TestEnvironment::new(1, LONG);
    let occupied = UdpSocket::bind("127.0.0.1:0").unwrap();
    let discovery_listen = Some(occupied.local_addr().unwrap());
    let config = ManagerConfig { discovery_listen, needs_discovery: true, ..environment.config(1) };
    let failed = Box::pin(Manager::bind(config)).await;
    assert!(matches!(failed, Err(ManagerError::Bind { .. })), "{failed:?}");
    // The directory and the ports are free again immediately.
    let server = environment.start(1).await;
    server.wait_until_ready().await;
    let second = Box::pin(Manager::bind(ManagerConfig {
        rest_listen: "127.0.0.1:0".parse().unwrap(),
        ..environment.config(1)
    }))
    .await;
    assert!(second.is_err(), "two managers in one directory");
    server.wait_until_ready().await;
    server.manager.shutdown().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn requests_beyond_the_limit_are_shed_but_health_is_answered() {
    let (_environment, server) = alone_with(|config| {
        config.max_requests = 1;
        config.bcrypt_cost = 10;
    })
    .await;
    let alice = TestUser::new("alice", server.manager.node().cluster_id());
    alice.register(&server).await;
    until("a request beside a slow one is shed", async || {
        let slow = server.send_request("POST", "/login", None, Some(alice.login_body()));
        let (slow, other, live) = tokio::join!(
            slow,
            server.send_request("GET", "/cluster", None, None),
            server.send_request("GET", "/livez", None, None)
        );
        assert_eq!(live.status, 200);
        assert!([200, 503].contains(&slow.status), "{slow:?}");
        other.kind() == "overloaded"
    })
    .await;
    assert_eq!(
        server.send_request("GET", "/cluster", None, None).await.status,
        200,
        "the place is free"
    );
    server.manager.shutdown().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn discovery_is_answered_while_the_manager_runs() {
    let environment = TestEnvironment::new(1, LONG);
    let server = environment.start(1).await;
    let address = server.manager.discovery_addr().unwrap();
    let socket = tokio::net::UdpSocket::bind("127.0.0.1:0").await.unwrap();
    let request = br#"{"action":"discover"}"#;
    let mut reply = [0; 1500];
    until("an answer", async || {
        socket.send_to(request, address).await.unwrap();
        let received = socket.recv_from(&mut reply);
        tokio::time::timeout(Duration::from_secs(1), received).await.is_ok()
    })
    .await;
    let read = String::from_utf8_lossy(&reply);
    assert!(read.starts_with(&json!({ "status": "active" }).to_string()), "{read}");
    server.manager.shutdown().await.unwrap();
    assert!(UdpSocket::bind(address).is_ok(), "the port is given back");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_manager_whose_node_has_ended_sends_its_clients_elsewhere() {
    let (_environment, server) = alone().await;
    let alice = TestUser::new("alice", server.manager.node().cluster_id());
    let token = alice.register_and_connect(&server).await;
    server.manager.node().halt().await;
    until("the view is closed", async || server.manager.reader().counts().is_err()).await;
    for path in ["/users/alice", "/account"] {
        let refused = server.send_request("GET", path, Some(&token), None).await;
        assert_eq!(refused.status, 503, "{path}: {refused:?}");
    }
    assert_eq!(server.manager.metrics(), None);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_by_command_counts_as_the_last_one() {
    let environment = TestEnvironment::new(1, LONG);
    let (server, data) = (environment.start(1).await, environment.data_dir(1));
    server.wait_until_ready().await;
    let has = |line| server.manager.metrics().unwrap().lines().any(|it| it.starts_with(line));
    assert!(has("telegraph_manager_votes 1") && !has("telegraph_last_backup"));
    let mut backup = clean_command(env!("CARGO_BIN_EXE_telegraph-manager"));
    backup.arg("backup").arg(data.join("copy")).arg("--data-dir").arg(data);
    assert!(backup.output().unwrap().status.success());
    assert!(has("telegraph_last_backup"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_is_audited_with_the_outcome_of_its_copy() {
    let environment = TestEnvironment::new(1, LONG);
    let (server, data) = (environment.start(1).await, environment.data_dir(1));
    server.wait_until_ready().await;
    // Unlike a missing permission, a name that is too long also stops root.
    for (file, code, outcome) in [("x".repeat(300), 1, "failed: "), ("copy".into(), 0, "done")] {
        let mut backup = clean_command(env!("CARGO_BIN_EXE_telegraph-manager"));
        backup.arg("backup").arg(data.join(file)).arg("--data-dir").arg(&data);
        assert_eq!(backup.output().unwrap().status.code(), Some(code));
        let log = fs::read_to_string(data.join("audit.log")).unwrap();
        let lines: Vec<serde_json::Value> =
            log.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
        let [first, last] = lines.as_slice() else { panic!("{log}") };
        assert!(first["outcome"] == "begun" && first["id"] == last["id"], "{log}");
        assert_eq!(last["act"], "backup");
        assert!(last["outcome"].as_str().unwrap().starts_with(outcome), "{log}");
        fs::remove_file(data.join("audit.log")).unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_to_a_wrong_destination_is_not_audited() {
    let environment = TestEnvironment::new(1, LONG);
    let (server, data) = (environment.start(1).await, environment.data_dir(1));
    server.wait_until_ready().await;
    let backs_up = |file: &str| {
        let mut backup = clean_command(env!("CARGO_BIN_EXE_telegraph-manager"));
        backup.current_dir(&data).args(["backup", file, "--data-dir"]).arg(&data);
        backup.output().unwrap().status.success()
    };
    let audited = || fs::read_to_string(data.join("audit.log")).unwrap();
    assert!(backs_up("copy"));
    let before = audited();
    for file in ["copy", "missing/copy", "copy/copy"] {
        assert!(!backs_up(file), "{file}");
        assert_eq!(audited(), before, "{file}");
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "mounts a file system: run it under `unshare --mount`"]
async fn a_full_disk_is_answered_with_503_and_its_cause() {
    let environment = TestEnvironment::new(1, LONG);
    let (disk, mut config) = (environment.data_dir(1), environment.config(1));
    fs::create_dir_all(&disk).unwrap();
    let options = ["-t", "tmpfs", "-o", "size=400m,mode=700", "none"];
    assert!(Command::new("mount").args(options).arg(&disk).status().unwrap().success());
    // As if the disk filled between two measurements. Otherwise changes are refused with 507.
    (config.node.low_disk_bytes, config.node.low_disk_percent) = (0, 0);
    config.consensus_deadline = Duration::from_secs(10);
    let server = environment.start_with(config).await;
    server.wait_until_ready().await;
    let cluster = server.manager.node().cluster_id();
    let alice = TestUser::new("alice", cluster);
    let token = alice.register_and_connect(&server).await;
    let mut filler = fs::File::create(disk.join("filler")).unwrap();
    std::io::copy(&mut std::io::repeat(1), &mut filler).unwrap_err();

    let is_refused = |response: TestResponse| {
        let has_cause = response.body.to_string().contains("the disk of this manager is full");
        let has_failed = matches!(response.status, 503 | 504);
        assert!(response.status < 300 || (has_failed && has_cause), "{response:?}");
        has_failed
    };
    for number in 0.. {
        assert!(number < 1000, "registrations need no space");
        let body = TestUser::new(&format!("user{number}"), cluster).register_body();
        if is_refused(server.send_request("POST", "/register", None, Some(body)).await) {
            break;
        }
    }
    tokio::time::timeout(STEP_TIMEOUT, server.manager.node().stopped()).await.unwrap();
    // The reason of the stop shows the cause, also when there is room again.
    filler.set_len(0).unwrap();
    let login = server.send_request("POST", "/login", None, Some(alice.login_body())).await;
    assert!(is_refused(login));
    // A lookup may succeed while the view is open.
    is_refused(server.send_request("GET", "/users/alice", Some(&token), None).await);
    assert!(Command::new("umount").arg("--lazy").arg(&disk).status().unwrap().success());
}
