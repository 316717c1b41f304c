//! New kinds of entries wait until all members can apply them. Builds of the level after this
//! release's stand for a later release.

use std::assert_matches;
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

use raft_core::error::ProposeError::VersionNotReadable;
use raft_core::error::{ProposeError, StartError};
use raft_core::internal::Level;
use raft_core::membership::NodeId;
use raft_core::{Config, Event};
use telegraph_test_support::until;
use tokio::time::timeout;

use super::fleet::Fleet;
use super::harness::{Cluster, TIMEOUT, eager, purged};

const NEXT: Level = Level(Level::PRESENT.0 + 1);

/// A cluster in which each member runs this release or the next.
struct Mixed {
    cluster: Cluster,
    upgraded: Arc<Mutex<BTreeSet<NodeId>>>,
}

impl Mixed {
    async fn with_upgraded(ids: &[NodeId]) -> Mixed {
        let upgraded = Arc::new(Mutex::new(BTreeSet::from_iter(ids.iter().copied())));
        let shared = Arc::clone(&upgraded);
        let adjust = move |config: &mut Config| {
            eager(config);
            config.internal.level =
                shared.lock().unwrap().contains(&config.node_id).then_some(NEXT);
        };
        Mixed { cluster: Cluster::simulated(adjust).await, upgraded }
    }

    /// Chooses the build for a member's next start.
    fn install(&self, id: NodeId, level: Level) {
        let mut upgraded = self.upgraded.lock().unwrap();
        upgraded.remove(&id);
        upgraded.extend((level == NEXT).then_some(id));
    }

    async fn restart(&self, id: NodeId, level: Level) {
        self.cluster.halt(id).await;
        self.install(id, level);
        self.cluster.start(id).await;
    }

    /// Waits until each running member names just these as unable to apply the next level.
    async fn held_back_by(&self, ids: &[NodeId]) {
        let agrees = |id| self.cluster.node(id).internal().unable_to_apply(NEXT) == ids;
        until("the records", async || self.cluster.running().into_iter().all(agrees)).await;
    }

    async fn begin(&self) -> Result<(), ProposeError> {
        self.cluster.leader().await;
        self.cluster.node(1).internal().begin_level(NEXT, TIMEOUT).await
    }
}

#[tokio::test(start_paused = true)]
async fn a_new_cluster_records_the_level_of_this_release() {
    let Mixed { cluster, .. } = Mixed::with_upgraded(&[]).await;
    let node = cluster.node(cluster.follower().await);
    assert!(node.internal().unable_to_apply(Level::FIRST).is_empty());

    until("the records", async || node.internal().unable_to_apply(Level::PRESENT).is_empty()).await;
    assert_eq!(node.internal().unable_to_apply(NEXT), [1, 2, 3]);
}

#[tokio::test(start_paused = true)]
async fn a_level_waits_for_the_last_member_and_again_after_its_rollback() {
    let mixed = Mixed::with_upgraded(&[1, 2]).await;
    mixed.held_back_by(&[3]).await;
    assert_matches!(mixed.begin().await, Err(VersionNotReadable { by, .. }) if by == [3]);

    mixed.restart(3, NEXT).await;
    mixed.held_back_by(&[]).await;

    mixed.restart(2, Level::PRESENT).await;
    mixed.held_back_by(&[2]).await;
    assert_matches!(mixed.begin().await, Err(VersionNotReadable { by, .. }) if by == [2]);

    mixed.restart(2, NEXT).await;
    mixed.held_back_by(&[]).await;
    mixed.begin().await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_learner_that_has_never_answered_counts_as_the_first_level() {
    let mut mixed = Mixed::with_upgraded(&[1, 2, 3, 4]).await;
    let newcomer = mixed.cluster.newcomer(4).await;
    mixed.cluster.halt(4).await;
    mixed.held_back_by(&[]).await;

    let leader = mixed.cluster.node(mixed.cluster.leader().await);
    leader.add_learner(newcomer, TIMEOUT).await.unwrap();
    assert_eq!(leader.internal().unable_to_apply(Level::PRESENT), [4]);

    mixed.cluster.start(4).await;
    mixed.held_back_by(&[]).await;
}

#[tokio::test(start_paused = true)]
async fn a_member_that_is_down_changes_no_answer_even_after_the_others_have_restarted() {
    for (upgraded, unable) in [(&[1, 2, 3][..], &[][..]), (&[1, 2], &[3])] {
        let mixed = Mixed::with_upgraded(upgraded).await;
        mixed.held_back_by(unable).await;
        mixed.cluster.agree().await;

        mixed.cluster.halt_each(1..=3).await;
        for id in [1, 2] {
            mixed.cluster.start(id).await;
            assert_eq!(mixed.cluster.node(id).internal().unable_to_apply(NEXT), unable);
        }
        assert_eq!(mixed.begin().await.is_ok(), unable.is_empty());
    }
}

#[tokio::test(start_paused = true)]
async fn a_build_below_the_level_of_its_state_snapshot_or_log_is_refused_and_loses_nothing() {
    for (keeps_state, has_snapshot) in [(true, false), (false, true), (false, false)] {
        let mixed = Mixed::with_upgraded(&[1, 2, 3]).await;
        let cluster = &mixed.cluster;
        mixed.held_back_by(&[]).await;
        mixed.begin().await.unwrap();
        let commands = [cluster.insist(1, "after the level").await];
        cluster.agree_on(&commands).await;
        if has_snapshot {
            cluster.node(3).take_snapshot().await.unwrap();
        }

        cluster.shutdown(3).await.unwrap();
        if !keeps_state {
            cluster.kept(3).with(|held| *held = Default::default());
        }
        let before = cluster.kept(3).commands();
        mixed.install(3, Level::PRESENT);
        let refusal = cluster.try_start(3).await.unwrap_err();
        assert_matches!(refusal, StartError::TooNew(why) if why.to_string().contains("level 2"));
        assert_eq!(cluster.kept(3).commands(), before);

        mixed.install(3, NEXT);
        cluster.start(3).await;
        cluster.agree_on(&commands).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_member_that_goes_back_while_it_is_down_stops_at_the_entry_or_the_snapshot() {
    for is_purged in [false, true] {
        let mixed = Mixed::with_upgraded(&[1, 2, 3]).await;
        let cluster = &mixed.cluster;
        mixed.held_back_by(&[]).await;
        cluster.halt(3).await;
        mixed.begin().await.unwrap();

        let leader = cluster.leader().await;
        let count = if is_purged { 200 } else { 1 };
        let commands = cluster.propose_many(leader, "after the level", count).await;
        if is_purged {
            cluster.node(leader).take_snapshot().await.unwrap();
            until("the purge", async || purged(cluster, leader) > 20).await;
        }

        mixed.install(3, Level::PRESENT);
        cluster.start(3).await;
        let reason = timeout(TIMEOUT, cluster.node(3).stopped()).await.unwrap();
        let what = if is_purged { "the state at" } else { "the command at" };
        let reason = format!("{reason}: {reason:?}");
        assert!(reason.contains(what) && reason.contains("has level 2"), "{reason}");
        assert!(cluster.kept(3).commands().is_empty());

        mixed.restart(3, NEXT).await;
        cluster.agree_on(&commands).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_a_node_with_the_level_that_has_begun_can_join() {
    let mut fleet = Fleet::formed(1, 1).await;
    let founder = fleet.node(0);
    let is_recorded = async || founder.internal().unable_to_apply(Level::PRESENT).is_empty();
    until("the record", is_recorded).await;
    founder.internal().begin_level(Level::PRESENT, TIMEOUT).await.unwrap();

    let older = fleet.add().await;
    fleet.adjust = Box::new(move |place, config| {
        config.internal.level = (place == older).then_some(Level::FIRST);
    });
    fleet.start(older).await;
    let names_level = |event: &Event| format!("{event:?}").contains("entries of level 1");
    fleet.tells(older, "its refusal", names_level).await;
    assert_eq!(founder.members().iter().count(), 1);

    let present = fleet.add().await;
    fleet.start(present).await;
    until("the other has joined", async || founder.members().iter().count() == 2).await;
}
