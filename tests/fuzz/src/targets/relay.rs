//! Frames to and from a relay, passes, a manager's list of relays, and the file of their key.

use std::pin::pin;
use std::task::{Context, Poll, Waker};

use prost::Message;
use telegraph_circuit::{Access, Pass, RelayKey, frame};
use telegraph_proto::account::{AccountId, DeviceId};
use telegraph_proto::relay::{Hello, Notice, Verdict};
use telegraph_proto::rest::{Base64, Relays};

/// Only the pass that was issued verifies, and accepted addresses can be shown in a terminal.
pub(crate) fn run(bytes: &[u8]) -> bool {
    let (key, issued) = issued();
    let pass = read::<Hello>(bytes).map(|hello| Pass::verify(&hello.pass, &key.public_key()));
    if let Some(Ok(pass)) = &pass {
        assert_eq!(*pass, issued, "a forged pass verifies");
    }
    let reply = serde_json::from_slice::<Relays>(bytes).ok();
    let access = reply.and_then(|it| Access::new(it.addresses, &it.public_key.0, it.pass.0).ok());
    if let Some(access) = &access {
        let homes = access.homes(&issued.account_id);
        assert!(!homes.is_empty() && homes.concat().bytes().all(|it| it.is_ascii_graphic()));
    }
    pass.is_some()
        | access.is_some()
        | read::<Notice>(bytes).is_some()
        | read::<Verdict>(bytes).is_some()
        | RelayKey::from_pem(bytes).is_ok()
}

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let (key, pass) = issued();
    let (mut hello, mut reply) = (Vec::new(), Relays::default());
    let written = now(frame::write(&mut hello, &Hello { pass: key.issue(&pass), purpose: None }));
    written.expect("a hello fits into a frame");
    reply.addresses = vec!["relay.example:7443".into(), "[2001:db8::1]:1".into()];
    reply.public_key = Base64(key.public_key().as_bytes().to_vec());
    reply.pass = Base64(key.issue(&pass));
    let reply = serde_json::to_vec(&reply).expect("a reply is JSON");
    let (ring, verdict) = (vec![0, 5, 0x12, 3, 0x12, 1, 8], vec![0, 2, 8, 1]);
    vec![hello, reply, ring, verdict, key.to_pem().as_bytes().to_vec()]
}

fn issued() -> (RelayKey, Pass) {
    let account_id = AccountId::from_slice(&[2; 32]).expect("an id has 32 bytes");
    (RelayKey::from_secret(&[1; 32]), Pass::new(account_id, DeviceId::new([3; 16]), 4, 5))
}

fn read<M: Message + Default>(mut bytes: &[u8]) -> Option<M> {
    now(frame::read(&mut bytes)).ok()
}

fn now<T>(future: impl Future<Output = T>) -> T {
    match pin!(future).poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(outcome) => outcome,
        Poll::Pending => panic!("bytes in memory are waited for"),
    }
}
