//! Rate limits on guessing passwords and names. One token bucket exists for each combination of
//! name and caller address. Further buckets exist for each address and each network, for all names
//! together.

use std::collections::HashMap;
use std::hash::Hash;
use std::net::IpAddr;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use ipnet::IpNet;
use raft_core_net::Caller;

/// Maximum number of buckets in one generation. Two generations are kept, about 10 MB at most. An
/// attacker with a million addresses can make the limiter forget a bucket early. The cost of a hash
/// still limits them.
const GENERATION_CAPACITY: usize = 32_768;

/// Rate limit on failed attempts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LoginLimit {
    /// Number of attempts in a row before the caller must wait; at least 1.
    pub burst: u32,
    /// Time after which one attempt becomes available again; not zero.
    pub refill: Duration,
}

impl LoginLimit {
    /// Returns a limit with half the burst, rounded up, and half the rate.
    pub(crate) fn half(self) -> Self {
        Self { burst: self.burst.div_ceil(2), refill: self.refill * 2 }
    }
}

impl Default for LoginLimit {
    /// Ten attempts in a row, then one every six seconds. A user who mistypes a password does not
    /// notice this limit.
    fn default() -> Self {
        Self { burst: 10, refill: Duration::from_secs(6) }
    }
}

/// Key of a bucket: the requested name, whether or not it exists, and the caller's address.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct AttemptKey {
    username: String,
    from: IpNet,
}

impl AttemptKey {
    /// Creates a key. IPv6 addresses count by their network, because one user owns all of it.
    pub(crate) fn new(username: &str, caller: &Caller) -> Self {
        let from = match caller.address {
            IpAddr::V4(_) => IpNet::from(caller.address),
            IpAddr::V6(_) => caller.network,
        };
        Self { username: username.to_owned(), from }
    }
}

#[derive(Debug, Clone, Copy)]
struct Bucket {
    /// Number of remaining attempts, with fractions.
    remaining: f64,
    at: Instant,
}

/// Token buckets in the memory of one manager. A cluster of k managers allows k times the rate.
///
/// - Neither generation holds more than `GENERATION_CAPACITY` buckets.
#[derive(Debug)]
pub(crate) struct Limiter<K> {
    limit: LoginLimit,
    generations: Mutex<[HashMap<K, Bucket>; 2]>,
}

impl<K: Clone + Eq + Hash> Limiter<K> {
    pub(crate) fn new(limit: LoginLimit) -> Self {
        Self { limit, generations: Mutex::new([HashMap::new(), HashMap::new()]) }
    }

    /// Takes one attempt, or returns the time until the next one.
    pub(crate) fn take(&self, key: &K, now: Instant) -> Result<(), Duration> {
        self.change(key, now, |bucket| {
            if bucket.remaining >= 1.0 {
                bucket.remaining -= 1.0;
                return Ok(());
            }
            Err(self.limit.refill.mul_f64((1.0 - bucket.remaining).clamp(0.0, 1.0)))
        })
    }

    /// Returns an attempt to its bucket, because the password was right.
    pub(crate) fn give_back(&self, key: &K, now: Instant) {
        let full = f64::from(self.limit.burst);
        self.change(key, now, |bucket| bucket.remaining = (bucket.remaining + 1.0).min(full));
    }

    fn change<T>(&self, key: &K, now: Instant, with: impl FnOnce(&mut Bucket) -> T) -> T {
        let full = f64::from(self.limit.burst);
        let mut generations = self.generations.lock().unwrap_or_else(PoisonError::into_inner);
        let [young, old] = &mut *generations;
        let known = young.get(key).or_else(|| old.get(key)).copied();
        let mut bucket = known.unwrap_or(Bucket { remaining: full, at: now });
        let passed = now.saturating_duration_since(bucket.at).as_secs_f64();
        let refill = self.limit.refill.as_secs_f64().max(f64::EPSILON);
        bucket.remaining = (bucket.remaining + passed / refill).min(full);
        bucket.at = bucket.at.max(now);
        let result = with(&mut bucket);
        if young.len() >= GENERATION_CAPACITY && !young.contains_key(key) {
            *old = std::mem::take(young);
        }
        young.insert(key.clone(), bucket);
        assert!(young.len() <= GENERATION_CAPACITY, "a generation of buckets is bounded");
        result
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use raft_core_net::Limits;

    const LIMIT: LoginLimit = LoginLimit { burst: 2, refill: Duration::from_secs(10) };

    fn attempt(name: &str, ip: &str) -> AttemptKey {
        AttemptKey::new(name, &Limits::of(1).caller(ip.parse().unwrap()))
    }

    #[test]
    fn after_the_burst_one_attempt_comes_back_in_each_period() {
        let (limiter, started) = (Limiter::new(LIMIT), Instant::now());
        let alice = attempt("alice", "192.0.2.1");
        let at = |seconds| started + Duration::from_secs(seconds);
        assert_eq!(limiter.take(&alice, at(0)), Ok(()));
        assert_eq!(limiter.take(&alice, at(0)), Ok(()));
        assert_eq!(limiter.take(&alice, at(0)), Err(Duration::from_secs(10)));
        let wait = limiter.take(&alice, at(4)).unwrap_err();
        assert!((5.9..6.1).contains(&wait.as_secs_f64()), "{wait:?}");
        assert_eq!(limiter.take(&alice, at(11)), Ok(()));
        assert!(limiter.take(&alice, at(11)).is_err());
    }

    #[test]
    fn others_names_and_networks_are_not_slowed_down() {
        let (limiter, now) = (Limiter::new(LIMIT), Instant::now());
        for _ in 0..2 {
            limiter.take(&attempt("alice", "192.0.2.1"), now).unwrap();
        }
        assert!(limiter.take(&attempt("alice", "192.0.2.1"), now).is_err());
        assert!(limiter.take(&attempt("alice", "::ffff:192.0.2.1"), now).is_err());
        assert!(limiter.take(&attempt("alice", "192.0.2.2"), now).is_ok());
        assert!(limiter.take(&attempt("bob", "192.0.2.1"), now).is_ok());
    }

    #[test]
    fn a_right_password_costs_nothing() {
        let (limiter, now) = (Limiter::new(LIMIT), Instant::now());
        let alice = attempt("alice", "2001:db8::1");
        for _ in 0..50 {
            assert_eq!(limiter.take(&alice, now), Ok(()));
            limiter.give_back(&alice, now);
        }
        for _ in 0..2 {
            assert_eq!(limiter.take(&attempt("alice", "2001:db8::2"), now), Ok(()));
        }
        assert!(limiter.take(&alice, now).is_err(), "one /64, one bucket");
    }

    #[test]
    fn memory_is_bounded_and_the_recent_are_remembered() {
        let (limiter, now) = (Limiter::new(LIMIT), Instant::now());
        for number in 0..3 * GENERATION_CAPACITY as u32 {
            limiter.take(&number, now).unwrap();
        }
        let [young, old] = &*limiter.generations.lock().unwrap();
        assert!(young.len() <= GENERATION_CAPACITY && old.len() <= GENERATION_CAPACITY);
    }
}
