//! Table of idempotency keys: a queue in the order of the log, from which keys leave only by age.
//!
//! Keys are numbered as they arrive, and stored 32 to a record, because a snapshot copies every
//! record while entries wait. All numbers are big-endian.
//!
//! | record | value |
//! |---|---|
//! | `session/keys` | head: the two limits (4 bytes each), first number and count (8 each) |
//! | `keys/`, page (8 bytes) | per key: id, log time, term, index, reply length (2 bytes), reply |
//!
//! A snapshot has the head and then all keys. A program without this table takes the head's record
//! for a damaged session, so it never continues from such a state.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io::{self, Read, Write};

use bytes::Bytes;
use raft_core_types::position::Position;
use telegraph_proto::raft::KeyLimits;

use crate::consensus::apply::sessions::limits::LIMITS;
use crate::consensus::apply::sessions::record::{ClientId, RecordChange};

/// Highest limit of keys, at which the table takes several gigabytes.
pub(crate) const KEYS_MAX: u32 = 1 << 25;
/// Maximum size of the encoded table, in bytes.
pub(crate) const KEYS_MAX_BYTES: u64 =
    HEAD_BYTES + KEYS_MAX as u64 * (KEY_BYTES + LIMITS.reply_bytes as u64);
/// Key of the head's record.
pub(crate) const HEAD: &[u8] = b"session/keys";

const PAGE: &[u8] = b"keys/";
const PAGE_KEYS: u64 = 32;
const HEAD_BYTES: u64 = 24;
/// Size of an encoded key without its reply.
const KEY_BYTES: u64 = 42;
/// Length that stands for a reply that was too long.
const OMITTED: u16 = u16::MAX;
/// Maximum number of old keys removed with one command, so that no transaction removes all.
const SWEPT_PER_COMMAND: usize = 16;

/// Table of keys.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Keys {
    limits: KeyLimits,
    /// Number of the oldest key.
    first: u64,
    queue: VecDeque<Key>,
    numbers: BTreeMap<ClientId, u64>,
    /// Index of the reply in the current batch, by the number of each key that the batch added.
    unanswered: BTreeMap<u64, usize>,
    changed_pages: BTreeSet<u64>,
    has_new_limits: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Key {
    id: ClientId,
    time_unix_ms: u64,
    position: Position,
    /// `None` until the state machine has replied, and if the reply was too long.
    reply: Option<Box<[u8]>>,
}

/// Changes that a batch made to the table.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct KeyChanges {
    head: Vec<u8>,
    pages: Vec<Page>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Page {
    number: u64,
    /// Encoded keys of earlier batches.
    answered: Vec<u8>,
    /// Keys of this batch, each with the index of its reply.
    unanswered: Vec<(Key, usize)>,
}

impl Keys {
    /// Sets the limits, also for the keys in the table.
    pub(crate) fn set_limits(&mut self, limits: KeyLimits) {
        self.limits = KeyLimits { keys: limits.keys.clamp(1, KEYS_MAX), ..limits };
        self.has_new_limits = true;
    }

    pub(crate) fn limits(&self) -> KeyLimits {
        self.limits
    }

    pub(crate) fn count(&self) -> u64 {
        self.queue.len() as u64
    }

    /// Returns the log time until which there is no room for a new key, or 0.
    pub(crate) fn full_until(&self) -> u64 {
        let oldest = self.queue.front().filter(|_| self.count() >= self.limits.keys.into());
        let keep_ms = u64::from(self.limits.keep_seconds) * 1000;
        oldest.map_or(0, |key| key.time_unix_ms.saturating_add(keep_ms))
    }

    /// Returns the position and the reply of the command that was applied under a key.
    pub(crate) fn find(&self, id: &ClientId) -> Option<(Position, Option<Bytes>)> {
        let key = self.queue.get(self.place(*self.numbers.get(id)?)?)?;
        Some((key.position, key.reply.as_deref().map(Bytes::copy_from_slice)))
    }

    /// Adds an unknown key whose reply is the `nth` of the batch. Returns `false` if there is no
    /// room.
    pub(crate) fn add(&mut self, id: ClientId, at: Position, now_ms: u64, nth: usize) -> bool {
        let keep_ms = u64::from(self.limits.keep_seconds) * 1000;
        let is_old = |key: &mut Key| key.time_unix_ms.saturating_add(keep_ms) <= now_ms;
        for _ in 0..SWEPT_PER_COMMAND {
            let Some(old) = self.queue.pop_front_if(is_old) else { break };
            self.numbers.remove(&old.id);
            self.changed_pages.insert(self.first / PAGE_KEYS);
            self.first += 1;
        }
        // Old keys that await their removal after a limit was lowered take no room.
        if self.count() >= self.limits.keys.into() && !self.queue.front_mut().is_some_and(is_old) {
            return false;
        }
        let number = self.first + self.count();
        self.queue.push_back(Key { id, time_unix_ms: now_ms, position: at, reply: None });
        self.numbers.insert(id, number);
        self.unanswered.insert(number, nth);
        self.changed_pages.insert(number / PAGE_KEYS);
        true
    }

    /// Takes the changes since the last call, if there are any.
    pub(crate) fn take_changes(&mut self) -> Option<KeyChanges> {
        let pages = std::mem::take(&mut self.changed_pages);
        let has_changed = std::mem::take(&mut self.has_new_limits) || !pages.is_empty();
        has_changed.then(|| self.changes(pages.into_iter()))
    }

    /// Stores the state machine's replies to the batch.
    pub(crate) fn keep(&mut self, replies: &[Bytes]) {
        for (number, nth) in std::mem::take(&mut self.unanswered) {
            if let Some(key) = self.place(number).and_then(|place| self.queue.get_mut(place)) {
                key.reply = kept_reply(replies, nth).map(Box::from);
            }
        }
    }

    /// Appends the whole table as records.
    pub(crate) fn append_records(&self, records: &mut Vec<RecordChange>) {
        let pages = self.first / PAGE_KEYS..(self.first + self.count()).div_ceil(PAGE_KEYS);
        self.changes(pages).append_records(&[], records);
    }

    /// Decodes the table from the engine's records; `None` if no limits were ever set.
    pub(crate) fn read(records: &[(Vec<u8>, Vec<u8>)]) -> io::Result<Option<Keys>> {
        let Some((_, head)) = records.iter().find(|(key, _)| key == HEAD) else { return Ok(None) };
        let mut pages: Vec<_> = records.iter().filter(|(key, _)| key.starts_with(PAGE)).collect();
        pages.sort_unstable();
        let (mut pages, mut page) = (pages.into_iter(), &[][..]);
        let keys = Keys::decode(&mut head.as_slice(), |_| {
            if page.is_empty() {
                page = pages.next().map_or(page, |(_, value)| value.as_slice());
            }
            Key::decode(&mut page)
        })?;
        check(page.is_empty() && pages.next().is_none())?;
        Ok(Some(keys))
    }

    /// Returns the number of bytes that [`Keys::write`] writes.
    pub(crate) fn encoded_len(&self) -> u64 {
        let replies = self.queue.iter().filter_map(|key| Some(key.reply.as_ref()?.len() as u64));
        HEAD_BYTES + self.count() * KEY_BYTES + replies.sum::<u64>()
    }

    /// Writes the table into a snapshot.
    pub(crate) fn write(&self, to: &mut dyn Write) -> io::Result<()> {
        to.write_all(&self.head())?;
        let mut pages = self.first / PAGE_KEYS..=(self.first + self.count()) / PAGE_KEYS;
        pages.try_for_each(|number| to.write_all(&self.page(number).answered))
    }

    /// Decodes the table of a snapshot.
    pub(crate) fn load(from: &mut impl Read) -> io::Result<Keys> {
        Keys::decode(from, Key::decode)
    }

    fn decode<R: Read>(
        from: &mut R,
        mut next: impl FnMut(&mut R) -> io::Result<Key>,
    ) -> io::Result<Keys> {
        let [keys, keep_seconds] = [take(from)?, take(from)?].map(u32::from_be_bytes);
        let [first, count] = [take(from)?, take(from)?].map(u64::from_be_bytes);
        check((1..=KEYS_MAX).contains(&keys) && count <= KEYS_MAX.into() && first < u64::MAX / 2)?;
        let queue = (0..count).map(|_| next(from)).collect::<io::Result<VecDeque<_>>>()?;
        let numbers: BTreeMap<_, _> = queue.iter().map(|key| key.id).zip(first..).collect();
        check(numbers.len() == queue.len())?;
        let limits = KeyLimits { keys, keep_seconds };
        Ok(Keys { limits, first, queue, numbers, ..Keys::default() })
    }

    fn place(&self, number: u64) -> Option<usize> {
        usize::try_from(number.checked_sub(self.first)?).ok()
    }

    fn head(&self) -> Vec<u8> {
        let limits = [self.limits.keys, self.limits.keep_seconds].map(u32::to_be_bytes);
        let range = [self.first, self.count()].map(u64::to_be_bytes);
        [limits.as_flattened(), range.as_flattened()].concat()
    }

    fn changes(&self, pages: impl Iterator<Item = u64>) -> KeyChanges {
        KeyChanges { head: self.head(), pages: pages.map(|number| self.page(number)).collect() }
    }

    fn page(&self, number: u64) -> Page {
        let mut page = Page { number, answered: Vec::new(), unanswered: Vec::new() };
        for number in number * PAGE_KEYS..(number + 1) * PAGE_KEYS {
            let key = self.place(number).and_then(|place| self.queue.get(place));
            match (key, self.unanswered.get(&number)) {
                (Some(key), Some(nth)) => page.unanswered.push((key.clone(), *nth)),
                (Some(key), None) => key.encode(key.reply.as_deref(), &mut page.answered),
                (None, _) => {}
            }
        }
        page
    }
}

impl KeyChanges {
    /// Appends the changes as records, given the state machine's replies to the batch.
    pub(crate) fn append_records(&self, replies: &[Bytes], records: &mut Vec<RecordChange>) {
        records.push((HEAD.to_vec(), Some(self.head.clone())));
        for page in &self.pages {
            let mut value = page.answered.clone();
            for (key, nth) in &page.unanswered {
                key.encode(kept_reply(replies, *nth), &mut value);
            }
            let name = [PAGE, &page.number.to_be_bytes()].concat();
            records.push((name, (!value.is_empty()).then_some(value)));
        }
    }
}

impl Key {
    fn encode(&self, reply: Option<&[u8]>, to: &mut Vec<u8>) {
        to.extend_from_slice(&self.id);
        for number in [self.time_unix_ms, self.position.term, self.position.index] {
            to.extend_from_slice(&number.to_be_bytes());
        }
        to.extend_from_slice(&reply.map_or(OMITTED, |reply| reply.len() as u16).to_be_bytes());
        to.extend_from_slice(reply.unwrap_or_default());
    }

    fn decode(from: &mut impl Read) -> io::Result<Key> {
        let id = take(from)?;
        let [time_unix_ms, term, index] =
            [take(from)?, take(from)?, take(from)?].map(u64::from_be_bytes);
        let reply = match u16::from_be_bytes(take(from)?) {
            OMITTED => None,
            length => {
                check(usize::from(length) <= LIMITS.reply_bytes)?;
                let mut reply = vec![0; length.into()];
                from.read_exact(&mut reply)?;
                Some(reply.into())
            }
        };
        Ok(Key { id, time_unix_ms, position: Position { term, index }, reply })
    }
}

fn kept_reply(replies: &[Bytes], nth: usize) -> Option<&[u8]> {
    replies.get(nth).map(|reply| &**reply).filter(|reply| reply.len() <= LIMITS.reply_bytes)
}

fn take<const N: usize>(from: &mut impl Read) -> io::Result<[u8; N]> {
    let mut bytes = [0; N];
    from.read_exact(&mut bytes)?;
    Ok(bytes)
}

fn check(holds: bool) -> io::Result<()> {
    let damaged = || io::Error::new(io::ErrorKind::InvalidData, "the table of keys is damaged");
    holds.then_some(()).ok_or_else(damaged)
}
