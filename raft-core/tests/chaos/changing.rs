//! Membership changes whose steps a test holds back.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use raft_core::testing::Cluster;

use super::ledger::Ledgers;
use super::witness::{Pace, Witness};

/// Starts voters and a learner. The leader stays until members restart with the flag set.
async fn with_learner(voters: u64) -> (Cluster, Witness, Arc<AtomicBool>) {
    let (witness, ledgers) = (Witness::new(voters + 1, Pace::Controlled), Ledgers::default());
    let is_restarted = Arc::new(AtomicBool::new(false));
    let restarted = Arc::clone(&is_restarted);
    let plan = Cluster::of(voters).reserves(1).environment(witness.watch());
    let plan = plan.configure(move |_, config| {
        config.promote_after = Duration::ZERO;
        if !restarted.load(Ordering::Acquire) {
            config.election_timeout_min = Duration::from_secs(30);
            config.election_timeout_max = Duration::from_secs(50);
            config.quorum_loss_probe_interval = Duration::from_secs(100);
        }
    });
    let cluster = plan.start(move |id, _| ledgers.open(id)).await;
    let leader = cluster.node(cluster.leader().await);
    cluster.wait("the rules", || leader.internal().has_new_rules()).await;
    cluster.start(voters + 1).await;
    let settled = || leader.members().iter().all(|one| one.signing_key.is_some());
    leader.add_learner(cluster.reserves()[0].clone(), cluster.timeout()).await.unwrap();
    cluster.wait("the learner", || settled() && leader.internal().lag(voters + 1) == Some(0)).await;
    let last = leader.members().position;
    cluster.wait("all", || (1..=voters + 1).all(|id| cluster.node(id).applied() >= last)).await;
    (cluster, witness, is_restarted)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_promotion_takes_one_entry_and_its_majority_commits_earlier_ones() {
    let (cluster, witness, _) = with_learner(2).await;
    let leads = cluster.leader().await;
    let (leader, last) = (cluster.node(leads), witness.last(leads));
    witness.hold_back(3 - leads);
    let (written, promoted) =
        tokio::join!(leader.propose(Bytes::from("earlier"), cluster.timeout()), async {
            let is_durable = || {
                let at = leader.status().last_log;
                at.index > last && witness.holders(at) == [leads, 3]
            };
            cluster.wait("the write", || is_durable() && leader.internal().lag(3) == Some(0)).await;
            assert_eq!(leader.applied().index, last, "a learner commits nothing");
            leader.promote(3, cluster.timeout()).await
        });
    let holders = written.as_ref().map(|written| witness.holders(written.position));
    witness.release(3 - leads);
    promoted.unwrap();
    assert_eq!(holders.unwrap(), [leads, 3]);
    assert_eq!(witness.memberships_after(written.unwrap().position), [[[1, 2, 3]]]);
    cluster.agree().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_joint_change_needs_both_majorities_and_is_ended_after_a_restart_in_its_middle() {
    for has_old_majority in [true, false] {
        let (cluster, witness, is_restarted) = with_learner(3).await;
        let leads = cluster.leader().await;
        let leader = cluster.node(leads);
        let (leaves, stays) = (leads % 3 + 1, (leads + 1) % 3 + 1);
        let (prompt, slow) = if has_old_majority { (leaves, 4) } else { (4, leaves) };
        let before = leader.members().position;
        // They answer heartbeats, but the entry becomes durable on only one of the two majorities.
        witness.hold_back(stays);
        witness.hold_back(slow);
        let mut time = Duration::from_millis(500);
        while !leader.replace(leaves, 4, time).await.unwrap_err().may_have_happened() {
            time *= 2;
            assert!(time < Duration::from_mins(10), "the change never begins");
        }
        let is_written = || (1..=4).all(|id| witness.last(id) > before.index);
        let is_answered = || leader.members().changing && leader.internal().lag(prompt) == Some(0);
        let is_durable = || witness.holders(leader.members().position).contains(&leads);
        cluster.wait("the first step", || is_written() && is_answered() && is_durable()).await;
        let (status, members) = (leader.status(), leader.members());
        drop(leader);
        for id in [leads, prompt, stays, slow] {
            witness.release(id);
            cluster.crash(id).await;
        }
        let new: Vec<u64> = (1..=4).filter(|id| *id != leaves).collect();
        assert!(status.committed < members.position, "{status:?}");
        assert_eq!(witness.memberships_after(before), [[vec![1, 2, 3], new.clone()]]);
        is_restarted.store(true, Ordering::Release);
        for id in &new {
            cluster.start(*id).await;
        }
        let is_ended = |id: &u64| {
            let members = cluster.node(*id).members();
            members.voters.iter().map(|voter| &voter.member.id).eq(&new) && !members.changing
        };
        cluster.wait("the second step", || new.iter().all(is_ended)).await;
        cluster.agree().await;
    }
}
