//! Each main capability of a node once, on real sockets and disks. `nodes.rs` has the other cases.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on says so by panicking")]

#[allow(dead_code, reason = "the whole suite uses the rest")]
#[path = "cluster/certificates.rs"]
mod certificates;
#[allow(dead_code, reason = "the whole suite uses the rest")]
#[path = "cluster/fleet.rs"]
mod fleet;
#[allow(dead_code, reason = "the whole suite uses the rest")]
#[path = "cluster/harness.rs"]
mod harness;
#[allow(dead_code, reason = "the whole suite uses the rest")]
#[path = "cluster/journal.rs"]
mod journal;
#[allow(dead_code, reason = "the whole suite uses the rest")]
#[path = "cluster/proxy.rs"]
mod proxy;

use bytes::Bytes;
use raft_core::{Applied, Event, ReadLevel};
use telegraph_proto::raft::HelloRequest;
use telegraph_proto::raft::raft_service_client::RaftServiceClient;
use telegraph_test_support::until;
use tonic::Code;

use crate::certificates::{Authority, NAME};
use crate::fleet::Fleet;
use crate::harness::{
    Cluster, TIMEOUT, at_leader, eager_and_steady, ids, purged, quick_and_steady, snapshot_files,
    steady, voters_are,
};
use crate::proxy::Mode;

/// openraft#1716, hashicorp/raft#128: clients that reached a follower had to find the leader
/// themselves.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn three_nodes_elect_a_leader_and_serve_writes_and_reads_everywhere() {
    let cluster = Cluster::formed(steady).await;
    let mut last = None;
    for id in 1..=3 {
        let applied = cluster.propose(id, &format!("from {id}")).await;
        assert_eq!(applied.reply, Bytes::from(id.to_string()));
        assert!(last < Some(applied.position));
        last = Some(applied.position);
        for reader in 1..=3 {
            let at =
                cluster.node(reader).wait_for_read(ReadLevel::Linearizable, TIMEOUT).await.unwrap();
            assert!(at.index >= applied.position.index);
            assert!(cluster.kept(reader).contains(&format!("from {id}")));
            assert!(cluster.node(reader).applied().index >= applied.position.index);
        }
    }
    let status = cluster.node(1).status();
    assert_eq!(status.voters, cluster.members);
    assert_eq!(status.cluster_id, raft_core::membership::cluster_id(&cluster.members));
    assert_eq!(status.rebuilds, 0);
    assert!(cluster.node(1).metrics().contains("raft_proposals_total{outcome=\"applied\"} 1"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn acknowledged_writes_survive_a_halted_leader() {
    let cluster = Cluster::formed(|_| {}).await;
    let leader = cluster.leader().await;
    let mut commands = cluster.propose_many(leader, "before", 50).await;
    cluster.halt(leader).await;
    let survivor = cluster.running()[0];
    // Commands sent to the dead leader may be lost, which is reported to the caller as an unknown
    // outcome.
    commands.push(cluster.insist(survivor, "meanwhile").await);
    commands.extend(cluster.propose_many(survivor, "after", 50).await);
    let next = cluster.leader().await;
    assert_ne!(next, leader);
    cluster.agree_on(&commands).await;
    cluster.start(leader).await;
    commands.extend(cluster.propose_many(leader, "back", 5).await);
    cluster.agree_on(&commands).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_whole_cluster_that_was_halted_comes_back_with_everything_acknowledged() {
    let cluster = Cluster::formed(|_| {}).await;
    let leader = cluster.leader().await;
    let term = cluster.node(leader).status().term;
    let mut commands = cluster.propose_many(leader, "before", 100).await;
    cluster.halt_each(1..=3).await;
    cluster.start_all().await;
    let leader = cluster.leader().await;
    assert!(cluster.node(leader).status().term > term);
    commands.extend(cluster.propose_many(leader, "after", 10).await);
    cluster.agree_on(&commands).await;
    assert!((1..=3).all(|id| cluster.node(id).status().rebuilds == 0));
}

/// openraft#1851: after a missed heartbeat, reads failed although their deadline had not passed.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_read_outlives_missed_rounds_and_a_lost_leader() {
    let cluster = Cluster::formed_on_tcp(|_| {}).await;
    for id in 1..=3 {
        cluster.proxy(id).set(Mode::Cut);
    }
    let reads: Vec<_> = (1..=3)
        .map(|id| {
            let node = cluster.node(id).clone();
            tokio::spawn(async move { node.wait_for_read(ReadLevel::Linearizable, TIMEOUT).await })
        })
        .collect();
    // The first missed heartbeat is long past: no member knows a leader, except possibly itself.
    until("silence", async || {
        (1..=3).all(|id| cluster.node(id).status().leader.is_none_or(|leader| leader == id))
    })
    .await;
    assert!(reads.iter().all(|read| !read.is_finished()), "nothing can be confirmed now");
    for id in 1..=3 {
        cluster.proxy(id).set(Mode::Pass);
    }
    for read in reads {
        read.await.unwrap().unwrap();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_key_names_one_command_whoever_proposes_it_and_wherever() {
    let cluster = Cluster::formed(|_| {}).await;
    let proposals = (0..30).map(|number: u64| {
        let node = cluster.node(1 + number % 3);
        async move { node.propose_once([9; 16], "one of thirty", TIMEOUT).await }
    });
    let replies = futures_util::future::join_all(proposals).await;
    let replies: Vec<Applied> = replies.into_iter().map(Result::unwrap).collect();
    // The count is 0 if even the first reply was late and the command was sent again.
    assert!(replies.iter().filter(|applied| !applied.replayed).count() <= 1);
    assert!(replies.iter().all(|applied| applied.position == replies[0].position));
    assert!(replies.iter().all(|applied| applied.reply == replies[0].reply));
    cluster.agree_on(&["one of thirty".into()]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_behind_the_log_catches_up_through_a_snapshot() {
    let cluster = Cluster::formed(|config| {
        eager_and_steady(config);
        // The leader may hold on to its first snapshot for the member that is down.
        config.snapshot_after_entries = 70;
    })
    .await;
    let away = cluster.follower().await;
    cluster.halt(away).await;
    let leader = cluster.leader().await;
    let mut commands = cluster.propose_rounds(leader, 6).await;
    until("the leader to let go of what the node lacks", async || purged(&cluster, leader) > 50)
        .await;
    cluster.start(away).await;
    commands.extend(cluster.propose_many(away, "after", 5).await);
    cluster.agree_on(&commands).await;
    assert!(cluster.kept(away).with(|held| held.restores) >= 1);
    assert!(cluster.node(away).status().snapshot.is_some());
    // The node may be writing a snapshot of its own.
    let files = || snapshot_files(&cluster, away, "snap").len();
    until("older snapshots to go", async || files() == 1).await;

    // State received by snapshot survives a restart.
    cluster.halt(away).await;
    cluster.start(away).await;
    assert_eq!(cluster.node(away).status().rebuilds, 0);
    cluster.agree_on(&commands).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_learner_is_added_catches_up_and_is_promoted() {
    let mut cluster = Cluster::formed(quick_and_steady).await;
    let leader = cluster.leader().await;
    let mut events = cluster.node(leader).events();
    let mut commands = cluster.propose_many(leader, "before", 50).await;
    let newcomer = cluster.newcomer(4).await;
    at_leader!(cluster, node => node.add_learner(newcomer.clone(), TIMEOUT)).unwrap();
    commands.extend(cluster.propose_many(leader, "learning", 50).await);
    cluster.agree_on(&commands).await;
    let members = cluster.node(4).members();
    assert_eq!((ids(&members.voters), ids(&members.learners)), (vec![1, 2, 3], vec![4]));
    at_leader!(cluster, node => node.promote(4, TIMEOUT)).unwrap();
    voters_are(&cluster, &[1, 2, 3, 4]).await;
    commands.extend(cluster.propose_many(4, "after", 5).await);
    cluster.agree_on(&commands).await;
    let mut told = Vec::new();
    while let Ok(event) = events.try_recv() {
        if let Event::MembersChanged { voters, learners } = event {
            told.push((voters.len(), learners.len()));
        }
    }
    assert!(told.contains(&(3, 1)) && told.contains(&(4, 0)), "{told:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn members_talk_over_mutual_tls() {
    let authority = Authority::new();
    let cluster = Cluster::formed_on_tcp(move |config| {
        steady(config);
        config.allow_plaintext = false;
        config.tls = Some(authority.sign(NAME));
    })
    .await;
    let commands = cluster.propose_many(cluster.follower().await, "secret", 20).await;
    cluster.agree_on(&commands).await;

    // Calls of the application use the same connections.
    let node = cluster.node(1);
    assert!(node.channel(1).is_none() && node.channel(9).is_none());
    let mut client = RaftServiceClient::new(node.channel(2).unwrap());
    let refused = client.hello(HelloRequest::default()).await.unwrap_err();
    assert_eq!(refused.code(), Code::FailedPrecondition);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_whose_volume_was_wiped_takes_its_former_place_under_another_number() {
    let fleet = Fleet::formed(3, 3).await;
    let before = fleet.replicate(0, "before").await;
    let (victim, cluster) = (fleet.follower().await, fleet.cluster_ids());
    let old = fleet.status(victim).node_id;
    fleet.halt(victim).await;
    fleet.wipe(victim);
    fleet.start(victim).await;
    let new = fleet.status(victim).node_id;
    assert_ne!(old, new);
    until("the new number among the voters", async || {
        fleet.running().into_iter().all(|place| {
            let voters = fleet.voters(place);
            assert!(voters.is_empty() || voters.len() >= 3, "{voters:?}");
            voters.contains(&new) && !voters.contains(&old) && voters.len() == 3
        })
    })
    .await;
    let leader = fleet.leader().await;
    until("the tombstone", async || fleet.node(leader).members().removed == [old]).await;
    assert!(fleet.node(leader).members().learners.is_empty());
    assert_eq!(fleet.cluster_ids(), cluster);
    let told = |wanted: fn(&Event, u64, u64) -> bool| {
        (0..3).any(|place| fleet.told(place, |event| wanted(event, old, new)))
    };
    let replaced = |event: &Event, old_id: u64, new_id: u64| match event {
        Event::Replaced { old, new, .. } => (*old, *new) == (old_id, new_id),
        _ => false,
    };
    until("the replacement to be told", async || told(replaced)).await;
    assert!(told(|event, old_id, new_id| match event {
        Event::ReplacementStarted { old, new, .. } => (*old, *new) == (old_id, new_id),
        _ => false,
    }));
    assert!(fleet.told(victim, |event| matches!(event, Event::Joined { .. })));
    let after = fleet.insist(victim, "after").await;
    fleet.hold(&[&before, &after]).await;
}
