//! The leader's record of each user's last renewal. No clock, no I/O: callers pass the times.

use std::collections::{HashMap, VecDeque};
use std::time::Duration;

use telegraph_proto::account::AccountId;
use tokio::time::Instant;

/// Leases of all users who are online or about to be, and the queue of those whose presence has to
/// change. A lease takes at most 130 bytes.
///
/// - Every online user has a lease, and goes offline only after a full one without a renewal, or by
///   leaving.
/// - A change of an online account, such as a login, grants a full lease.
/// - A renewal never shortens a lease.
/// - Users who are not online keep no lease beyond the check after its end.
/// - A user who has left comes back only with a renewal that was received later.
/// - A user is in the queue once. The change is decided when it is taken, so that a renewal counts
///   however long the queue is.
#[derive(Debug)]
pub(super) struct Leases {
    began: Instant,
    /// Duration of a lease, in microseconds.
    duration: i64,
    by_account: HashMap<AccountId, Lease>,
    /// Accounts that left within the last lease: the time, and the presence version that ended.
    departed: HashMap<AccountId, (Moment, u64)>,
    queue: VecDeque<AccountId>,
}

/// Microseconds since the leases began, in half the space of an `Instant`; negative before that.
type Moment = i64;

const NEVER: Moment = Moment::MIN;

#[derive(Debug, Clone, Copy)]
struct Lease {
    end: Moment,
    /// [`NEVER`] if this leader received none.
    last_renewal: Moment,
    /// Presence in the replicated state.
    is_online: bool,
    is_queued: bool,
}

/// Reason for a change of presence.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Due {
    /// An offline user renewed at this time.
    Renewed(Instant),
    /// An online user left at this time, ending this presence version.
    Left(Instant, u64),
    /// The lease ran out; with the last renewal, if this leader received one.
    Expired(Option<Instant>),
}

impl Leases {
    /// Grants a full lease to all users who are online.
    pub(super) fn new(duration: Duration, online: Vec<AccountId>, now: Instant) -> Self {
        let duration = microseconds(duration);
        let granted = Lease { is_online: true, ..Lease::until(duration) };
        let by_account = online.into_iter().map(|account| (account, granted)).collect();
        Self { began: now, duration, by_account, departed: HashMap::new(), queue: VecDeque::new() }
    }

    /// Records that an account has changed in the replicated state.
    pub(super) fn observe(&mut self, account: AccountId, is_online: bool, now: Instant) {
        let now = self.moment(now);
        if is_online {
            let lease = self.by_account.entry(account).or_insert(Lease::until(now));
            (lease.end, lease.is_online) = (now + self.duration, true);
        } else if self.by_account.get(&account).is_some_and(|lease| lease.is_online) {
            self.by_account.remove(&account);
        }
    }

    /// Renews a lease from `at`, the time of a renewal. Changes nothing if that was before the user
    /// left.
    pub(super) fn renew(&mut self, account: AccountId, at: Instant) {
        let at = self.moment(at);
        if self.departed.get(&account).is_some_and(|(departed, _)| at <= *departed) {
            return;
        }
        let lease = self.by_account.entry(account).or_insert(Lease::until(at));
        lease.end = lease.end.max(at + self.duration);
        lease.last_renewal = lease.last_renewal.max(at);
        if !lease.is_online {
            lease.enqueue(account, &mut self.queue);
        }
    }

    /// Records that a user left at `at`, ending a presence version.
    pub(super) fn leave(&mut self, account: AccountId, at: Instant, presence_version: u64) {
        let at = self.moment(at);
        let departure = self.departed.entry(account).or_insert((at, presence_version));
        *departure = (at, presence_version).max(*departure);
        if let Some(lease) = self.by_account.get_mut(&account) {
            lease.enqueue(account, &mut self.queue);
        }
    }

    /// Queues the online users whose lease ran out, and forgets the offline ones. Reads all leases.
    pub(super) fn check(&mut self, now: Instant) {
        let now = self.moment(now);
        self.by_account.retain(|account, lease| {
            if lease.is_online && lease.end <= now {
                lease.enqueue(*account, &mut self.queue);
            }
            lease.is_online || now < lease.end
        });
        self.departed.retain(|_, (at, _)| now < *at + self.duration);
        self.by_account.shrink_to(2 * self.by_account.len());
        self.departed.shrink_to(2 * self.departed.len());
        self.queue.shrink_to(2 * self.queue.len());
    }

    /// Takes the next user whose presence has to change. If the change is not made, the next
    /// renewal, or the end of the lease, queues the user again.
    pub(super) fn next_due(&mut self, now: Instant) -> Option<(AccountId, Due)> {
        let (now, began) = (self.moment(now), self.began);
        loop {
            let account = self.queue.pop_front()?;
            let Some(lease) = self.by_account.get_mut(&account) else { continue };
            lease.is_queued = false;
            let departure = self.departed.get(&account);
            let departure = departure.filter(|(at, _)| lease.last_renewal <= *at);
            let last_renewal = Some(lease.last_renewal).filter(|at| *at != NEVER);
            let last_renewal = last_renewal.map(|at| instant(began, at));
            let due = match (lease.is_online, now < lease.end, departure) {
                (true, false, _) => Some(Due::Expired(last_renewal)),
                (true, true, Some((at, version))) => Some(Due::Left(instant(began, *at), *version)),
                (false, true, None) => last_renewal.map(Due::Renewed),
                _ => None,
            };
            if let Some(due) = due {
                return Some((account, due));
            }
        }
    }

    /// Number of current leases.
    pub(super) fn len(&self) -> usize {
        self.by_account.len()
    }

    /// Number of users in the queue.
    pub(super) fn queued(&self) -> usize {
        self.queue.len()
    }

    fn moment(&self, at: Instant) -> Moment {
        microseconds(at.saturating_duration_since(self.began))
            - microseconds(self.began.saturating_duration_since(at))
    }
}

fn instant(began: Instant, at: Moment) -> Instant {
    let distance = Duration::from_micros(at.unsigned_abs());
    if at < 0 { began - distance } else { began + distance }
}

fn microseconds(time: Duration) -> i64 {
    time.as_micros().try_into().unwrap_or(i64::MAX)
}

impl Lease {
    fn until(end: Moment) -> Self {
        Self { end, last_renewal: NEVER, is_online: false, is_queued: false }
    }

    fn enqueue(&mut self, account: AccountId, queue: &mut VecDeque<AccountId>) {
        if !std::mem::replace(&mut self.is_queued, true) {
            queue.push_back(account);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LEASE: Duration = Duration::from_secs(15);

    fn alice() -> AccountId {
        AccountId::from_slice(&[1; 32]).unwrap()
    }

    /// Returns leases in which these users are online, and the time some seconds after their start.
    fn start(online: &[AccountId]) -> (Leases, impl Fn(u64) -> Instant + use<>) {
        let started = Instant::now();
        let at = move |seconds| started + Duration::from_secs(seconds);
        (Leases::new(LEASE, online.into(), started), at)
    }

    fn due(leases: &mut Leases, now: Instant) -> Vec<Due> {
        leases.check(now);
        std::iter::from_fn(|| leases.next_due(now)).map(|(_, due)| due).collect()
    }

    #[test]
    fn who_was_online_before_this_leader_has_a_full_lease() {
        let (mut leases, at) = start(&[alice()]);
        assert_eq!(due(&mut leases, at(14)), []);
        assert_eq!(due(&mut leases, at(15)), [Due::Expired(None)]);
        assert_eq!(due(&mut leases, at(16)), [Due::Expired(None)], "until the change is made");
        leases.observe(alice(), false, at(16));
        assert_eq!((due(&mut leases, at(17)), leases.len()), (vec![], 0));
    }

    #[test]
    fn a_renewal_moves_the_end_and_never_back() {
        let (mut leases, at) = start(&[alice()]);
        leases.renew(alice(), at(10));
        // A batch that arrived late.
        leases.renew(alice(), at(2));
        assert_eq!(due(&mut leases, at(24)), []);
        assert_eq!(due(&mut leases, at(25)), [Due::Expired(Some(at(10)))]);
    }

    #[test]
    fn who_logged_in_again_is_not_judged_by_an_earlier_lease() {
        let (mut leases, at) = start(&[alice()]);
        leases.observe(alice(), true, at(14));
        assert_eq!(due(&mut leases, at(28)), []);
        assert_eq!(due(&mut leases, at(29)), [Due::Expired(None)]);
    }

    #[test]
    fn a_renewal_counts_while_the_expiry_waits_in_the_queue() {
        let (mut leases, at) = start(&[alice()]);
        leases.check(at(15));
        leases.renew(alice(), at(16));
        assert_eq!((leases.queued(), leases.next_due(at(17))), (1, None));
    }

    #[test]
    fn renewals_of_an_offline_user_are_one_change_and_old_ones_are_none() {
        let (mut leases, at) = start(&[]);
        (1..=3).for_each(|second| leases.renew(alice(), at(second)));
        assert_eq!(due(&mut leases, at(3)), [Due::Renewed(at(3))]);
        leases.renew(alice(), at(4));
        assert_eq!((due(&mut leases, at(19)), leases.len()), (vec![], 0));
    }

    #[test]
    fn who_left_is_brought_back_only_by_what_was_heard_later() {
        let (mut leases, at) = start(&[alice()]);
        leases.renew(alice(), at(2));
        leases.leave(alice(), at(1), 7);
        assert_eq!(due(&mut leases, at(2)), [], "came back since");
        leases.leave(alice(), at(3), 7);
        assert_eq!(due(&mut leases, at(3)), [Due::Left(at(3), 7)]);
        leases.observe(alice(), false, at(3));
        // Forwarded late by another manager.
        leases.renew(alice(), at(2));
        assert_eq!(due(&mut leases, at(4)), []);
        leases.renew(alice(), at(5));
        assert_eq!(due(&mut leases, at(5)), [Due::Renewed(at(5))]);
        leases.check(at(18));
        assert!(leases.departed.is_empty(), "it is remembered for a lease");
    }

    #[test]
    fn a_lease_is_as_small_as_documented() {
        // A table is at least 7/16 full, and has one more byte for each place.
        assert!((size_of::<(AccountId, Lease)>() + 1) * 16 / 7 <= 130);
    }
}
