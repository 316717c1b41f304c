//! Clusters of three real managers: forwarding, failover, presence, and identical state everywhere.

use std::time::{Duration, Instant};

use serde_json::json;
use telegraph_service::testing::Cluster;
use telegraph_test_support::until;

use crate::harness::{TestEnvironment, TestManager, leader, shut_down, until_digests_agree};
use crate::user::TestUser;

#[tokio::test(flavor = "multi_thread")]
async fn an_address_is_announced_without_a_read_barrier_but_never_by_an_ended_session() {
    let environment = TestEnvironment::new(3, Duration::from_secs(600));
    let all = environment.start_all().await;
    let leads = leader(&all).await;
    let (leader, follower) = (&all[leads], &all[(leads + 1) % 3]);
    let alice = TestUser::new("alice", leader.manager.node().cluster_id());
    let token = alice.register_and_connect(leader).await;
    let moved = || Some(alice.reconnect_body(9, &alice.address_statement("127.0.0.1:9")));
    let announce = async |at: &TestManager, body| {
        at.send_request("PUT", "/users/reconnect/127.0.0.1/alice", Some(&token), body).await
    };
    let barriers = || {
        let page = follower.manager.node().metrics();
        let counts = page.lines().filter(|it| it.starts_with("raft_read_barrier_seconds_count"));
        counts.map(str::to_owned).reduce(|all, line| all + &line).unwrap()
    };
    until("an announcement needs no barrier", async || {
        let before = barriers();
        assert_eq!(announce(follower, moved()).await.status, 200);
        barriers() == before
    })
    .await;

    // The follower learns of each change a moment after the leader has answered.
    let (last, late) = (moved(), moved());
    assert_eq!(announce(leader, last.clone()).await.status, 200);
    assert_eq!(announce(follower, last).await.kind(), "stale-sequence");
    let sequence = || {
        let account = leader.manager.reader().account_by_name(&"alice".parse().unwrap());
        account.unwrap().unwrap().sequence
    };
    let before = sequence();
    assert_eq!(leader.send_request("POST", "/logout", Some(&token), None).await.status, 200);
    assert_eq!(announce(follower, late).await.kind(), "session-ended");
    assert_eq!(sequence(), before);
    shut_down(all).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_silent_go_offline_and_come_back_with_the_next_heartbeat() {
    let lease = Duration::from_secs(3);
    let environment = TestEnvironment::new(3, lease);
    let all = environment.start_all().await;
    let leads = leader(&all).await;
    let follower = &all[(leads + 1) % 3];
    let alice = TestUser::new("alice", follower.manager.node().cluster_id());
    let token = alice.register_and_connect(follower).await;
    until("alice is seen online everywhere", async || {
        all.iter().all(|server| server.shows_online("alice"))
    })
    .await;

    // Alice stays online while she sends heartbeats, even through a follower. The result does not
    // count if the machine was so slow that half a lease passed since the last heartbeat.
    let (started, mut judged) = (Instant::now(), 0);
    while started.elapsed() < lease * 2 || judged < 6 {
        let last_heartbeat = Instant::now();
        let beat = follower
            .send_request("POST", "/heartbeat", Some(&token), Some(alice.heartbeat_body()))
            .await;
        assert_eq!(beat.message()["lease_ms"], 3000);
        tokio::time::sleep(lease / 6).await;
        let online = all.iter().all(|server| server.shows_online("alice"));
        if last_heartbeat.elapsed() < lease / 2 {
            assert!(online || judged == 0, "a lease was lost");
            judged += u32::from(online);
        } else {
            judged = 0;
        }
    }
    until("alice is seen offline everywhere", async || {
        all.iter().all(|server| !server.shows_online("alice"))
    })
    .await;
    let seen = all[leads].send_request("GET", "/users/alice", Some(&token), None).await;
    assert_eq!(seen.message()["status"], "offline");
    assert!(seen.message()["last_seen"].is_string(), "{seen:?}");

    // Her session is still live, so one heartbeat brings her back online.
    let watched = json!({ "username": "alice", "watch": ["alice", "mallory"] });
    let beat = follower.send_request("POST", "/heartbeat", Some(&token), Some(watched)).await;
    assert_eq!(beat.message()["watched"].as_array().unwrap().len(), 1);
    until("alice is back everywhere", async || {
        all.iter().all(|server| server.shows_online("alice"))
    })
    .await;
    until("she goes again", async || !all[leads].shows_online("alice")).await;
    until_digests_agree(&all).await;
    shut_down(all).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_leader_grants_everybody_a_full_lease() {
    let lease = Duration::from_secs(6);
    let environment = TestEnvironment::new(3, lease);
    let mut all = environment.start_all().await;
    let alice = TestUser::new("alice", all[0].manager.node().cluster_id());
    let token = alice.register_and_connect(&all[0]).await;
    let online = || all.iter().all(|server| server.shows_online("alice"));
    until("a part of alice's lease passes, and not all of it", async || {
        all[0].send_request("POST", "/heartbeat", Some(&token), Some(alice.heartbeat_body())).await;
        until("alice is seen online everywhere", async || online()).await;
        // The rest of her lease would now end before a full one.
        tokio::time::sleep(lease / 3).await;
        online()
    })
    .await;
    let leads = leader(&all).await;
    let halted = all.remove(leads);
    let lost = Instant::now();
    halted.manager.halt().await;
    until("alice is seen offline", async || all.iter().any(|server| !server.shows_online("alice")))
        .await;
    let after = lost.elapsed();
    assert!(after >= lease, "offline {after:?} after the leader was lost, before a full lease");
    shut_down(all).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_cluster_for_tests_outlives_its_leader_and_takes_it_back() {
    let mut cluster = Cluster::start(3).await.unwrap();
    let first = cluster.leader().await.unwrap();
    cluster.halt(&[first]).await;
    let second = cluster.leader().await.unwrap();
    assert_ne!(second, first);
    cluster.restart().await.unwrap();
    cluster.halt(&[second]).await;
    assert_ne!(cluster.leader().await.unwrap(), second, "the first has voted");
    cluster.shutdown().await.unwrap();
}
