//! Tests of the sweep and the responder with real sockets on the loopback network.

use std::net::{Ipv4Addr, SocketAddr};
use std::time::{Duration, Instant};

use raft_core_net::discovery::{
    AddressRange, Candidate, Discovery, DiscoveryError, DiscoveryReply, Responder, Source, Sweep,
};
use telegraph_test_support::spin_until;
use tokio::net::UdpSocket;
use tokio::time::timeout;

/// Timeout of every wait, long enough for a busy machine.
const TIMEOUT: Duration = Duration::from_secs(300);
const BARE_REQUEST: &[u8] = br#"{"action":"discover"}"#;

fn answer(port: u16) -> DiscoveryReply {
    DiscoveryReply::new(port, "c0ffee").unwrap()
}

/// Starts responders on two neighbouring loopback addresses, on one port that was free on both.
async fn two_responders() -> (Responder, Responder, u16) {
    for _ in 0..100 {
        let first = Responder::bind("127.0.0.3:0".parse().unwrap(), answer(8003)).await.unwrap();
        let port = first.local_addr().port();
        let second = SocketAddr::from((Ipv4Addr::new(127, 0, 0, 4), port));
        if let Ok(second) = Responder::bind(second, answer(8004)).await {
            return (first, second, port);
        }
    }
    panic!("no port is free on both addresses");
}

fn sweep(range: &str, port: u16) -> Discovery {
    let range: AddressRange = range.parse().unwrap();
    let budget = Duration::from_secs(1);
    let sweep = Sweep { range, port, service_port: 8000, budget };
    Discovery { sweep: Some(sweep), ..Discovery::default() }
}

/// Repeats a search until it finds `count` candidates: on a busy machine, some replies arrive after
/// the budget.
async fn found(discovery: &Discovery, count: usize) -> Vec<Candidate> {
    let searching = async {
        loop {
            let found = discovery.find().await;
            if found.len() >= count {
                return found;
            }
        }
    };
    timeout(TIMEOUT, searching).await.unwrap_or_else(|_| panic!("{count} never answer"))
}

async fn searcher(to: SocketAddr) -> UdpSocket {
    let socket = UdpSocket::bind("127.0.0.1:0").await.unwrap();
    socket.connect(to).await.unwrap();
    socket
}

/// Waits until the responder has handled `datagrams` datagrams.
async fn until_handled(responder: &Responder, datagrams: u64) {
    spin_until(|| {
        let stats = responder.stats();
        stats.answered + stats.ignored + stats.limited >= datagrams
    })
    .await;
}

#[tokio::test]
async fn a_sweep_finds_the_members_in_the_range_and_what_they_say_of_themselves() {
    let (first, second, port) = two_responders().await;
    let mut found = found(&sweep("127.0.0.0/28", port), 2).await;
    found.sort_by(|a, b| a.address.cmp(&b.address));
    let expected = ["127.0.0.3:8003", "127.0.0.4:8004"].map(|address| Candidate {
        address: address.to_owned(),
        source: Source::Sweep,
        cluster_hint: Some("c0ffee".to_owned()),
    });
    assert_eq!(found, expected);
    first.shutdown().await;
    let left = self::found(&sweep("127.0.0.1-127.0.0.14", port), 1).await;
    assert_eq!(left, expected[1..]);
    second.shutdown().await;
}

#[tokio::test]
async fn a_sweep_ends_early_when_all_have_answered_and_in_time_when_none_has() {
    let (first, second, port) = two_responders().await;
    let start = Instant::now();
    let mut discovery = sweep("127.0.0.3", port);
    let budget = Duration::from_secs(10);
    discovery.sweep.as_mut().unwrap().budget = budget;
    assert_eq!(discovery.find().await.len(), 1);
    assert!(start.elapsed() < budget, "{:?}", start.elapsed());
    first.shutdown().await;
    second.shutdown().await;

    let mut nobody = sweep("127.0.0.0/22", port);
    nobody.sweep.as_mut().unwrap().budget = Duration::from_millis(300);
    assert_eq!(timeout(TIMEOUT, nobody.find()).await.unwrap(), []);
}

#[tokio::test]
async fn the_range_is_swept_last_and_only_on_demand() {
    let (first, second, port) = two_responders().await;
    let mut discovery = sweep("127.0.0.3-127.0.0.4", port);
    // The sweep ends early once both have answered, so a long budget costs nothing.
    discovery.sweep.as_mut().unwrap().budget = Duration::from_secs(10);
    discovery.static_list = vec!["127.0.0.3:8003".to_owned()];
    assert_eq!(discovery.find().await.len(), 1);
    assert_eq!(first.stats().answered, 0, "swept although the list had an address");

    let mut stages = discovery.stages();
    assert_eq!(stages.next().await.unwrap()[0].source, Source::Static);
    let swept = stages.next().await.unwrap();
    assert_eq!(swept.len(), 1, "an address of the list was handed out again: {swept:?}");
    assert_eq!(swept[0].address, "127.0.0.4:8004");
    assert_eq!(stages.next().await, None);
    second.shutdown().await;
}

/// Answers each request from 127.0.0.9 with these datagrams, and returns the addresses that a sweep
/// takes from them. The datagrams may arrive in any order.
async fn found_at_an_impostor(replies: &'static [&'static [u8]]) -> Vec<String> {
    let impostor = UdpSocket::bind("127.0.0.9:0").await.unwrap();
    let port = impostor.local_addr().unwrap().port();
    let elsewhere = UdpSocket::bind("127.0.0.9:0").await.unwrap();
    let playing = tokio::spawn(async move {
        let mut buffer = [0_u8; 2048];
        while let Ok((_, from)) = impostor.recv_from(&mut buffer).await {
            elsewhere.send_to(br#"{"status":"active","port":6666}"#, from).await.unwrap();
            for reply in replies {
                impostor.send_to(reply, from).await.unwrap();
            }
        }
    });
    let found = found(&sweep("127.0.0.8-127.0.0.10", port), 1).await;
    playing.abort();
    assert!(found.iter().all(|candidate| candidate.cluster_hint.is_none()), "{found:?}");
    found.into_iter().map(|candidate| candidate.address).collect()
}

#[tokio::test]
async fn a_bare_reply_names_the_configured_service_port_and_liars_are_passed_over() {
    let replies: &[&[u8]] =
        &[b"\xff\xfe garbage", br#"{"status":"active","port":0}"#, br#"{"status":"active"}"#];
    assert_eq!(found_at_an_impostor(replies).await, ["127.0.0.9:8000"]);
}

#[tokio::test]
async fn an_address_counts_once_however_much_it_says() {
    let replies: &[&[u8]] =
        &[br#"{"status":"active","port":7777}"#, br#"{"status":"active","port":7778}"#];
    assert_eq!(found_at_an_impostor(replies).await.len(), 1);
}

#[tokio::test]
async fn no_reply_is_longer_than_its_request_whatever_the_length() {
    let loopback = "127.0.0.1:0".parse().unwrap();
    let mut buffer = [0_u8; 2048];
    for block in 0..60 {
        // A responder sends a burst of eight replies to one source. Each block of 25 lengths
        // therefore uses a new responder and a separate source address for each length.
        let responder = Responder::bind(loopback, answer(65_535)).await.unwrap();
        for offset in 1..=25_u8 {
            let length = block * 25 + usize::from(offset);
            let local = SocketAddr::from((Ipv4Addr::new(127, 0, 1, offset), 0));
            let socket = UdpSocket::bind(local).await.unwrap();
            socket.connect(responder.local_addr()).await.unwrap();
            let mut request = BARE_REQUEST.to_vec();
            request.resize(length, b' ');
            socket.send(&request).await.unwrap();
            if length < BARE_REQUEST.len() {
                continue;
            }
            let received = timeout(TIMEOUT, socket.recv(&mut buffer)).await;
            let reply = received.unwrap_or_else(|_| panic!("no reply to {length} bytes")).unwrap();
            assert!(reply <= length, "{reply} bytes in return for {length}");
        }
        until_handled(&responder, 25).await;
        let stats = responder.stats();
        assert_eq!(stats.ignored, if block == 0 { 20 } else { 0 }, "{stats:?}");
        responder.shutdown().await;
    }
}

#[tokio::test]
async fn the_request_of_the_original_design_gets_its_reply_to_the_letter() {
    let responder = Responder::bind("127.0.0.1:0".parse().unwrap(), answer(8000)).await.unwrap();
    let socket = searcher(responder.local_addr()).await;
    socket.send(BARE_REQUEST).await.unwrap();
    let mut buffer = [0_u8; 2048];
    let length = timeout(TIMEOUT, socket.recv(&mut buffer)).await.unwrap().unwrap();
    assert_eq!(&buffer[..length], br#"{"status":"active"}"#);
}

#[tokio::test]
async fn a_new_announcement_is_the_answer_from_then_on() {
    let responder = Responder::bind("127.0.0.1:0".parse().unwrap(), answer(8000)).await.unwrap();
    let socket = searcher(responder.local_addr()).await;
    let mut request = BARE_REQUEST.to_vec();
    // Room for the port in the answer.
    request.resize(128, b' ');
    for port in [8000, 9000] {
        responder.announce(answer(port));
        socket.send(&request).await.unwrap();
        let mut buffer = [0_u8; 2048];
        let length = timeout(TIMEOUT, socket.recv(&mut buffer)).await.unwrap().unwrap();
        let reply = String::from_utf8_lossy(&buffer[..length]).into_owned();
        assert!(reply.contains(&format!("\"port\":{port}")), "{reply}");
    }
}

#[tokio::test]
async fn garbage_gets_no_answer_and_does_no_harm() {
    let responder = Responder::bind("127.0.0.1:0".parse().unwrap(), answer(8000)).await.unwrap();
    let socket = searcher(responder.local_addr()).await;
    let mut long = BARE_REQUEST.to_vec();
    long.resize(9_000, b' ');
    let nested = vec![b'['; 1400];
    let garbage: [&[u8]; 7] = [
        b"",
        b"\0",
        &[0xff; 512],
        &nested,
        br#"{"action":"shutdown","pad":"                                    "}"#,
        br#"{"status":"active"}"#,
        &long,
    ];
    for bytes in garbage {
        socket.send(bytes).await.unwrap();
    }
    until_handled(&responder, 7).await;
    assert_eq!((responder.stats().answered, responder.stats().ignored), (0, 7));
    socket.send(BARE_REQUEST).await.unwrap();
    let mut buffer = [0_u8; 2048];
    let length = timeout(TIMEOUT, socket.recv(&mut buffer)).await.unwrap().unwrap();
    assert!(buffer[..length].starts_with(b"{\"status\""), "the first answer is to the last one");
}

#[tokio::test]
async fn one_source_cannot_have_more_than_its_rate() {
    let responder = Responder::bind("127.0.0.1:0".parse().unwrap(), answer(8000)).await.unwrap();
    let socket = searcher(responder.local_addr()).await;
    let start = Instant::now();
    // Sends faster than tokens are refilled, in chunks that fit into the socket's buffer.
    for sent in 1..=200 {
        socket.send(BARE_REQUEST).await.unwrap();
        if sent % 50 == 0 {
            until_handled(&responder, sent).await;
        }
    }
    let earned = start.elapsed().as_millis() / 125 + 1;
    let stats = responder.stats();
    assert!(u128::from(stats.answered) <= 8 + earned, "{stats:?} in {:?}", start.elapsed());
    assert!(stats.answered >= 8 && stats.limited > 0, "{stats:?}");
}

#[tokio::test]
async fn shutting_down_gives_the_port_back_and_so_does_dropping() {
    let first = Responder::bind("127.0.0.1:0".parse().unwrap(), answer(8000)).await.unwrap();
    let address = first.local_addr();
    assert!(Responder::bind(address, answer(8000)).await.is_err());
    first.shutdown().await;
    let second = Responder::bind(address, answer(8000)).await.unwrap();
    drop(second);
    let start = Instant::now();
    while Responder::bind(address, answer(8000)).await.is_err() {
        assert!(start.elapsed() < TIMEOUT, "the port is still taken");
        tokio::task::yield_now().await;
    }
}

#[test]
fn a_sweep_outside_its_bounds_is_refused() {
    let whole = |change: fn(&mut Sweep)| {
        let mut sweep = Sweep::new("10.0.0.0/24".parse().unwrap(), 8000);
        change(&mut sweep);
        Discovery { sweep: Some(sweep), ..Discovery::default() }.validate()
    };
    whole(|_| ()).unwrap();
    for outcome in [
        whole(|sweep| sweep.port = 0),
        whole(|sweep| sweep.service_port = 0),
        whole(|sweep| sweep.budget = Duration::ZERO),
        whole(|sweep| sweep.budget = Duration::from_secs(11)),
    ] {
        assert!(matches!(outcome, Err(DiscoveryError::Setting { .. })), "{outcome:?}");
    }
}
