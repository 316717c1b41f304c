//! Record of the last message from a leader.

use std::sync::Arc;
use std::time::Duration;

use raft_core_wire::member::NodeId;
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, sleep_until};

/// Last message from a leader.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Contact {
    /// Id of the leader.
    pub(crate) leader: NodeId,
    /// Term in which it leads.
    term: u64,
    /// Time of the message.
    pub(crate) at: Instant,
    /// False once the leader has asked this node to accept another one at once, for the rest of the
    /// term, as in openraft. Also false while the leader seems to have ended.
    pub(crate) has_lease: bool,
    /// Time at which the leader seemed to have ended, unless it has handed over since.
    suspected: Option<Instant>,
}

/// Records the messages from leaders. Its receivers are notified when a leader falls silent or
/// hands over, and when one is heard again or another one is heard: not at each heartbeat.
#[derive(Clone, Debug)]
pub(crate) struct LeaderContact {
    last: Arc<watch::Sender<Option<Contact>>>,
    disconnected: Arc<Notify>,
    /// Term, deadline and id of the candidate that this node waits for.
    awaited: watch::Sender<Option<(u64, Instant, NodeId)>>,
    /// Time without a message after which a leader counts as unavailable.
    pub(crate) silence: Duration,
}

impl LeaderContact {
    /// Creates the record of a node that has heard no leader.
    pub(crate) fn new(silence: Duration) -> LeaderContact {
        LeaderContact {
            last: Arc::default(),
            disconnected: Arc::default(),
            awaited: watch::Sender::default(),
            silence,
        }
    }

    /// Returns a receiver of the last message.
    pub(crate) fn subscribe(&self) -> watch::Receiver<Option<Contact>> {
        self.last.subscribe()
    }

    /// Records a message from the leader of `term`. A leader of an earlier term is ignored: it was
    /// deposed and does not know it yet.
    pub(crate) fn record(&self, leader: NodeId, term: u64) {
        let at = Instant::now();
        self.last.send_if_modified(|last| match last {
            Some(last) if last.term > term => false,
            Some(last) if last.term == term => {
                let silent_for = at.saturating_duration_since(std::mem::replace(&mut last.at, at));
                // Messages that were under way when its process ended arrive sooner.
                let runs = last.suspected.is_some_and(|since| at >= since + self.silence / 4);
                let is_back = runs && !std::mem::replace(&mut last.has_lease, true);
                is_back || silent_for >= self.silence
            }
            _ => {
                *last = Some(Contact { leader, term, at, has_lease: true, suspected: None });
                true
            }
        });
    }

    /// Records that this node has granted its vote in `term`.
    pub(crate) fn record_vote(&self, candidate: NodeId, term: u64) {
        self.await_candidate(candidate, term, self.silence);
    }

    /// Records that the leader of `term` has asked a successor to campaign. Its request for votes
    /// can take four round trips, because it may first have to connect.
    pub(crate) fn record_transfer(&self, successor: NodeId, term: u64) {
        self.await_candidate(successor, term + 1, self.silence * 2);
    }

    fn await_candidate(&self, candidate: NodeId, term: u64, time: Duration) {
        let new = Some((term, Instant::now() + time, candidate));
        self.awaited.send_modify(|awaited| *awaited = new.max(*awaited));
    }

    /// Returns the candidate of a vote or transfer, while its first message as leader may
    /// be under way. That can take longer than the shortest election timeout, and openraft gives a
    /// vote no lease. So this node neither starts nor supports another election meanwhile.
    pub(crate) fn awaited_candidate(&self) -> Option<NodeId> {
        let (term, deadline, candidate) = (*self.awaited.borrow())?;
        let is_open = self.last.borrow().is_none_or(|last| last.term < term);
        (is_open && Instant::now() < deadline).then_some(candidate)
    }

    /// Records that the leader hands over, so that an election may begin without delay.
    pub(crate) fn end_lease(&self) {
        self.last.send_modify(|last| {
            last.iter_mut().for_each(|last| (last.has_lease, last.suspected) = (false, None));
        });
    }

    /// Records that the leader of `term` seems to have ended. It has no lease until it is heard.
    pub(crate) fn suspect(&self, term: u64) {
        self.last.send_modify(|last| {
            if let Some(last) = last.as_mut().filter(|last| last.term == term && last.has_lease) {
                (last.has_lease, last.suspected) = (false, Some(Instant::now()));
            }
        });
    }

    /// Returns whether a leader that was suspected by mistake has a valid lease again. openraft
    /// does not know of that lease.
    pub(crate) fn has_restored_lease(&self) -> bool {
        self.last.borrow().is_some_and(|last| {
            last.suspected.is_some() && last.has_lease && last.at.elapsed() < self.silence
        })
    }

    /// Records that a stream of append requests from this member has broken.
    pub(crate) fn record_disconnect(&self, from: NodeId) {
        if self.last.borrow().is_some_and(|last| last.leader == from && last.has_lease) {
            self.disconnected.notify_one();
        }
    }

    /// Waits until a stream from a leader with a lease has broken, and returns the last leader.
    pub(crate) async fn disconnected(&self) -> NodeId {
        loop {
            self.disconnected.notified().await;
            if let Some(last) = self.last.borrow().filter(|last| last.has_lease) {
                return last.leader;
            }
        }
    }

    /// Notifies the receivers whenever a leader has been silent for too long. Never returns.
    pub(crate) async fn report_silence(&self) {
        let mut heard = self.subscribe();
        loop {
            let silent_at = heard.borrow_and_update().map(|last| last.at + self.silence);
            match silent_at {
                Some(at) if at > Instant::now() => sleep_until(at).await,
                _ => {
                    self.last.send_modify(|_| {});
                    let is_recent = |last: Contact| last.at.elapsed() < self.silence;
                    // Cannot fail: `self` has the sender.
                    let _ = heard.wait_for(|last| last.is_some_and(is_recent)).await;
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;

    const SILENCE: Duration = Duration::from_millis(350);

    #[tokio::test(start_paused = true)]
    async fn only_a_leader_that_was_silent_or_is_new_is_news() {
        let contact = LeaderContact::new(SILENCE);
        let mut seen = contact.subscribe();
        let mut is_news = |leader, term| {
            contact.record(leader, term);
            let news = seen.has_changed().unwrap();
            let last = seen.borrow_and_update().unwrap();
            (news, last.leader)
        };
        assert_eq!(is_news(2, 5), (true, 2));
        advance(SILENCE / 2).await;
        assert_eq!(is_news(2, 5), (false, 2));
        assert_eq!(is_news(3, 6), (true, 3));
        assert_eq!(is_news(2, 5), (false, 3), "a deposed leader is no leader");
        advance(SILENCE).await;
        assert_eq!(is_news(3, 6), (true, 3));
    }

    #[tokio::test(start_paused = true)]
    async fn a_leader_that_was_suspected_by_mistake_regains_its_lease() {
        let contact = LeaderContact::new(SILENCE);
        contact.record(2, 5);
        contact.suspect(5);
        contact.record(2, 5);
        assert!(!contact.has_restored_lease(), "the message may have been its last");
        advance(SILENCE / 2).await;
        contact.record(2, 5);
        assert!(contact.has_restored_lease());
        advance(SILENCE).await;
        assert!(!contact.has_restored_lease(), "it has run out");
        contact.end_lease();
        contact.record(2, 5);
        assert!(!contact.has_restored_lease(), "the leader hands over");
    }

    #[tokio::test(start_paused = true)]
    async fn a_leader_that_hands_over_has_no_lease_for_the_rest_of_its_term() {
        let contact = LeaderContact::new(SILENCE);
        let mut seen = contact.subscribe();
        contact.record(2, 5);
        seen.mark_unchanged();
        contact.end_lease();
        assert!(seen.has_changed().unwrap(), "elections are due at once");
        contact.record(2, 5);
        assert!(!seen.borrow().unwrap().has_lease);
        contact.record(3, 6);
        assert!(seen.borrow().unwrap().has_lease);
    }
}
