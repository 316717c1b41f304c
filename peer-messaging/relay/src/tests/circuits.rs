//! Lines, calls and homes.

use telegraph_circuit::{Error, LineEvent, frame};
use telegraph_proto::relay::hello::Purpose;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use crate::config::RelayConfig;
use crate::server::Relay;
use crate::tests::site::{Site, assert_closed, carry, client, id, join, key, pass, skip};

#[tokio::test]
async fn a_circuit_carries_bytes_both_ways_until_its_caller_closes() {
    let site = Site::start(|_| {});
    let (mut caller, mut callee) = site.circuit(1, 2).await;
    carry(&mut caller, &mut callee, 300_000).await;
    carry(&mut callee, &mut caller, 7).await;
    assert_eq!((site.metric("bytes_total"), site.metric("circuits_total")), (300_007, 1));
    caller.shutdown().await.unwrap();
    assert_eq!(callee.read(&mut [0]).await.unwrap(), 0);
    assert_closed(caller).await;
    for gauge in ["circuits", "lines", "handshakes"] {
        site.reaches(gauge, 0).await;
    }
}

#[tokio::test]
async fn a_ring_names_caller_and_network_and_is_answered_once_by_the_callee() {
    let site = Site::start(|_| {});
    let (mut line, mut networks) = (site.line(2).await, Vec::new());
    for caller in [1, 1, 3] {
        let call = Some(Purpose::Call(id(2).as_bytes().to_vec()));
        tokio::join!(site.hello(caller, key(0).issue(&pass(caller)), call), async {
            let ring = line.ring().await.unwrap();
            assert_eq!(ring.caller, key(caller).public_key());
            networks.push(ring.network);
            assert!(matches!(site.client(4).answer(ring.clone()).await, Err(Error::Away)));
            site.client(2).answer(ring.clone()).await.unwrap();
            assert!(matches!(site.client(2).answer(ring).await, Err(Error::Away)));
        });
    }
    assert!(networks[0] == networks[1] && networks[1] != networks[2]);
}

#[tokio::test]
async fn a_callee_without_a_line_and_one_who_does_not_answer_are_both_away() {
    let site = Site::start(|_| {});
    let (caller, callee) = (site.client(1), id(2));
    assert!(matches!(caller.call(&callee).await, Err(Error::Away)));
    let mut line = site.line(2).await;
    let (called, ring) = tokio::join!(caller.call(&callee), async {
        let ring = line.ring().await.unwrap();
        skip(5).await;
        ring
    });
    assert!(matches!(called, Err(Error::Away)));
    assert!(matches!(site.client(2).answer(ring).await, Err(Error::Away)));
    site.reaches("circuits", 0).await;
}

#[tokio::test]
async fn either_home_is_enough_if_the_other_is_down_or_hangs() {
    let (working, broken) = (Site::start(|_| {}), Site::start(|_| {}));
    broken.relay.shutdown().await;
    let at_both = |it| client(it, &pass(it), vec![working.address.clone(), broken.address.clone()]);
    for hangs in [false, true] {
        let _deaf = hangs.then(|| raft_core_net::listen(broken.relay.local_addr()).unwrap());
        for rank in [0, 1] {
            let callee =
                (2..=255).find(|it| at_both(*it).homes()[rank] == working.address).unwrap();
            let mut line = working.line(callee).await;
            let (mut from, mut to) = join(&at_both(1), &at_both(callee), &mut line).await;
            carry(&mut from, &mut to, 1).await;
        }
    }
    assert!(matches!(at_both(2).call(&id(1)).await, Err(Error::Away)));
}

#[tokio::test]
async fn a_kept_line_answers_pings_and_returns_after_a_restart() {
    let mut site = Site::start(|_| {});
    let (callee, home) = (site.client(2), site.address.clone());
    let (report, mut events) = tokio::sync::mpsc::channel(100);
    tokio::spawn(async move { callee.keep_line(&home, |it| report.try_send(it).unwrap()).await });
    assert!(matches!(events.recv().await, Some(LineEvent::Up)));
    for _ in 0..6 {
        skip(frame::PING_INTERVAL.as_secs()).await;
        let call = async { site.client(1).call(&id(2)).await };
        let answer = async {
            let Some(LineEvent::Ring(ring)) = events.recv().await else { panic!("no ring") };
            site.client(2).answer(ring).await
        };
        tokio::try_join!(call, answer).unwrap();
    }
    site.relay.shutdown().await;
    assert!(matches!(events.recv().await, Some(LineEvent::Down(Error::Unreachable(_)))));
    site.relay = Relay::bind(RelayConfig::at(site.relay.local_addr()), &key(0)).unwrap();
    site.reaches("lines", 1).await;
}
