//! A replica that differs from a majority is kept from callers and from new members.

use std::time::Duration;

use bytes::Bytes;
use raft_core::error::{ReadError, SubscriptionError};
use raft_core::membership::{NodeId, Role};
use raft_core::{Config, Position, ReadLevel};
use telegraph_test_support::until;

use super::harness::{Cluster, TIMEOUT, metric, purged, stays, steady};

fn settings(config: &mut Config) {
    config.keep_entries = 0;
}

/// Gives a replica commands that nobody has proposed. Its replies are wrong from then on.
fn damage(cluster: &Cluster, id: NodeId, commands: usize) {
    cluster.kept(id).with(|held| held.commands.extend(vec![Bytes::from("nobody's"); commands]));
}

fn fenced(cluster: &Cluster) -> Vec<NodeId> {
    Vec::from_iter(
        cluster.running().into_iter().filter(|id| cluster.node(*id).internal().is_fenced()),
    )
}

/// Lets one reply of a replica be wrong, and waits for its fence. Returns the other members.
async fn fence(cluster: &Cluster, wrong: NodeId) -> [NodeId; 2] {
    damage(cluster, wrong, 1);
    let sound = [wrong % 3 + 1, (wrong + 1) % 3 + 1];
    cluster.insist(sound[0], "reveals it").await;
    until("the fence", async || metric(&cluster.node(wrong), "raft_replica_fenced") == 1).await;
    assert_eq!(fenced(cluster), [wrong]);
    sound
}

#[tokio::test(start_paused = true)]
async fn a_fenced_follower_answers_nobody_also_after_a_restart_but_completes_a_quorum() {
    let cluster = Cluster::simulated(settings).await;
    let wrong = cluster.follower().await;
    let [one, other] = fence(&cluster, wrong).await;
    cluster.halt(wrong).await;
    cluster.start(wrong).await;
    let node = cluster.node(wrong);
    let stale = ReadLevel::Stale { max_age: Duration::MAX };
    for level in [ReadLevel::Linearizable, ReadLevel::AtLeast(Position::default()), stale] {
        assert!(matches!(node.wait_for_read(level, TIMEOUT).await, Err(ReadError::Fenced)));
    }
    assert!(matches!(node.subscribe(None).next().await, Err(SubscriptionError::Fenced)));
    let refusal = node.propose(Bytes::from("refused"), TIMEOUT).await.unwrap_err();
    assert!(!refusal.may_have_happened() && refusal.to_string().contains("empty data directory"));

    cluster.halt(other).await;
    let command = cluster.insist(one, "with its vote").await;
    until("replication", async || cluster.kept(wrong).contains(&command)).await;
    assert!(cluster.node(one).transfer_leadership(Some(wrong)).await.is_err());
}

#[tokio::test(start_paused = true)]
async fn a_leader_that_differs_is_fenced_in_place_of_its_followers_and_hands_over() {
    let cluster = Cluster::simulated(settings).await;
    let wrong = cluster.leader().await;
    let [one, _] = fence(&cluster, wrong).await;
    let reply = cluster.propose_once(one, "next").await.reply;
    assert_eq!(reply, "2");
    assert_ne!(cluster.leader().await, wrong);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_replacement_of_a_fenced_member_gets_a_state_that_the_log_does_not_lead_to() {
    let mut cluster = Cluster::formed(steady).await;
    let wrong = cluster.follower().await;
    (1..=3).for_each(|id| damage(&cluster, id, 1));
    let sound = fence(&cluster, wrong).await;
    assert!(sound.iter().all(|id| cluster.node(*id).status().snapshot.is_none()));

    cluster.halt(wrong).await;
    cluster.start(wrong).await;
    let reason = cluster.node(wrong).fence_reason().unwrap();
    assert!(reason.starts_with("its replies to the entries") && !reason.contains("state"));
    let last = cluster.insist(sound[0], "last").await;
    until("replication", async || cluster.kept(wrong).contains(&last)).await;

    let leader = cluster.node(cluster.leader().await);
    leader.add_learner(cluster.newcomer(4).await, TIMEOUT).await.unwrap();
    until("the new member", async || cluster.kept(4).contains(&last)).await;
    assert_eq!(cluster.kept(4).count("nobody's"), 1);
    assert!(sound.iter().all(|id| purged(&cluster, *id) == 0));
}

/// Has a member write a snapshot, and waits until it has purged its log.
async fn compact(cluster: &Cluster, id: NodeId) {
    let upto = cluster.node(id).take_snapshot().await.unwrap();
    until("the purge", async || purged(cluster, id) >= upto.index).await;
}

#[tokio::test(start_paused = true)]
async fn a_fenced_node_that_has_to_lead_passes_on_its_log_but_never_its_snapshot() {
    for is_purged in [false, true] {
        let cluster = Cluster::simulated(settings).await;
        let wrong = cluster.follower().await;
        let [behind, ahead] = fence(&cluster, wrong).await;
        cluster.halt(behind).await;
        let missed = cluster.insist(ahead, "missed").await;
        until("replication", async || cluster.kept(wrong).contains(&missed)).await;
        if is_purged {
            // Only a low disk makes it purge, so its file is set aside for that.
            let file = cluster.data_dir(wrong).join("fenced");
            let disk = cluster.disk(wrong).unwrap();
            let saved = disk.bytes(&file).unwrap();
            cluster.halt(wrong).await;
            disk.lose(&file);
            cluster.start(wrong).await;
            compact(&cluster, wrong).await;
            cluster.halt(wrong).await;
            disk.put(&file, saved);
            cluster.start(wrong).await;
        } else {
            cluster.node(wrong).take_snapshot().await.unwrap();
        }
        cluster.halt(ahead).await;
        cluster.start(behind).await;
        if is_purged {
            until("its election", async || cluster.node(wrong).status().role == Role::Leader).await;
            let lacks_it = || !cluster.kept(behind).contains(&missed);
            stays("no snapshot arrives", Duration::from_secs(10), lacks_it).await;
            cluster.start(ahead).await;
        }
        let last = cluster.insist(behind, "last").await;
        let kept = cluster.kept(behind);
        until("the command", async || kept.contains(&last)).await;
        assert!(kept.contains(&missed) && !kept.contains("nobody's"));
    }
}

#[tokio::test(start_paused = true)]
async fn a_copy_of_a_disputed_leader_does_not_outvote_the_sound_replica() {
    let cluster = Cluster::simulated(settings).await;
    let wrong = cluster.leader().await;
    let copy = cluster.follower().await;
    let nobody = || fenced(&cluster).is_empty();
    cluster.halt(copy).await;
    damage(&cluster, wrong, 1);
    cluster.insist(wrong, "reveals it").await;
    stays("no majority", Duration::from_secs(8), nobody).await;
    compact(&cluster, wrong).await;
    cluster.start(copy).await;
    until("the snapshot", async || cluster.kept(copy).contains("nobody's")).await;
    for _ in 0..3 {
        cluster.insist(wrong, "again").await;
        stays("no fence", Duration::from_secs(3), nobody).await;
    }
}

#[tokio::test(start_paused = true)]
async fn fences_never_cover_a_majority() {
    let cluster = Cluster::simulated(settings).await;
    let wrong = cluster.follower().await;
    let [one, other] = fence(&cluster, wrong).await;
    // The fenced replica now agrees with one of the others, and later with neither.
    for _ in 0..2 {
        damage(&cluster, one, 1);
        cluster.insist(other, "next").await;
        stays("one fence", Duration::from_secs(10), || fenced(&cluster) == [wrong]).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn fences_are_lifted_when_the_sound_voters_are_no_longer_the_majority() {
    let cluster = Cluster::prepare(5, settings);
    cluster.form().await;
    let leader = cluster.leader().await;
    let followers = Vec::from_iter((1..=5).filter(|id| *id != leader));
    let (wrong, sound) = followers.split_at(2);
    wrong.iter().for_each(|id| damage(&cluster, *id, 1));
    until("two fences", async || {
        cluster.insist(leader, "next").await;
        fenced(&cluster) == wrong
    })
    .await;
    for id in sound {
        until("the removal", async || {
            let _ = cluster.node(cluster.leading().await).remove(*id, TIMEOUT).await;
            !cluster.node(leader).members().is_voter(*id)
        })
        .await;
    }
    until("fewer fences", async || fenced(&cluster).len() < 2).await;
}
