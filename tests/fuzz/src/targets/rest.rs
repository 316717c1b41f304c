//! Requests at a manager's edge, and its replies at a client.

use std::sync::LazyLock;

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use telegraph_interface::fuzzing as client;
use telegraph_proto::identity::SignedStatement;
use telegraph_proto::rest::{self, Base64};
use tokio::runtime::{Builder, Runtime};

use crate::input::{Input, seed};
use crate::people::{BOB, CLUSTER, complete};

static RUNTIME: LazyLock<Runtime> = LazyLock::new(|| {
    Builder::new_current_thread().enable_time().build().expect("a runtime starts")
});

/// The parts are the target with the headers, and the body.
pub(crate) fn request_run(bytes: &[u8]) -> bool {
    let input = Input::read(bytes);
    let (head, body) = (input.part(0), input.part(1));
    RUNTIME.block_on(telegraph_service::internal::fuzzing::request(input.kind % 10, &head, &body))
}

pub(crate) fn request_seeds() -> Vec<Vec<u8>> {
    let (statement, device) = (Base64::statement(&BOB.address(2)), "d1".repeat(16));
    let sealed = |mut body: Value| {
        (body["sealed_by_password"], body["sealed_by_recovery_code"]) =
            (json!("AQID"), json!("BA=="));
        body["statement"] = json!(statement);
        body
    };
    let key = Base64(BOB.public_key.as_bytes().to_vec());
    let register =
        json!({"username": "bob", "password": "p", "public_key": key, "device_id": device});
    let login = json!({
        "username": "bob", "password": "p", "device_id": device, "device_name": "phone",
        "ip": "192.0.2.1", "port": 9000, "address_statement": statement,
    });
    let requests = [
        ("register", sealed(register)),
        ("login", login),
        ("password", sealed(json!({"old_password": "p", "new_password": "q"}))),
        ("recover", sealed(json!({"proof": "p", "new_password": "q"}))),
        ("2001:db8::1", json!({"port": 9000, "address_statement": statement})),
        ("heartbeat", json!({"username": "bob", "watch": ["alice"]})),
        ("key", json!({"username": "bob", "proof": "p"})),
        ("account", json!({"password": "p", "statement": statement})),
        (&device, json!({})),
        (&format!("{}?after=bob&limit=5", BOB.id), json!({})),
    ];
    let headers = format!(
        "content-type:application/json; charset=\"utf-8\"\ncontent-encoding:identity\n\
         accept-language:es-MX, en;q=0.8, *;q=0.1\nauthorization:Bearer tg_{}\n\
         idempotency-key:0123456789abcdef",
        "A".repeat(64)
    );
    let request = |(kind, (path, body)): (u32, (&str, Value))| {
        seed(kind, [format!("/{path}\n{headers}"), body.to_string()])
    };
    (0..).zip(requests).map(request).collect()
}

/// The first part is the body. Two more replace the statements about a person, and are signed.
pub(crate) fn reply_run(bytes: &[u8]) -> bool {
    let input = Input::read(bytes);
    let body = input.part(0);
    match input.kind % 11 {
        0 => read::<rest::Peer>(&body).is_some_and(|peer| verify(peer, &input)),
        1 => read::<rest::LoggedIn>(&body).is_some(),
        2 => read::<rest::Peers>(&body).is_some(),
        3 => read::<rest::Heartbeat>(&body).is_some(),
        4 => read::<rest::Cluster>(&body).is_some(),
        5 => read::<Vec<rest::Session>>(&body).is_some(),
        6 => read::<rest::RecoveryKey>(&body).is_some(),
        8 => read::<rest::KeyCheckpoint>(&body).is_some(),
        9 => read::<rest::KeyNews>(&body).inspect(check_news).is_some(),
        10 => read::<rest::EndReason>(&body).is_some(),
        _ => serde_json::from_slice(&body).map(client::problem).is_ok(),
    }
}

fn read<T: DeserializeOwned + Serialize>(body: &[u8]) -> Option<T> {
    let reply: rest::Reply<T> = serde_json::from_slice(body).ok()?;
    let once = serde_json::to_vec(&reply).expect("a reply is JSON");
    let again: rest::Reply<T> = serde_json::from_slice(&once).expect("a written reply is read");
    assert_eq!(serde_json::to_vec(&again).ok(), Some(once));
    Some(reply.message)
}

fn check_news(news: &rest::KeyNews) {
    for index in [0, 1, news.size, u64::MAX] {
        assert!(news.since(index).is_none_or(|it| it.len() as u64 == news.size - index));
    }
}

fn verify(mut peer: rest::Peer, input: &Input) -> bool {
    let signed = |number| {
        let mut statement = Base64(input.parts.get::<usize>(number)?.to_vec()).to_statement()?;
        complete(&mut statement);
        Some(Base64::statement(&statement))
    };
    peer.register_statement = signed(1).unwrap_or(peer.register_statement);
    peer.address_statement = signed(2).or(peer.address_statement);
    client::person(&peer, &CLUSTER)
}

pub(crate) fn reply_seeds() -> Vec<Vec<u8>> {
    let peer = json!({
        "username": "bob", "account_id": BOB.id.to_string(), "register_statement": "",
        "public_key": Base64(BOB.public_key.as_bytes().to_vec()), "ip": "192.0.2.1", "port": 1,
        "status": "online", "last_seen": null, "term": 1, "index": 2,
    });
    let account = json!({
        "public": peer, "sealed_by_password": "AQID", "sealed_by_recovery_code": "", "sequence": 1,
        "credential_version": 1, "devices": [{"device_id": "d", "name": "n", "added_unix_ms": 1}],
    });
    let messages = [
        json!({"token": "t", "session_id": "s", "expires_unix_ms": 1, "account": account}),
        json!({"peers": [peer], "next": "bob"}),
        json!({"lease_ms": 3, "interval_ms": 1, "watched": [peer], "address_sequence": 1}),
        json!({"cluster_id": "c", "node_id": 1, "leader": 1, "voters": 3, "managers": ["a:1"],
            "version": "1"}),
        json!([{"session_id": "s", "device_id": "d", "device_name": "n", "created_unix_ms": 1,
            "expires_unix_ms": 2, "current": true}]),
        json!({"sealed_by_recovery_code": "AQID", "sequence": 1, "credential_version": 1}),
    ];
    let reply =
        |message: &Value| json!({"message": message, "status": 200}).to_string().into_bytes();
    let encode = |statement: SignedStatement| Base64::statement(&statement).0;
    let problem = json!({"type": "a/no-leader", "title": "t", "status": 503,
        "detail": "d", "request_id": "r"});
    let mut seeds: Vec<_> =
        (1..).zip(&messages).map(|(kind, it)| seed(kind, [reply(it)])).collect();
    seeds.push(seed(0, [reply(&peer), encode(BOB.registration()), encode(BOB.address(2))]));
    seeds.push(seed(7, [problem.to_string()]));
    let others = [
        json!({"checkpoint": "AQID", "roster": "", "others": ["BA=="]}),
        json!({"size": 3, "recent": "AQIDBA=="}),
        json!("logged-out"),
    ];
    seeds.extend((8..).zip(&others).map(|(kind, it)| seed(kind, [reply(it)])));
    seeds
}
