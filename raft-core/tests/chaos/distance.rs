//! Members that are far apart, with TLS and the timing of a real node.

use std::time::Duration;

use futures_util::future::join_all;
use raft_core::internal::testing::simulate_on_this_thread;
use raft_core::membership::discovery::Discovery;
use raft_core::membership::{Assembly, NodeId};
use raft_core::testing::{Cluster, Crash, LogKind};
use raft_core::{Config, ReadLevel};
use tokio::time::{Instant, sleep};

use super::ledger::Ledgers;
use super::partitions::propose;
use crate::cluster::certificates::{Authority, NAME};
use crate::cluster::harness::make_leader;

/// Prepares three members with the defaults of [`Config`], changed by `adjust`.
pub(super) fn prepared(adjust: impl Fn(&mut Config) + Send + Sync + 'static) -> Cluster {
    simulate_on_this_thread();
    let (ledgers, tls) = (Ledgers::default(), Authority::new().sign(NAME));
    let plan = Cluster::of(3).log(LogKind::Simulated).configure(move |_, config| {
        let Config { node_id, data_dir, listen, members, .. } = config.clone();
        *config = Config { node_id, data_dir, listen, members, ..Config::default() };
        config.tls = Some(tls.clone());
        (config.segment_bytes, config.low_disk_bytes) = (1 << 16, 1 << 18);
        config.snapshot_share_percent = 100;
        adjust(config);
    });
    plan.timeout(Duration::from_secs(120)).prepare(move |id, _| ledgers.open(id))
}

/// Starts all members. The `far` ones have this round trip to all others, give or take a fifth.
async fn start(cluster: &Cluster, far: &[NodeId], round_trip: Duration) {
    for id in far {
        cluster
            .network()
            .set_distance(&format!("node-{id}"), round_trip * 2 / 5..=round_trip * 3 / 5);
    }
    cluster.start_all().await;
    for node in cluster.up().into_iter().map(|id| cluster.node(id)) {
        tokio::spawn(async move { node.bootstrap().await });
    }
}

/// Checks that the leader stays while the cluster is idle, and while all members write and read.
async fn keeps_its_leader(cluster: &Cluster, round_trip: Duration) {
    let term = cluster.agree().await.term;
    sleep(round_trip * 15).await;
    join_all(cluster.up().into_iter().map(|id| async move {
        for _ in 0..3 {
            cluster.node(id).propose("load", round_trip * 10).await.unwrap();
            cluster.node(id).wait_for_read(ReadLevel::Linearizable, round_trip * 10).await.unwrap();
        }
    }))
    .await;
    assert_eq!(cluster.agree().await.term, term);
}

async fn fails_over(cluster: &Cluster, round_trip: Duration) {
    cluster.power_off(cluster.leader().await, Crash::PowerNothing).await;
    let began = Instant::now();
    propose(cluster, cluster.leader().await, "after").await;
    // Leaves room for a long row of split votes.
    assert!(began.elapsed() < round_trip * 100, "{:?}", began.elapsed());
}

fn find_others(config: &mut Config) {
    config.assembly = Some(Assembly {
        name: format!("node-{}", config.node_id),
        address: config.this_member().unwrap().address.clone(),
        discovery: Discovery::fixed(config.members.drain(..).map(|member| member.address)),
        bootstrap_expect: 3,
        ..Assembly::default()
    });
    config.node_id = 0;
}

#[tokio::test(start_paused = true)]
async fn the_defaults_serve_at_150_ms_with_one_far_member_or_all() {
    let round_trip = Duration::from_millis(150);
    for far in [&[3][..], &[1, 2, 3]] {
        let cluster = prepared(|_| {});
        start(&cluster, far, round_trip).await;
        keeps_its_leader(&cluster, round_trip).await;
        // The far member must have led once, and followed once.
        let leader = cluster.leader().await;
        let next = if leader == 3 { 1 } else { 3 };
        make_leader(&cluster, next).await;
        keeps_its_leader(&cluster, round_trip).await;
        fails_over(&cluster, round_trip).await;
    }
}

#[tokio::test(start_paused = true)]
async fn one_setting_serves_longer_round_trips() {
    for (millis, is_listed) in [(300, true), (600, false)] {
        let round_trip = Duration::from_millis(millis);
        let cluster = prepared(move |config| {
            if !is_listed {
                find_others(config);
            }
            config.fit_round_trip(round_trip);
        });
        start(&cluster, &[1, 2, 3], round_trip).await;
        assert_eq!(cluster.node(1).internal().max_round_trip(), round_trip);
        keeps_its_leader(&cluster, round_trip).await;
        fails_over(&cluster, round_trip).await;
    }
}

#[tokio::test(start_paused = true)]
async fn members_that_are_too_far_apart_name_the_value_to_use() {
    let listed: fn(&mut Config) = |_| {};
    for (millis, adjust) in [(300, listed), (800, listed), (800, find_others)] {
        let (cluster, round_trip) = (prepared(adjust), Duration::from_millis(millis));
        start(&cluster, &[1, 2, 3], round_trip).await;
        let node = cluster.node(1);
        cluster.wait("advice", || node.advised_round_trip().is_some()).await;
        let advised = node.advised_round_trip().unwrap();
        assert!(advised.abs_diff(round_trip) <= round_trip / 3, "{advised:?} for {millis} ms");
    }
}

#[test]
fn advice_that_is_followed_is_valid_and_ends() {
    for millis in 0..3000 {
        let mut config = Config { node_id: 1, data_dir: "data".into(), ..Config::default() };
        config.members = vec![raft_core::membership::Member::new(1, "a:1")];
        config.allow_plaintext = true;
        let measured = Duration::from_millis(millis);
        let advised = config.advised_round_trip(measured);
        assert_eq!(advised.is_some(), millis > 165);
        config.fit_round_trip(advised.unwrap_or_default());
        assert_eq!(config.max_round_trip(), advised.unwrap_or(Duration::from_millis(150)));
        assert_eq!((config.validate(), config.advised_round_trip(measured)), (Ok(()), None));
        config.fit_round_trip(Duration::MAX);
        assert!(config.validate().is_err());
    }
}

#[tokio::test(start_paused = true)]
async fn each_of_many_independent_writers_waits_for_one_round_trip() {
    let (cluster, round_trip) = (prepared(|_| {}), Duration::from_millis(100));
    start(&cluster, &[1, 2, 3], round_trip).await;
    cluster.agree().await;
    let leader = &cluster.node(cluster.leader().await);
    // A new leader first opens its streams.
    keeps_its_leader(&cluster, round_trip).await;
    let writers = (0..100).map(|writer| async move {
        sleep(round_trip * writer / 50).await;
        let began = Instant::now();
        leader.propose("load", round_trip * 10).await.unwrap();
        began.elapsed()
    });
    let times = join_all(writers).await;
    assert!(times.iter().all(|time| *time < round_trip * 7 / 5), "{times:?}");
}

#[tokio::test(start_paused = true)]
async fn short_election_timeouts_get_three_heartbeats() {
    simulate_on_this_thread();
    let millis = Duration::from_millis;
    let default = Config::default().heartbeat_interval;
    for (heartbeat, min, max) in
        [(default, 120, 150), (millis(500), 1000, 1002), (millis(5), 10, 11)]
    {
        let plan = Cluster::of(3).log(LogKind::Simulated).configure(move |_, config| {
            config.heartbeat_interval = heartbeat;
            config.election_timeout_min = millis(min);
            config.election_timeout_max = millis(max);
            config.quorum_loss_probe_interval = millis(2 * max);
        });
        let ledgers = Ledgers::default();
        let cluster = plan.start(move |id, _| ledgers.open(id)).await;
        let leader = cluster.leader().await;
        cluster.node(leader).propose("first", cluster.timeout()).await.unwrap();

        for _ in 0..50 {
            sleep(millis(max / 11)).await;
            let silence = cluster.node(leader).internal().silence(leader % 3 + 1).unwrap();
            assert!(silence <= millis(max / 3 + 2), "{silence:?} with a timeout of {max} ms");
        }
    }
}
