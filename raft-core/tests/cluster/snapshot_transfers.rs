use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use futures_util::stream;
use raft_core::Config;
use raft_core::membership::{NodeId, cluster_id};
use telegraph_proto::raft as proto;
use telegraph_proto::raft::raft_service_client::RaftServiceClient;
use telegraph_test_support::{until, until_some};
use tonic::transport::Endpoint;

use super::harness::{Cluster, TIMEOUT, eager_and_steady, metric, purged, snapshot_files, steady};
use super::proxy::Mode;

async fn write_large(cluster: &Cluster, leader: NodeId, megabytes: u8) {
    for number in 0..megabytes {
        let large = bytes::Bytes::from(vec![number; 1 << 20]);
        cluster.node(leader).propose(large, TIMEOUT).await.unwrap();
    }
}

/// Starts a cluster with a member that is down and needs a snapshot of 80 MB when it returns.
async fn one_behind() -> (Cluster, NodeId, NodeId) {
    one_so_far_behind(80, eager_and_steady).await
}

async fn one_so_far_behind(
    megabytes: u8,
    adjust: impl Fn(&mut Config) + Send + Sync + 'static,
) -> (Cluster, NodeId, NodeId) {
    let cluster = Cluster::formed_on_tcp(move |config| {
        adjust(config);
        // The leader would hold on to an earlier, smaller snapshot for the member.
        (config.snapshot_after_entries, config.snapshot_after_bytes) = (1 << 40, 1 << 40);
    })
    .await;
    let away = cluster.follower().await;
    cluster.halt(away).await;
    let leader = cluster.leader().await;
    write_large(&cluster, leader, megabytes).await;
    cluster.node(leader).take_snapshot().await.unwrap();
    until("a purge", async || purged(&cluster, leader) > 20).await;
    (cluster, leader, away)
}

fn part_of(cluster: &Cluster, id: NodeId) -> Option<(PathBuf, u64)> {
    let path = snapshot_files(cluster, id, "part").pop()?;
    let length = fs::metadata(&path).ok()?.len();
    Some((path, length))
}

fn received(cluster: &Cluster, id: NodeId) -> u64 {
    part_of(cluster, id).map_or(0, |(_, length)| length)
}

/// Restarts the member and disconnects it after it has received a part of the snapshot. Returns the
/// path and length of this part.
async fn break_off(cluster: &mut Cluster, away: NodeId) -> (PathBuf, u64) {
    // Slows the transfer down, so that the test can interrupt it before it is complete.
    cluster.proxy(away).set(Mode::Slow);
    cluster.start(away).await;
    until("a part of the snapshot", async || received(cluster, away) > 8 << 20).await;
    cluster.proxy(away).set(Mode::Cut);
    let (path, length) = part_of(cluster, away).unwrap();
    assert!(length < 80 << 20, "the whole snapshot was there before it could be cut off");
    (path, length)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_snapshot_whose_transfer_breaks_off_is_resumed() {
    let (mut cluster, leader, away) = one_behind().await;
    let (_, broken_off) = break_off(&mut cluster, away).await;
    cluster.proxy(away).set(Mode::Pass);
    let mut seen = Vec::new();
    until("the whole snapshot", async || {
        seen.extend(part_of(&cluster, away));
        cluster.kept(away).with(|held| held.restores) == 1
    })
    .await;
    // The transfer never restarted: the existing part was kept and grew.
    assert!(seen.iter().all(|(_, length)| *length >= broken_off), "{seen:?} after {broken_off}");
    let commands = cluster.propose_many(leader, "after", 5).await;
    cluster.agree_on(&commands).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_transfer_that_broke_off_goes_on_although_newer_snapshots_were_written() {
    let (mut cluster, leader, away) = one_behind().await;
    let offered = cluster.node(leader).status().snapshot.unwrap();
    let (path, broken_off) = break_off(&mut cluster, away).await;

    // Writes two newer snapshots, and enough entries to purge the log beyond the one in transfer.
    let mut newer = offered;
    for round in 0..2 {
        cluster.propose_many(leader, &format!("newer-{round}"), 100).await;
        newer = cluster.node(leader).take_snapshot().await.unwrap();
    }
    assert!(newer.index > offered.index + 150);
    let sent_before = metric(&cluster.node(leader), "raft_snapshot_sent_bytes_total");
    assert_eq!(cluster.kept(away).with(|held| held.restores), 0);

    cluster.proxy(away).set(Mode::Pass);
    let mut seen = Vec::new();
    until("the whole snapshot", async || {
        seen.extend(part_of(&cluster, away));
        cluster.kept(away).with(|held| held.restores) == 1
    })
    .await;
    // The transfer continued with the same snapshot and never restarted.
    assert!(seen.iter().all(|(found, length)| *found == path && *length >= broken_off));
    let commands = cluster.propose_many(leader, "after", 5).await;
    cluster.agree_on(&commands).await;
    assert_eq!(cluster.kept(away).with(|held| held.restores), 1, "the log went on behind it");
    let sent = metric(&cluster.node(leader), "raft_snapshot_sent_bytes_total") - sent_before;
    let whole = 81 << 20;
    assert!(sent <= whole - broken_off + (4 << 20), "{sent} more after {broken_off}");
    // Afterwards, the old snapshot and the log after it are no longer kept.
    until("the log to be purged", async || purged(&cluster, leader) > offered.index).await;
    until("one snapshot", async || snapshot_files(&cluster, leader, "snap").len() == 1).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_snapshot_that_rotted_on_disk_is_written_anew_and_not_sent_for_ever() {
    let (cluster, leader, away) = one_behind().await;
    let path = snapshot_files(&cluster, leader, "snap").pop().unwrap();
    let mut bytes = fs::read(&path).unwrap();
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    fs::write(&path, bytes).unwrap();
    cluster.start(away).await;
    let commands = cluster.propose_many(leader, "after", 5).await;
    cluster.agree_on(&commands).await;
    assert_eq!(cluster.kept(away).with(|held| held.restores), 1);
    assert!(snapshot_files(&cluster, away, "part").is_empty());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_snapshot_is_sent_received_and_another_one_built_at_the_same_time() {
    let (cluster, leader, away) = one_behind().await;
    // Slows the transfer down, so that it overlaps with the following steps.
    cluster.proxy(away).set(Mode::Slow);
    cluster.start(away).await;
    until("a part of the snapshot", async || received(&cluster, away) > 1 << 20).await;
    let mut commands = Vec::new();
    for round in 0..3 {
        commands.extend(cluster.propose_many(leader, &format!("round-{round}"), 60).await);
        cluster.node(leader).take_snapshot().await.unwrap();
    }
    assert_eq!(cluster.kept(away).with(|held| held.restores), 0, "it is still being sent");
    cluster.proxy(away).set(Mode::Pass);
    cluster.agree_on(&commands).await;
    assert!(cluster.kept(away).with(|held| held.restores) >= 1);
    until("one snapshot", async || snapshot_files(&cluster, leader, "snap").len() == 1).await;
}

/// renegade#634: chunks that took longer than expected were sent again from the same offset,
/// forever. Here, the whole transfer takes several times the stall timeout.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_snapshot_that_travels_slowly_arrives_by_one_transfer() {
    const MEGABYTES: u8 = 40;
    // Twenty times the duration of a chunk, half of the duration of the transfer.
    let stall = Duration::from_secs(5);
    let (cluster, leader, away) = one_so_far_behind(MEGABYTES, move |config| {
        eager_and_steady(config);
        config.snapshot_stall_timeout = stall;
    })
    .await;
    cluster.proxy(away).set(Mode::Slow);
    let began = tokio::time::Instant::now();
    cluster.start(away).await;
    until("the whole snapshot", async || cluster.kept(away).with(|held| held.restores) == 1).await;
    assert!(began.elapsed() > stall * 2, "it was not slow");
    let sent = metric(&cluster.node(leader), "raft_snapshot_sent_bytes_total");
    assert!(sent < (u64::from(MEGABYTES) + 4) << 20, "{sent} bytes");
    let commands = cluster.propose_many(leader, "after", 5).await;
    cluster.agree_on(&commands).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_member_receives_its_snapshot_once_although_its_record_changes_meanwhile() {
    const BYTES: u64 = 400_000;
    let mut cluster = Cluster::formed(eager_and_steady).await;
    let leader = cluster.leader().await;
    let node = cluster.node(leader);
    cluster.propose_rounds(leader, 1).await;
    node.propose(vec![1; BYTES as usize], TIMEOUT).await.unwrap();
    node.take_snapshot().await.unwrap();
    until("a purge", async || purged(&cluster, leader) > 20).await;

    // The leader completes the record while the member installs, and so begins the transfer anew.
    let newcomer = cluster.newcomer(4).await;
    cluster.kept(4).with(|held| held.restores_wait = true);
    node.add_learner(newcomer, TIMEOUT).await.unwrap();
    until("the complete record", async || {
        node.members().get(4).is_some_and(|record| record.incarnation.is_some())
    })
    .await;
    cluster.propose(leader, "meanwhile").await;
    cluster.kept(4).with(|held| held.restores_wait = false);

    let commands = cluster.propose_many(leader, "after", 5).await;
    cluster.agree_on(&commands).await;
    let received = metric(&cluster.node(4), "raft_snapshot_received_bytes_total");
    assert!((BYTES..BYTES * 3 / 2).contains(&received), "{received}");
    assert_eq!(cluster.kept(4).with(|held| held.restores), 1);
    assert!(snapshot_files(&cluster, 4, "part").is_empty());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_snapshot_counts_as_received_only_if_it_is_committed_and_its_sender_still_leads() {
    const LENGTH: u64 = 1000;
    let cluster = Cluster::formed_on_tcp(steady).await;
    let leader = cluster.leader().await;
    let follower = cluster.follower().await;
    let node = cluster.node(follower);
    let last = cluster.propose(leader, "committed").await.position;
    until("the commit", async || node.status().applied >= last).await;

    let known = async || node.members().get(leader).and_then(|record| record.incarnation);
    let caller = Some(proto::Caller {
        cluster_id: cluster_id(&cluster.members).into(),
        from_node_id: leader,
        to_node_id: follower,
        from_incarnation: until_some("the leader's record", known).await.to_vec().into(),
        protocol_version: 1,
        ..proto::Caller::default()
    });
    let endpoint = Endpoint::from_shared(format!("http://{}", node.local_addr())).unwrap();
    let mut client = RaftServiceClient::new(endpoint.connect().await.unwrap());
    let vote = |term| Some(proto::Vote { term, node_id: leader, committed: true });
    let meta = |term, index| {
        let last_applied = Some(proto::Position { term, index });
        Some(proto::SnapshotMeta { last_applied, version: 1, length: LENGTH, ..Default::default() })
    };

    let committed = (last.term, last.index, LENGTH);
    let ahead = (last.term, last.index + 100, 0);
    let deposed = (last.term - 1, 1, 0);
    for (term, index, offset) in [committed, ahead, deposed] {
        let question = proto::SnapshotOffsetRequest {
            caller: caller.clone(),
            vote: vote(term),
            meta: meta(term, index),
        };
        let reply = client.snapshot_offset(question).await.unwrap().into_inner();
        assert_eq!((reply.vote, reply.offset), (vote(last.term), offset), "T{term}-I{index}");
    }

    // This is all that a sender has left to send at that offset.
    let end = proto::SnapshotChunk {
        caller,
        vote: vote(last.term),
        meta: meta(last.term, last.index),
        offset: LENGTH,
        ..proto::SnapshotChunk::default()
    };
    let reply = client.install_snapshot(stream::iter([end])).await.unwrap().into_inner();
    assert_eq!(reply.vote, vote(last.term));

    let commands = cluster.propose_many(leader, "after", 5).await;
    cluster.agree_on(&commands).await;
    assert_eq!(cluster.kept(follower).with(|held| held.restores), 0);
}
