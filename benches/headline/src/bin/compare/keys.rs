//! Keys and values for both systems.

use bytes::Bytes;
use raft_core::testing::Random;

/// Size of a value, in bytes: that of a small record.
pub(crate) const VALUE_BYTES: usize = 256;
/// Size of a key, in bytes.
pub(crate) const KEY_BYTES: usize = 16;
/// Number of user bytes in a write.
pub(crate) const PAIR_BYTES: usize = KEY_BYTES + VALUE_BYTES;

/// Size of the buffer from which values are cut, in bytes. It holds random letters, which
/// need no escaping in JSON. Neither system compresses them.
const POOL_BYTES: usize = 1 << 20;

/// Exponent of the zipfian distribution, as in YCSB.
const SKEW: f64 = 0.99;
/// A prime above any number of keys, so that its multiples reach each key once.
const SCATTER: u64 = 2_654_435_761;

/// Source of keys and values, reproducible from its seed.
#[derive(Clone, Debug)]
pub(crate) struct Keys {
    pool: Bytes,
    count: u64,
    seed: u64,
}

/// Random sequence of one caller.
#[derive(Clone, Debug)]
pub(crate) struct Draw {
    keys: Keys,
    random: Random,
}

impl Keys {
    /// Creates a source of `count` keys, at least one.
    pub(crate) fn new(count: u64, seed: u64) -> Keys {
        let mut random = Random::new(seed);
        let letters = (0..POOL_BYTES).map(|_| b'a' + random.below(26) as u8);
        Keys { pool: letters.collect::<Vec<u8>>().into(), count: count.max(1), seed }
    }

    pub(crate) fn count(&self) -> u64 {
        self.count
    }

    /// Returns the sequence of one caller in one measurement.
    pub(crate) fn draw(&self, measurement: u64, caller: u32) -> Draw {
        let mut random = Random::new(self.seed ^ measurement << 32 ^ u64::from(caller));
        random.number();
        Draw { keys: self.clone(), random }
    }
}

impl Draw {
    /// Returns a random number below `bound`; 0 if `bound` is 0.
    pub(crate) fn below(&mut self, bound: u64) -> u64 {
        // The distribution is sufficiently uniform, because bounds are small compared with 2^64.
        self.random.below(bound)
    }

    /// Returns a random key. All keys are equally likely.
    pub(crate) fn key(&mut self) -> String {
        let number = self.below(self.keys.count);
        key(number)
    }

    /// Returns a key by the continuous form of Zipf's law. The popular keys are not neighbours.
    pub(crate) fn zipfian_key(&mut self) -> String {
        let share = self.below(1 << 53) as f64 / (1_u64 << 53) as f64;
        let [low, high] = [0.5, self.keys.count as f64 + 0.5].map(|end| end.powf(1.0 - SKEW));
        let rank = (low + share * (high - low)).powf(1.0 / (1.0 - SKEW)).round() as u64;
        key(rank * SCATTER % self.keys.count)
    }

    /// Returns values for different keys, one from each of `count` equal parts of all keys.
    pub(crate) fn pairs(&mut self, count: u64) -> Vec<(String, Bytes)> {
        let width = (self.keys.count / count).max(1);
        (0..count).map(|part| (key(part * width + self.below(width)), self.value())).collect()
    }

    pub(crate) fn value(&mut self) -> Bytes {
        let from = self.below((POOL_BYTES - VALUE_BYTES) as u64) as usize;
        self.keys.pool.slice(from..from + VALUE_BYTES)
    }
}

/// Returns the key with the given number.
pub(crate) fn key(number: u64) -> String {
    format!("key-{number:0width$}", width = KEY_BYTES - 4)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_hundredth_of_the_zipfian_keys_gets_about_half_of_the_draws() {
        let mut draw = Keys::new(10_000, 7).draw(0, 0);
        let popular = Vec::from_iter((1..=100).map(|rank| key(rank * SCATTER % 10_000)));
        let hits = (0..10_000).filter(|_| popular.contains(&draw.zipfian_key())).count();
        assert!((5000..5500).contains(&hits), "{hits}");
    }

    #[test]
    fn the_same_seed_gives_the_same_and_another_caller_something_else() {
        let keys = Keys::new(1000, 7);
        let first = |seed, caller| {
            let mut draw = Keys::new(1000, seed).draw(1, caller);
            (draw.key(), draw.value())
        };
        assert_eq!(first(7, 0), first(7, 0));
        assert_ne!(first(7, 0), first(7, 1));
        assert_ne!(first(7, 0), first(8, 0));
        let mut draw = keys.draw(0, 0);
        for _ in 0..1000 {
            assert!(draw.key() < key(1000) && draw.value().len() == VALUE_BYTES);
        }
        assert_eq!(key(1000).len(), KEY_BYTES);
    }
}
