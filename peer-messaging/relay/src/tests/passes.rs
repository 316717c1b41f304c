//! Access by passes.

use std::time::{SystemTime, UNIX_EPOCH};

use telegraph_circuit::{Error, Pass};
use telegraph_proto::account::DeviceId;
use telegraph_proto::relay::Outcome;
use telegraph_proto::relay::hello::Purpose;

use crate::tests::site::{LINE, Site, assert_closed, client, id, key, pass, skip};

fn login(device: u8, login_unix_ms: u64, expires_unix_ms: u64) -> Pass {
    Pass::new(id(1), DeviceId::new([device; 16]), login_unix_ms, expires_unix_ms)
}

#[tokio::test]
async fn no_purpose_is_served_without_a_valid_pass_of_ones_own() {
    let site = Site::start(|_| {});
    for purpose in [LINE, Some(Purpose::Call(vec![2; 32])), Some(Purpose::Answer(1))] {
        for (shown, expected) in [
            (Vec::new(), Outcome::BadPass),
            (key(1).issue(&pass(1)), Outcome::BadPass),
            (key(0).issue(&pass(2)), Outcome::BadPass),
            (key(0).issue(&login(1, 1, 2)), Outcome::Expired),
        ] {
            let (outcome, stream) = site.hello(1, shown, purpose.clone()).await;
            assert_eq!(outcome, expected);
            assert_closed(stream).await;
        }
    }
    assert_eq!((site.refused("bad_pass"), site.refused("expired")), (9, 3));
    assert_eq!(site.metric("accounts"), 0);
    for purpose in [None, Some(Purpose::Call(site.address.clone().into()))] {
        assert_eq!(site.hello(1, key(0).issue(&pass(1)), purpose).await.0, Outcome::Unsupported);
    }
}

#[tokio::test]
async fn a_newer_login_ends_all_that_another_device_has() {
    let site = Site::start(|_| {});
    let (calling, called) = (site.circuit(1, 2).await, site.circuit(2, 1).await);
    let (_, line) = site.hello(1, key(0).issue(&pass(1)), LINE).await;
    let device = |number, at| client(1, &login(number, at, u64::MAX), vec![site.address.clone()]);
    assert!(matches!(device(2, 20).call(&id(3)).await, Err(Error::Away)));
    for stream in [line, calling.0, called.1] {
        assert_closed(stream).await;
    }
    // One device may have several sessions.
    device(2, 5).line(&site.address).await.unwrap();
    assert!(matches!(site.client(1).line(&site.address).await, Err(Error::Replaced)));
    device(1, 30).line(&site.address).await.unwrap();
}

#[tokio::test]
async fn a_line_ends_with_its_pass() {
    let site = Site::start(|_| {});
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis() as u64;
    let (outcome, line) = site.hello(1, key(0).issue(&login(1, 1, now + 30_000)), LINE).await;
    assert_eq!(outcome, Outcome::Accepted);
    skip(30).await;
    assert_closed(line).await;
    assert_eq!(site.metric("silent_total{kind=\"line\"}"), 0);
}

#[tokio::test]
async fn a_new_key_ends_all_that_its_predecessors_have() {
    let site = Site::start(|_| {});
    let (calling, called) = (site.circuit(1, 2).await, site.circuit(2, 1).await);
    let (_, line) = site.hello(1, key(0).issue(&pass(1)), LINE).await;
    let mut successor = pass(3);
    successor.predecessors = vec![id(4), id(1)];
    assert_eq!(site.hello(3, key(0).issue(&successor), LINE).await.0, Outcome::Accepted);
    for stream in [line, calling.0, called.1] {
        assert_closed(stream).await;
    }
    let later = client(1, &login(2, 99, u64::MAX), vec![site.address.clone()]);
    for former in [site.client(1), later, site.client(4)] {
        assert!(matches!(former.line(&site.address).await, Err(Error::Replaced)));
    }
    site.line(2).await;
}
