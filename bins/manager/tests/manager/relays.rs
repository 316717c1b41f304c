//! `POST /relays`.

use telegraph_circuit::Pass;
use telegraph_proto::rest;
use telegraph_service::internal::unix_ms;
use telegraph_service::relays::{RelayKey, Relays};

use crate::harness::{alone, alone_with};
use crate::user::TestUser;

#[tokio::test(flavor = "multi_thread")]
async fn a_session_gets_the_relays_and_a_pass_for_its_login() {
    let (_environment, server) = alone().await;
    let alice = TestUser::new("alice", server.manager.node().cluster_id());
    let token = alice.register_and_connect(&server).await;
    let ask = async |method, path| {
        server.send_request(method, path, Some(&token), None).await.message().clone()
    };
    let none: rest::Relays = serde_json::from_value(ask("POST", "/relays").await).unwrap();
    assert!(none.addresses.is_empty() && none.pass.0.is_empty());
    assert!(none.seen_ip.unwrap().is_loopback());

    let key = RelayKey::generate().unwrap();
    let addresses = ["Relay.example", "relay.example:7443", "::1"].map(String::from);
    server.manager.set_relays(Relays::new(addresses.into(), key.clone()).unwrap());
    let asked = unix_ms();
    let named: rest::Relays = serde_json::from_value(ask("POST", "/relays").await).unwrap();
    assert_eq!(named.addresses, ["[::1]:7443", "relay.example:7443"]);
    assert_eq!(named.public_key.0, key.public_key().as_bytes());
    let pass = Pass::verify(&named.pass.0, &key.public_key()).unwrap();
    assert_eq!(pass.account_id.to_string(), alice.account_id());
    assert_eq!(ask("GET", "/sessions").await[0]["created_unix_ms"], pass.login_unix_ms);
    assert!((asked..=unix_ms()).contains(&(pass.expires_unix_ms - 7 * 86_400_000)));
    server.manager.shutdown().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn the_address_of_a_declared_load_balancer_is_not_reported_as_the_callers() {
    let balancer = vec!["127.0.0.0/8=unlimited".parse().unwrap()];
    let (_environment, server) = alone_with(|it| it.connections.own_networks = balancer).await;
    let alice = TestUser::new("alice", server.manager.node().cluster_id());
    let token = alice.register_and_connect(&server).await;
    let reply = server.send_request("POST", "/relays", Some(&token), None).await;
    assert!(reply.status == 200 && reply.message()["seen_ip"].is_null(), "{reply:?}");
    server.manager.shutdown().await.unwrap();
}
