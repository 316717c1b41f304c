//! Reports of presence, and of how sessions are extended and end.

use std::time::Duration;

use telegraph_service::ManagerConfig;
use telegraph_test_support::until;

use crate::harness::{LONG, TestEnvironment, TestManager, alone_with, leader, shut_down};
use crate::user::TestUser;

#[tokio::test(flavor = "multi_thread")]
async fn who_leaves_is_offline_at_once_everywhere_and_comes_back_with_a_heartbeat() {
    let environment = TestEnvironment::new(3, LONG);
    let all = environment.start_all().await;
    let leads = leader(&all).await;
    let follower = &all[(leads + 1) % 3];
    let alice = TestUser::new("alice", follower.manager.node().cluster_id());
    let token = alice.register_and_connect(follower).await;
    let is = |online: bool| all.iter().all(|server| server.shows_online("alice") == online);
    until("alice is seen everywhere", async || is(true)).await;
    let left = follower.send_request("DELETE", "/heartbeat", Some(&token), None).await;
    assert_eq!(left.status, 200, "{left:?}");
    until("she is gone everywhere", async || is(false)).await;
    let beat = Some(alice.heartbeat_body());
    let beat = follower.send_request("POST", "/heartbeat", Some(&token), beat).await;
    assert_eq!(beat.status, 200, "her session lives on: {beat:?}");
    until("she is back everywhere", async || is(true)).await;
    shut_down(all).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_heartbeat_tells_which_address_is_on_record() {
    let (_environment, server) = alone(LONG).await;
    let alice = TestUser::new("alice", server.manager.node().cluster_id());
    let token = alice.register_and_connect(&server).await;
    let on_record = async || {
        let beat = Some(alice.heartbeat_body());
        let beat = server.send_request("POST", "/heartbeat", Some(&token), beat).await;
        beat.message()["address_sequence"].as_u64()
    };
    assert_eq!(on_record().await, Some(0));
    let statement = alice.address_statement("127.0.0.1:4000");
    let body = alice.reconnect_body(4000, &statement);
    let announce = "/users/reconnect/127.0.0.1/alice";
    assert_eq!(server.send_request("PUT", announce, Some(&token), Some(body)).await.status, 200);
    assert_eq!(on_record().await, Some(statement.sequence));
    server.manager.shutdown().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_session_in_use_lives_on_for_another_lifetime() {
    let (environment, server) = alone(Duration::from_secs(3600)).await;
    let alice = TestUser::new("alice", server.manager.node().cluster_id());
    let token = alice.register_and_connect(&server).await;
    let expires = async |server: &TestManager| {
        let sessions = server.send_request("GET", "/sessions", Some(&token), None).await;
        sessions.message()[0]["expires_unix_ms"].as_u64().unwrap()
    };
    let before = expires(&server).await;
    server.manager.shutdown().await.unwrap();
    drop(server);
    // The rest of the session is less than half of the new session lifetime.
    let day = Duration::from_secs(24 * 3600);
    let config = ManagerConfig { session_lifetime: day, ..environment.config(1) };
    let server = environment.start_with(config).await;
    server.wait_until_ready().await;
    assert_eq!(expires(&server).await, before, "looking is no use of it");
    until("the session was extended", async || {
        let beat = Some(alice.heartbeat_body());
        assert_eq!(server.send_request("POST", "/heartbeat", Some(&token), beat).await.status, 200);
        expires(&server).await > before
    })
    .await;
    let after = expires(&server).await;
    let beat = Some(alice.heartbeat_body());
    assert_eq!(server.send_request("POST", "/heartbeat", Some(&token), beat).await.status, 200);
    assert_eq!(expires(&server).await, after, "once in half a lifetime is enough");
    server.manager.shutdown().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_session_that_expires_while_nothing_is_written_is_over_and_says_so() {
    let (_environment, server) = alone(LONG).await;
    let alice = TestUser::new("alice", server.manager.node().cluster_id());
    alice.register(&server).await;
    let token = alice.login_for_a_second(&server).await;
    let mut detail = String::new();
    until("it is over", async || {
        let response = server.send_request("GET", "/account", Some(&token), None).await;
        detail = response.body["detail"].as_str().unwrap_or_default().to_owned();
        response.status == 401
    })
    .await;
    assert!(detail.contains("it expired at 20"), "{detail}");
    // If it has expired in the middle of that request, the next one removes it.
    until("it is forgotten", async || {
        let response = server.send_request("GET", "/account", Some(&token), None).await;
        assert_eq!(response.status, 401);
        response.body["detail"].as_str().unwrap().contains("has expired")
    })
    .await;
    server.manager.shutdown().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_session_that_gave_way_says_to_which_device() {
    let (_environment, server) = alone(LONG).await;
    let mut alice = TestUser::new("alice", server.manager.node().cluster_id());
    let first = alice.register_and_connect(&server).await;
    alice.device = [0xaa; 16];
    alice.login(&server).await;
    let refused = server.send_request("GET", "/account", Some(&first), None).await;
    let detail = refused.body["detail"].as_str().unwrap();
    assert!(detail.contains("newer login on another device, a test"), "{detail}");
    server.manager.shutdown().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn pages_neither_skip_nor_repeat_those_who_stay_while_others_come_and_go() {
    let (_environment, server) = alone(LONG).await;
    let mut users = Vec::new();
    for number in 0..12 {
        let user = TestUser::new(&format!("user-{number:02}"), server.manager.node().cluster_id());
        let token = user.register_and_connect(&server).await;
        users.push((user, token));
    }
    let (mut listed, mut path) = (Vec::new(), "/peers?limit=2".to_owned());
    for turn in 0.. {
        let page = server.send_request("GET", &path, Some(&users[0].1), None).await;
        let names = page.message()["peers"].as_array().unwrap().iter();
        listed.extend(names.map(|peer| peer["username"].as_str().unwrap().to_owned()));
        let Some(next) = page.message()["next"].as_str() else { break };
        path = format!("/peers?limit=2&after={next}");
        // Every other user leaves or returns, before the cursor, at it and behind it.
        for (user, token) in users.iter().skip(1).step_by(2) {
            if turn % 2 == 0 {
                server.send_request("DELETE", "/heartbeat", Some(token), None).await;
                until("one has left", async || !server.shows_online(&user.username)).await;
            } else {
                user.come_online(&server, token).await;
            }
        }
    }
    assert!(listed.is_sorted_by(|one, next| one < next), "{listed:?}");
    assert!(users.iter().step_by(2).all(|(user, _)| listed.contains(&user.username)), "{listed:?}");
    server.manager.shutdown().await.unwrap();
}

async fn alone(session_lifetime: Duration) -> (TestEnvironment, TestManager) {
    alone_with(|config| config.session_lifetime = session_lifetime).await
}
