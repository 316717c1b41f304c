//! Members whose state machines lag behind their logs. The tests run in virtual time.

use std::time::Duration;

use raft_core::error::OperatorError;
use raft_core::membership::{NodeId, Role};
use raft_core::testing::{Cluster, Crash};
use tokio::time::{Instant, sleep};

use super::narrow::{formed, write};

const SECOND: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, Debug)]
enum Loss {
    Shutdown,
    Crash,
    Silence,
}

struct Three {
    cluster: Cluster,
    leader: NodeId,
    /// The follower that campaigns first.
    slow: NodeId,
    current: NodeId,
}

impl Three {
    /// Gives one follower the whole log, and half a minute of work to apply it.
    async fn with_a_lagging_follower() -> Three {
        let (cluster, leader) = formed().await;
        let followers = Vec::from_iter((1..=3).filter(|id| *id != leader));
        let [slow, current] = followers[..] else { panic!("{followers:?}") };
        cluster.set_apply_time(slow, SECOND);
        write(&cluster, leader, 30, 8).await;
        cluster.applied(current, cluster.node(leader).applied()).await;
        Three { cluster, leader, slow, current }
    }

    async fn lose_leader(&self, loss: Loss) {
        match loss {
            Loss::Shutdown => self.cluster.shutdown(self.leader).await.unwrap(),
            Loss::Crash => self.cluster.crash(self.leader).await,
            Loss::Silence => self.cluster.power_off(self.leader, Crash::PowerNothing).await,
        }
    }

    fn leads(&self, id: NodeId) -> bool {
        self.cluster.node(id).status().role == Role::Leader
    }

    /// Writes as soon as the lost leader has a successor. It is a single call, which fails the test
    /// if a leader that lags accepts it.
    async fn writes_resume(&self, lost_at: Instant, what: &str) {
        let node = self.cluster.node(self.current);
        let is_replaced = || node.status().leader.is_some_and(|id| id != self.leader);
        self.cluster.wait("a successor", is_replaced).await;
        write(&self.cluster, self.current, 1, 8).await;
        assert!(lost_at.elapsed() < SECOND * 2, "{what}: {:?}", lost_at.elapsed());
        assert!(self.leads(self.current), "{what}");
    }
}

#[tokio::test(start_paused = true)]
async fn writes_resume_beside_a_lagging_follower_however_the_leader_is_lost() {
    for loss in [Loss::Shutdown, Loss::Crash, Loss::Silence] {
        // At first, the follower still counts as ready.
        for lags_for in [Duration::ZERO, SECOND * 9] {
            let three = Three::with_a_lagging_follower().await;
            sleep(lags_for).await;

            let lost_at = Instant::now();
            three.lose_leader(loss).await;
            three.writes_resume(lost_at, &format!("{loss:?} after {lags_for:?}")).await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_lagging_follower_that_alone_can_win_is_elected_and_hands_over() {
    let three = Three::with_a_lagging_follower().await;
    let Three { ref cluster, leader, current, .. } = three;
    cluster.cut_one_way(leader, current);
    write(cluster, leader, 1, 8).await;

    let lost_at = Instant::now();
    cluster.crash(leader).await;
    // Drops the data that the cut has held back.
    cluster.reset(leader, current);
    cluster.heal();
    three.writes_resume(lost_at, "a longer log").await;
}

#[tokio::test(start_paused = true)]
async fn equally_slow_members_keep_the_leader_that_they_have_elected() {
    let (cluster, leader) = formed().await;
    let followers = Vec::from_iter((1..=3).filter(|id| *id != leader));
    for id in &followers {
        cluster.set_apply_time(*id, SECOND / 4);
    }
    write(&cluster, leader, 40, 8).await;
    let term = cluster.node(leader).status().term;

    cluster.crash(leader).await;
    write(&cluster, cluster.leader_of(&followers).await, 1, 8).await;
    // The first may happen to be a batch behind, and hand over once.
    let elections = cluster.agree().await.term - term;
    assert!(elections <= 2, "{elections}");
}

#[tokio::test(start_paused = true)]
async fn a_leader_that_is_slow_but_moves_hands_over() {
    let (cluster, leader) = formed().await;
    let followers = Vec::from_iter((1..=3).filter(|id| *id != leader));
    cluster.set_apply_time(leader, SECOND);
    for _ in 0..30 {
        let node = cluster.node(leader);
        tokio::spawn(async move { node.propose("slow", SECOND * 120).await });
    }

    let began = Instant::now();
    write(&cluster, cluster.leader_of(&followers).await, 1, 8).await;
    assert!(began.elapsed() < SECOND * 10, "{:?}", began.elapsed());
}

#[tokio::test(start_paused = true)]
async fn a_follower_that_has_fallen_behind_leads_on_request_only_once_it_has_caught_up() {
    let Three { cluster, leader, slow, .. } = Three::with_a_lagging_follower().await;
    sleep(SECOND * 9).await;
    let refused = cluster.node(leader).transfer_leadership(Some(slow)).await;
    assert!(matches!(refused, Err(OperatorError::NoSuccessor)), "{refused:?}");

    cluster.set_apply_time(slow, Duration::ZERO);
    cluster.agree().await;
    assert_eq!(cluster.node(leader).transfer_leadership(Some(slow)).await.unwrap(), slow);
}

#[tokio::test(start_paused = true)]
async fn a_favourite_that_lags_leads_once_it_has_caught_up() {
    let three = Three::with_a_lagging_follower().await;
    let cluster = &three.cluster;
    cluster.node(three.slow).set_leader_priority(1);
    let lost_at = Instant::now();
    three.lose_leader(Loss::Crash).await;
    three.writes_resume(lost_at, "a favourite").await;

    cluster.set_apply_time(three.slow, Duration::ZERO);
    cluster.wait("the favourite", || three.leads(three.slow)).await;
    assert!(lost_at.elapsed() < SECOND * 20, "{:?}", lost_at.elapsed());
}
