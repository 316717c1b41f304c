//! Formats. The client is tested with a real relay, in `telegraph-relay`.

use std::io::ErrorKind;

use ed25519_dalek::SigningKey;
use prost::Message;
use telegraph_proto::account::{AccountId, DeviceId};
use telegraph_proto::relay::hello::Purpose;
use telegraph_proto::relay::notice::Kind;
use telegraph_proto::relay::{Hello, Notice, OpenLine, Outcome, Ping, Ring, Verdict};

use crate::access::{Access, check_addresses};
use crate::frame;
use crate::key::RelayKey;
use crate::pass::{Pass, sign};

fn golden(name: &str) -> &'static str {
    let mut lines = include_str!("../../golden/relay.txt").lines();
    lines.find_map(|line| line.strip_prefix(name)).unwrap().trim()
}

fn example() -> (RelayKey, Pass) {
    let account_id = AccountId::from_slice(&[2; 32]).unwrap();
    (RelayKey::from_secret(&[1; 32]), Pass::new(account_id, DeviceId::new([3; 16]), 4, 5))
}

async fn assert_frame<M: Message + Default + PartialEq>(name: &str, message: M) {
    let mut bytes = Vec::new();
    frame::write(&mut bytes, &message).await.unwrap();
    assert_eq!(hex::encode(&bytes), golden(name), "{name}");
    bytes.push(42);
    let mut rest = bytes.as_slice();
    assert!(frame::read::<M>(&mut rest).await.unwrap() == message && rest == [42], "{name}");
}

#[tokio::test]
async fn frames_keep_their_bytes() {
    let hello = |purpose| Hello { pass: vec![6], purpose: Some(purpose) };
    assert_frame("line", hello(Purpose::Line(OpenLine {}))).await;
    assert_frame("call", hello(Purpose::Call(vec![2; 32]))).await;
    assert_frame("answer", hello(Purpose::Answer(7))).await;
    assert_frame("verdict", Verdict { outcome: Outcome::Accepted.into() }).await;
    assert_frame("ping", Notice { kind: Some(Kind::Ping(Ping {})) }).await;
    let ring = Ring { ticket: 7, caller_key: vec![8; 32], network: 9 };
    assert_frame("ring", Notice { kind: Some(Kind::Ring(ring)) }).await;
    let too_long = frame::read::<Hello>(&mut [0x10, 1].as_slice()).await;
    assert_eq!(too_long.unwrap_err().kind(), ErrorKind::InvalidData);
}

#[test]
fn a_pass_keeps_its_bytes_and_none_can_be_changed() {
    let (key, pass) = example();
    let signed = key.issue(&pass);
    assert_eq!(hex::encode(&signed), golden("pass"));
    assert_eq!(Pass::verify(&signed, &key.public_key()).unwrap(), pass);
    for index in 0..signed.len() {
        let mut changed = signed.clone();
        changed[index] ^= 1;
        assert!(Pass::verify(&changed, &key.public_key()).is_err(), "{index}");
    }
}

#[test]
fn a_pass_of_a_later_release_may_have_more_fields() {
    let (key, pass) = example();
    let body = [pass.encode(), vec![0x7a, 2, 1, 1]].concat();
    let signed = sign(body, &SigningKey::from_bytes(&[1; 32]));
    assert_eq!(Pass::verify(&signed, &key.public_key()).unwrap(), pass);
}

#[test]
fn homes_depend_on_neither_order_nor_repetition() {
    let (key, pass) = example();
    for numbers in [Vec::from_iter(0..9), (0..9).rev().chain(0..9).collect()] {
        let addresses = numbers.iter().map(|number| format!("relay-{number}:7443")).collect();
        let access = Access::new(addresses, key.public_key().as_bytes(), key.issue(&pass));
        assert_eq!(access.unwrap().homes(&pass.account_id).join(" "), golden("homes"));
    }
}

#[test]
fn only_addresses_that_can_be_dialled_are_accepted() {
    check_addresses(&["a.example:1", "192.0.2.1:7443", "[::1]:7443"].map(String::from)).unwrap();
    for bad in ["", "host", ":1", "host:0", "7443:7443", "0.0.0.0:1", "[::]:1", "a\u{1b}b:1"] {
        assert!(check_addresses(&[bad.into()]).is_err(), "{bad:?}");
    }
    assert!(check_addresses(&[]).is_err() && check_addresses(&vec!["a:1".into(); 65]).is_err());
}
