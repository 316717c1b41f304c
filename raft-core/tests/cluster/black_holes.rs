//! Members that accept connections and never answer. They must not slow down the others, and no
//! call to them may hang (openraft#1810, tsoracle#443).

use std::time::Duration;

use bytes::Bytes;
use prost::Message as _;
use raft_core::ReadLevel;
use raft_core::membership::{NodeId, Role};
use telegraph_test_support::until;
use tokio::time::timeout;

use super::harness::{Cluster, TIMEOUT, stays, steady, steady_but};
use super::metrics::sample;
use super::proxy::Mode;
use super::unanswered::{swallow_joins, swallow_promises};

/// Leader of the clusters configured with [`steady_but`] for this member, because it forms them.
const LEADER: NodeId = 1;

/// Returns the number of append requests that the leader has abandoned.
fn given_up(cluster: &Cluster) -> f64 {
    sample(cluster, LEADER, "raft_rpc_deadlines_total{rpc=\"append\"}")
}

async fn costs_nothing(mode: Mode) {
    let cluster = Cluster::formed_on_tcp(steady_but(LEADER)).await;
    let leader = cluster.leader().await;
    assert_eq!(leader, LEADER);
    let lost = cluster.follower().await;
    let term = cluster.node(leader).status().term;
    let mut commands = cluster.propose_many(leader, "healthy", 25).await;

    // Writes that waited for the unresponsive member would be answered only after a call to it is
    // abandoned. These writes are answered while none is, however long each of them takes.
    cluster.proxy(lost).set(mode);
    let mut unhindered = 0;
    for round in 0.. {
        assert!(round < 1000, "writes wait for the lost one");
        let before = given_up(&cluster);
        commands.extend(cluster.propose_many(leader, &format!("holed-{round}"), 25).await);
        unhindered += u32::from(given_up(&cluster) == before);
        if unhindered == 40 {
            break;
        }
    }
    // Entries that the member does not accept are kept on disk, not in its queue.
    for number in 0..48_u8 {
        cluster.node(leader).propose(Bytes::from(vec![number; 1 << 20]), TIMEOUT).await.unwrap();
        let under_way = format!("raft_appends_under_way{{peer=\"{lost}\"}}");
        assert!(sample(&cluster, leader, &under_way) <= 128.0);
        assert!(sample(&cluster, leader, "raft_wal_cache_bytes") < 40e6);
    }
    let status = cluster.node(leader).status();
    assert_eq!((status.role, status.term), (Role::Leader, term), "{mode:?} unseated nobody");
    cluster.node(leader).wait_for_read(ReadLevel::Linearizable, TIMEOUT).await.unwrap();

    cluster.proxy(lost).set(Mode::Pass);
    cluster.agree_on(&commands).await;
    // Its return causes no election either.
    assert_eq!(cluster.node(leader).status().term, term);
}

/// openraft#1810, tsoracle#443, tsoracle#613: a single hanging call blocked everything.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_that_never_answers_costs_the_others_nothing() {
    costs_nothing(Mode::Hole).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_that_stops_reading_in_the_middle_costs_the_others_nothing() {
    costs_nothing(Mode::Clog).await;
}

/// The parts of a descriptor set that contain the names of the RPCs.
mod described {
    #[derive(Clone, PartialEq, prost::Message)]
    pub(super) struct Set {
        #[prost(message, repeated, tag = "1")]
        pub(super) files: Vec<File>,
    }

    #[derive(Clone, PartialEq, prost::Message)]
    pub(super) struct File {
        #[prost(message, repeated, tag = "6")]
        pub(super) services: Vec<Service>,
    }

    #[derive(Clone, PartialEq, prost::Message)]
    pub(super) struct Service {
        #[prost(string, tag = "1")]
        pub(super) name: String,
        #[prost(message, repeated, tag = "2")]
        pub(super) calls: Vec<Call>,
    }

    #[derive(Clone, PartialEq, prost::Message)]
    pub(super) struct Call {
        #[prost(string, tag = "1")]
        pub(super) name: String,
    }
}

/// Returns the names of all RPCs between members.
fn calls() -> Vec<String> {
    let set = described::Set::decode(telegraph_proto::DESCRIPTORS).unwrap();
    let services = set.files.into_iter().flat_map(|file| file.services);
    let raft = services.filter(|service| service.name == "RaftService");
    raft.flat_map(|service| service.calls).map(|call| call.name).collect()
}

/// Makes a member call another one that never answers, and checks that it abandons the call.
async fn give_up(call: &str) {
    match call {
        "Hello" => {
            let cluster = Cluster::prepare_on_tcp(3, |_| {}).await;
            cluster.start_all().await;
            cluster.proxy(3).set(Mode::Hole);
            let forming = cluster.bootstrapping(1);
            cluster.asked(1, 3).await;
            cluster.proxy(3).set(Mode::Pass);
            timeout(TIMEOUT, forming).await.unwrap().unwrap().unwrap();
        }
        "Vote" | "PreVote" => elect_beside_a_hole().await,
        "Append" => {
            let cluster = Cluster::formed_on_tcp(steady_but(LEADER)).await;
            cluster.proxy(cluster.follower().await).set(Mode::Hole);
            // Abandoned heartbeats alone are not counted.
            cluster.propose(LEADER, "to be swallowed").await;
            until("appends to be given up", async || given_up(&cluster) >= 2.0).await;
        }
        "SnapshotOffset" | "InstallSnapshot" => swallow_a_snapshot().await,
        "TransferLeader" => {
            let (lost, other) = (3, 2);
            let cluster = Cluster::formed_on_tcp(steady_but(LEADER)).await;
            let commands = cluster.propose_many(LEADER, "before", 5).await;
            cluster.agree_on(&commands).await;
            cluster.proxy(lost).set(Mode::Hole);
            // Leadership goes to another member after the unresponsive one has not accepted it.
            // This may happen after the call returns.
            let _ = cluster.node(LEADER).transfer_leadership(Some(lost)).await;
            until("another one to lead", async || {
                cluster.node(other).status().role == Role::Leader
            })
            .await;
            cluster.insist(LEADER, "on").await;
        }
        "ProposeStream" | "ReadIndex" => {
            let cluster = Cluster::formed_on_tcp(steady).await;
            let leader = cluster.leader().await;
            let asker = cluster.node(cluster.follower().await);
            cluster.propose(asker.status().node_id, "connected").await;
            cluster.proxy(leader).set(Mode::Hole);
            let short = Duration::from_millis(300);
            if call == "ReadIndex" {
                timeout(TIMEOUT, asker.wait_for_read(ReadLevel::Linearizable, short))
                    .await
                    .unwrap()
                    .unwrap_err();
            } else {
                let lost = asker.propose("lost", short);
                timeout(TIMEOUT, lost).await.unwrap().unwrap_err();
            }
        }
        // Members answer this call, but never make it.
        "Propose" => {}
        "Promise" => swallow_promises().await,
        "Join" => swallow_joins().await,
        other => panic!("nobody knows what {other} does when it is not answered"),
    }
}

async fn elect_beside_a_hole() {
    // A majority remains, so both rounds of the election run in spite of the unresponsive member.
    let lost = 5;
    let cluster = Cluster::prepare_on_tcp(lost, move |config| {
        // The member cannot be reached, but it could still call others and become leader.
        if config.node_id == lost {
            steady(config);
        }
    })
    .await;
    cluster.start_all().await;
    cluster.node(1).bootstrap().await.unwrap();
    let leader = cluster.leader().await;
    assert_ne!(leader, lost);
    cluster.proxy(lost).set(Mode::Hole);
    cluster.halt(leader).await;
    let others: Vec<NodeId> = cluster.running().into_iter().filter(|id| *id != lost).collect();
    until("another leader", async || {
        others.iter().any(|id| cluster.node(*id).status().role == Role::Leader)
    })
    .await;
}

async fn swallow_a_snapshot() {
    let cluster = Cluster::formed_on_tcp(|config| {
        steady(config);
        config.keep_entries = 1;
        config.segment_bytes = 64 << 10;
        config.snapshot_stall_timeout = Duration::from_secs(1);
    })
    .await;
    let away = cluster.follower().await;
    cluster.halt(away).await;
    let leader = cluster.leader().await;
    for number in 0..60_u8 {
        let large = Bytes::from(vec![number; 1 << 20]);
        cluster.node(leader).propose(large, TIMEOUT).await.unwrap();
    }
    cluster.node(leader).take_snapshot().await.unwrap();
    let purged = || sample(&cluster, leader, "raft_purged_index") > 50.0;
    until("the log to be let go of", async || purged()).await;
    // Slows the transfer down, so that the test can observe and interrupt it.
    cluster.proxy(away).set(Mode::Slow);
    cluster.start(away).await;
    let received = || sample(&cluster, away, "raft_snapshot_received_bytes_total");
    until("a part of the snapshot", async || received() > 1e6).await;
    cluster.proxy(away).set(Mode::Hole);
    // Counts both the transfer itself and the query for its offset.
    let late = "raft_rpc_deadlines_total{rpc=\"snapshot\"}";
    until("it to be given up", async || sample(&cluster, leader, late) >= 1.0).await;
    cluster.proxy(away).set(Mode::Pass);
    until("the whole", async || {
        sample(&cluster, away, "raft_snapshot_install_seconds_count") >= 1.0
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_call_between_members_is_given_up_when_it_is_not_answered() {
    let calls = calls();
    assert!(calls.len() >= 11, "{calls:?}");
    let mut swallowed = false;
    for call in &calls {
        // One scenario covers both RPCs of a snapshot transfer.
        let snapshot = call.ends_with("Snapshot") || call.starts_with("Snapshot");
        if !snapshot || !std::mem::replace(&mut swallowed, true) {
            give_up(call).await;
        }
    }
}

/// d-engine#423, etcd#9241, etcd#9333: an isolated member unseated the leader when it returned.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_that_was_cut_off_rejoins_without_unseating_the_leader() {
    // etcd#9333, d-engine#423: the member returned with a term inflated by its own elections.
    let cut_off = 3;
    let cluster = Cluster::formed_on_tcp(steady_but(cut_off)).await;
    let leader = cluster.leader().await;
    let term = cluster.node(leader).status().term;
    let stood = sample(&cluster, cut_off, "raft_candidacies_total");
    for mode in [Mode::Cut, Mode::Hole] {
        cluster.proxy(cut_off).set(mode);
        until("the loss of the leader", async || cluster.node(cut_off).status().leader.is_none())
            .await;
        // Covers many election timeouts.
        stays("without a leader in its old term", Duration::from_secs(4), || {
            let status = cluster.node(cut_off).status();
            (status.leader, status.term) == (None, term)
        })
        .await;
        cluster.proxy(cut_off).set(Mode::Pass);
        until("its return", async || cluster.node(cut_off).status().leader == Some(leader)).await;
    }
    for id in 1..=3 {
        assert_eq!(cluster.node(id).status().term, term, "node {id}");
    }
    assert_eq!(cluster.node(leader).status().role, Role::Leader);
    assert_eq!(sample(&cluster, cut_off, "raft_candidacies_total"), stood);
}
