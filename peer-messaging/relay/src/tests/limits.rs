//! Each limit, and its metric.

use std::time::{Duration, Instant};

use telegraph_circuit::Error;
use telegraph_proto::relay::Outcome;
use tokio::io::AsyncWriteExt as _;

use crate::tests::site::{LINE, Site, assert_closed, carry, id, join, key, pass, skip};

#[tokio::test]
async fn connections_without_a_pass_displace_their_own_and_end_soon() {
    let site = Site::start(|config| config.max_handshakes = 8);
    let mut silent = vec![site.connect(8).await];
    for _ in 0..10 {
        silent.push(site.connect(9).await);
    }
    site.reaches("handshakes_displaced_total", 8).await;
    silent[0].write_all(b"GET / HTTP/1.0\r\n\r\n").await.unwrap();
    let (mut from, mut to) = site.circuit(1, 2).await;
    skip(5).await;
    for stream in silent {
        assert_closed(stream).await;
    }
    assert_eq!(site.refused("no_hello"), 11);
    carry(&mut from, &mut to, 1).await;
}

#[tokio::test]
async fn an_account_has_one_line_an_address_a_quarter_and_all_have_a_total() {
    let site = Site::start(|config| config.max_lines = 8);
    let from_home = async |person| site.hello(person, key(0).issue(&pass(person)), LINE).await;
    let ((_, older), _newer) = (from_home(2).await, from_home(2).await);
    assert_closed(older).await;
    let _neighbours = (site.line(10).await, site.line(11).await);
    assert!(matches!(site.client(12).line(&site.address).await, Err(Error::Busy)));
    let mut others = Vec::new();
    for person in 20..26 {
        others.push(from_home(person).await);
    }
    assert_eq!((others[4].0, others[5].0), (Outcome::Accepted, Outcome::Busy));
    assert_eq!((site.metric("lines"), site.refused("full")), (8, 2));
    skip(35).await;
    assert_eq!(from_home(25).await.0, Outcome::Accepted);
    assert_eq!(site.metric("lines_displaced_total"), 1);
}

#[tokio::test]
async fn a_caller_uses_up_only_its_own_circuits() {
    let site = Site::start(|config| config.max_circuits_per_account = 2);
    let (first, _second) = (site.circuit(1, 2).await, site.circuit(1, 2).await);
    let _line = site.line(3).await;
    assert!(matches!(site.client(1).call(&id(3)).await, Err(Error::Busy)));
    assert_eq!(site.refused("account_circuits"), 1);
    let _back = site.circuit(2, 1).await;
    drop(first);
    site.reaches("circuits", 2).await;
    site.circuit(1, 3).await;
}

#[tokio::test]
async fn a_caller_makes_others_answer_only_so_often() {
    let site = Site::start(|config| config.account_calls_per_minute = 1);
    assert!(matches!(site.client(1).call(&id(2)).await, Err(Error::Away)));
    site.circuit(1, 2).await;
    let _line = site.line(2).await;
    assert!(matches!(site.client(1).call(&id(2)).await, Err(Error::Busy)));
    assert_eq!(site.refused("account_calls"), 1);
    site.circuit(3, 2).await;
    skip(60).await;
    site.circuit(1, 2).await;
}

#[tokio::test]
async fn only_an_idle_circuit_gives_way_and_only_to_a_call_that_rings() {
    let site = Site::start(|config| config.max_circuits = 8);
    let (mut used, idle) = (site.circuit(1, 3).await, site.circuit(2, 3).await);
    let _line = site.line(3).await;
    assert!(matches!(site.client(4).call(&id(3)).await, Err(Error::Busy)));
    assert_eq!(site.refused("full"), 1);
    skip(10).await;
    assert!(matches!(site.client(4).call(&id(1)).await, Err(Error::Away)));
    assert_eq!(site.metric("circuits_displaced_total"), 0);
    carry(&mut used.1, &mut used.0, 1).await;
    site.circuit(4, 3).await;
    assert_closed(idle.1).await;
    carry(&mut used.0, &mut used.1, 1).await;
}

#[tokio::test]
async fn an_ignored_caller_leaves_rings_for_others() {
    let site = Site::start(|config| config.max_rings = 4);
    let (mut line, ignored, callee) = (site.line(2).await, site.client(1), id(2));
    tokio::select! {
        called = ignored.call(&callee) => panic!("{called:?}"),
        ring = line.ring() => drop(ring.unwrap()),
    }
    assert!(matches!(ignored.call(&callee).await, Err(Error::Busy)));
    assert_eq!(site.refused("rings"), 1);
    join(&site.client(3), &site.client(2), &mut line).await;
}

#[tokio::test]
async fn silent_lines_and_circuits_are_closed() {
    let site = Site::start(|_| {});
    let mut line = site.line(2).await;
    let (mut from, mut to) = join(&site.client(1), &site.client(2), &mut line).await;
    for _ in 0..2 {
        skip(60).await;
        carry(&mut from, &mut to, 1).await;
    }
    site.reaches("silent_total{kind=\"line\"}", 1).await;
    skip(90).await;
    assert_closed(to).await;
    assert_eq!(site.metric("silent_total{kind=\"circuit\"}"), 1);
}

#[tokio::test]
async fn circuits_share_the_rate_of_their_sender_and_the_total() {
    for (rate, rates, second_sender) in [("account", (100_000, 0), 1), ("total", (0, 100_000), 4)] {
        let site = Site::start(|it| (it.account_bytes_per_second, it.bytes_per_second) = rates);
        let (mut one, mut other) = (site.circuit(1, 2).await, site.circuit(3, second_sender).await);
        let begun = Instant::now();
        tokio::join!(
            carry(&mut one.0, &mut one.1, 20_000),
            carry(&mut other.1, &mut other.0, 20_000)
        );
        assert!(begun.elapsed() >= Duration::from_millis(350), "{rate}");
        assert!(site.metric(&format!("delayed_total{{rate=\"{rate}\"}}")) > 0);
    }
}

#[test]
fn every_metric_is_documented() {
    let page = crate::state::State::new(Default::default(), key(0)).render();
    for family in page.lines().filter_map(|line| line.strip_prefix("# TYPE telegraph_relay_")) {
        let name = format!("`{}`", family.split(' ').next().unwrap());
        assert!(include_str!("../../../../docs/server/relay.md").contains(&name), "{name}");
    }
}
