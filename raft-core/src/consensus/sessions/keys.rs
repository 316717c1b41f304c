//! Table of idempotency keys: a queue in the order of the log, from which keys leave only by age.
//!
//! Keys are numbered as they arrive, and stored 32 to a record, because a snapshot copies every
//! record while entries wait. All numbers are big-endian.
//!
//! | record | value |
//! |---|---|
//! | `session/keys` | head: the two limits (4 bytes each), first number and count (8 each) |
//! | `keys/`, page (8 bytes) | per key: id, time, term, index, reply length (2 bytes), reply |
//!
//! A snapshot has the head and then all keys. A program without this table takes the head's record
//! for a damaged session, so it never continues from such a state.
//!
//! Under the rules of 0.1.2, the highest bit of the first limit is set, which older programs
//! refuse, and the head ends with the length of all outages (8 bytes). If the highest bit of a
//! key's time is set, the hash of its request (8 bytes) follows the index.

pub(crate) mod encoded;
pub(crate) mod growth;

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io::{self, Read, Write};

use bytes::Bytes;
use raft_core_wire::position::Position;
use telegraph_proto::raft::KeyLimits;

use crate::consensus::sessions::limits::LIMITS;
use crate::consensus::sessions::record::{ClientId, RecordChange};

/// Highest limit of keys, at which the table takes several gigabytes.
pub(crate) const KEYS_MAX: u32 = 1 << 25;
/// Maximum size of the encoded table, in bytes.
pub(crate) const KEYS_MAX_BYTES: u64 =
    HEAD_BYTES + 8 + KEYS_MAX as u64 * (KEY_BYTES + 8 + LIMITS.reply_bytes as u64);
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

/// Is added to the id of a released key, with its number. It is far from any id that a caller may
/// have counted up.
const RELEASED: u128 = 0x9e37_79b9_7f4a_7c15 << 64;

const HAS_OUTAGES: u32 = 1 << 31;
const HAS_REQUEST: u64 = 1 << 63;

/// Limits of a cluster that has set none: the places and the minimum of keys that are sessions.
pub(crate) const DEFAULT_LIMITS: KeyLimits =
    KeyLimits { keys: LIMITS.sessions as u32, keep_seconds: (LIMITS.idle_ms / 1000) as u32 };

/// Table of keys.
///
/// Invariants:
/// - `queue` is in the order of the log, and so of time. The key at place `n` has the number
///   `first + n`, and `numbers` has exactly the ids in `queue`.
/// - `reply_bytes` is the length of all replies in `queue`.
/// - No key leaves before `keep_seconds` have passed. A full table refuses new keys instead.
/// - With the default limits of 0.1.2, a key under a day old leaves only if its room is needed.
/// - Times are log time less `outages_ms`. That clock never goes back, because each outage is part
///   of one step of log time.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Keys {
    limits: KeyLimits,
    /// Number of the oldest key.
    first: u64,
    queue: VecDeque<Key>,
    numbers: BTreeMap<ClientId, u64>,
    reply_bytes: u64,
    /// Index of the reply in the current batch, by the number of each key that the batch added.
    unanswered: BTreeMap<u64, usize>,
    changed_pages: BTreeSet<u64>,
    has_new_head: bool,
    /// Log time in which no caller could be served. It is counted under the rules of 0.1.2, and
    /// `None` before.
    outages_ms: Option<u64>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Key {
    id: ClientId,
    time_unix_ms: u64,
    position: Position,
    /// Hash of the request, if its entry had one under the rules of 0.1.2.
    request: Option<u64>,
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
        self.has_new_head = true;
    }

    /// Switches to the rules of 0.1.2. Repeating it changes nothing.
    pub(crate) fn enable_new_rules(&mut self) {
        if self.limits.keys == 0 {
            self.limits = DEFAULT_LIMITS;
        }
        self.outages_ms.get_or_insert(0);
        self.has_new_head = true;
    }

    pub(crate) fn outages_ms(&self) -> Option<u64> {
        self.outages_ms
    }

    /// Counts log time in which no caller could be served.
    pub(crate) fn add_outage(&mut self, length_ms: u64) {
        if let Some(all) = self.outages_ms.as_mut().filter(|_| length_ms > 0) {
            *all = all.saturating_add(length_ms);
            self.has_new_head = true;
        }
    }

    /// Returns the hash of the request that was applied under a key.
    pub(crate) fn request_of(&self, id: &ClientId) -> Option<u64> {
        self.queue.get(self.place(*self.numbers.get(id)?)?)?.request
    }

    pub(crate) fn limits(&self) -> KeyLimits {
        self.limits
    }

    pub(crate) fn count(&self) -> u64 {
        self.queue.len() as u64
    }

    /// Returns the log time until which there is no room for a new key, or 0.
    pub(crate) fn full_until(&self) -> u64 {
        self.kept_until(self.queue.front().filter(|_| self.count() >= self.limits.keys.into()))
    }

    /// Returns the log time until which three quarters of the room are taken, or 0. Keys that would
    /// give way to new ones do not count.
    pub(crate) fn scarce_until(&self) -> u64 {
        self.young_until(self.limits.keys - self.limits.keys / 4)
    }

    /// Returns the log time until which that many keys cannot give way to new ones, or 0.
    fn young_until(&self, keys: u32) -> u64 {
        let place = self.queue.len().checked_sub(keys as usize);
        self.kept_until(place.and_then(|place| self.queue.get(place)))
    }

    fn kept_until(&self, key: Option<&Key>) -> u64 {
        let keep_ms = u64::from(self.limits.keep_seconds) * 1000;
        let ahead_ms = keep_ms.saturating_add(self.outages_ms.unwrap_or(0));
        key.map_or(0, |key| key.time_unix_ms.saturating_add(ahead_ms))
    }

    /// Returns the position and the reply of the command that was applied under a key.
    pub(crate) fn find(&self, id: &ClientId) -> Option<(Position, Option<Bytes>)> {
        let key = self.queue.get(self.place(*self.numbers.get(id)?)?)?;
        Some((key.position, key.reply.as_deref().map(Bytes::copy_from_slice)))
    }

    /// Makes a key unknown again if it was used at this position. Keys leave only by age, so its
    /// place stays in the queue, under an id that no other place has.
    pub(crate) fn release(&mut self, id: &ClientId, used_at: Position) {
        let Some(&number) = self.numbers.get(id) else { return };
        let key = self.place(number).and_then(|place| self.queue.get_mut(place));
        let Some(key) = key.filter(|key| key.position == used_at) else { return };

        while self.numbers.contains_key(&key.id) {
            key.id = u128::from_be_bytes(key.id)
                .wrapping_add(RELEASED + u128::from(number))
                .to_be_bytes();
        }
        self.numbers.remove(id);
        self.numbers.insert(key.id, number);
        self.changed_pages.insert(number / PAGE_KEYS);
    }

    /// Adds an unknown key whose reply is the `nth` of the batch. Returns `false` if there is no
    /// room.
    pub(crate) fn add(
        &mut self,
        id: ClientId,
        request: Option<u64>,
        at: Position,
        log_time_ms: u64,
        nth: usize,
    ) -> bool {
        // The stored time has no room for the top bit.
        let now_ms = log_time_ms.saturating_sub(self.outages_ms.unwrap_or(0)).min(!HAS_REQUEST);
        let keep_ms = u64::from(self.limits.keep_seconds) * 1000;
        let is_old = |key: &mut Key| key.time_unix_ms.saturating_add(keep_ms) <= now_ms;
        for _ in 0..SWEPT_PER_COMMAND {
            let has_room = self.count() < self.limits.keys.into();
            let has_defaults = self.outages_ms.is_some() && self.limits == DEFAULT_LIMITS;
            let stays_ms = if has_defaults && has_room { LIMITS.lifetime_ms } else { keep_ms };
            let leaves = |key: &mut Key| key.time_unix_ms.saturating_add(stays_ms) <= now_ms;
            let Some(old) = self.queue.pop_front_if(leaves) else { break };
            self.numbers.remove(&old.id);
            self.reply_bytes -= old.reply_bytes();
            self.changed_pages.insert(self.first / PAGE_KEYS);
            self.first += 1;
        }
        // A table whose limit was lowered gives its memory back as it empties.
        let places = (self.queue.len() + 1).max(self.limits.keys as usize);
        self.queue.shrink_to(places.next_power_of_two());

        // Old keys that await their removal after a limit was lowered take no room.
        if self.count() >= self.limits.keys.into() && !self.queue.front_mut().is_some_and(is_old) {
            return false;
        }
        let number = self.first + self.count();
        let request = self.outages_ms.and(request);
        self.queue.push_back(Key { id, time_unix_ms: now_ms, position: at, request, reply: None });
        self.numbers.insert(id, number);
        self.unanswered.insert(number, nth);
        self.changed_pages.insert(number / PAGE_KEYS);
        true
    }

    /// Takes the changes since the last call, if there are any.
    pub(crate) fn take_changes(&mut self) -> Option<KeyChanges> {
        let pages = std::mem::take(&mut self.changed_pages);
        let has_changed = std::mem::take(&mut self.has_new_head) || !pages.is_empty();
        let pages = pages.into_iter().map(|number| self.page(number));
        has_changed.then(|| KeyChanges { head: self.head(), pages: pages.collect() })
    }

    /// Stores the state machine's replies to the batch.
    pub(crate) fn keep(&mut self, replies: &[Bytes]) {
        for (number, nth) in std::mem::take(&mut self.unanswered) {
            if let Some(key) = self.place(number).and_then(|place| self.queue.get_mut(place)) {
                key.reply = kept_reply(replies, nth).map(Box::from);
                self.reply_bytes += key.reply_bytes();
            }
        }
    }

    /// Appends the whole table as records.
    pub(crate) fn append_records(&self, records: &mut Vec<RecordChange>) {
        let pages = self.first / PAGE_KEYS..(self.first + self.count()).div_ceil(PAGE_KEYS);
        records.push((HEAD.to_vec(), Some(self.head())));
        records.extend(pages.map(|number| self.page(number).record(&[])));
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
        self.head().len() as u64 + self.queue.iter().map(Key::encoded_len).sum::<u64>()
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
        let (empty, count) = Keys::decode_head(from)?;
        let queue = (0..count).map(|_| next(from)).collect::<io::Result<VecDeque<_>>>()?;
        let numbers: BTreeMap<_, _> = queue.iter().map(|key| key.id).zip(empty.first..).collect();
        check(numbers.len() == queue.len())?;
        let reply_bytes = queue.iter().map(Key::reply_bytes).sum();
        Ok(Keys { queue, numbers, reply_bytes, ..empty })
    }

    /// Returns the table without its keys, and their number.
    fn decode_head(from: &mut impl Read) -> io::Result<(Keys, u64)> {
        let [keys, keep_seconds] = [take(from)?, take(from)?].map(u32::from_be_bytes);
        let [first, count] = [take(from)?, take(from)?].map(u64::from_be_bytes);
        let outages_ms = take_if(keys & HAS_OUTAGES != 0, from)?;
        let keys = keys & !HAS_OUTAGES;
        check((1..=KEYS_MAX).contains(&keys) && count <= KEYS_MAX.into() && first < u64::MAX / 2)?;
        let limits = KeyLimits { keys, keep_seconds };
        Ok((Keys { limits, first, outages_ms, ..Keys::default() }, count))
    }

    fn place(&self, number: u64) -> Option<usize> {
        usize::try_from(number.checked_sub(self.first)?).ok()
    }

    fn head(&self) -> Vec<u8> {
        let keys = self.limits.keys | self.outages_ms.map_or(0, |_| HAS_OUTAGES);
        let limits = [keys, self.limits.keep_seconds].map(u32::to_be_bytes);
        let range = [self.first, self.count()].map(u64::to_be_bytes);
        let outages = self.outages_ms.map(u64::to_be_bytes);
        [limits.as_flattened(), range.as_flattened(), outages.as_slice().as_flattened()].concat()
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
        records.extend(self.pages.iter().map(|page| page.record(replies)));
    }
}

impl Page {
    fn record(&self, replies: &[Bytes]) -> RecordChange {
        let mut value = self.answered.clone();
        for (key, nth) in &self.unanswered {
            key.encode(kept_reply(replies, *nth), &mut value);
        }
        let name = [PAGE, &self.number.to_be_bytes()].concat();
        (name, (!value.is_empty()).then_some(value))
    }
}

impl Key {
    fn reply_bytes(&self) -> u64 {
        self.reply.as_ref().map_or(0, |reply| reply.len() as u64)
    }

    fn encoded_len(&self) -> u64 {
        KEY_BYTES + self.request.map_or(0, |_| 8) + self.reply_bytes()
    }

    fn encode(&self, reply: Option<&[u8]>, to: &mut Vec<u8>) {
        to.extend_from_slice(&self.id);
        let time = self.time_unix_ms & !HAS_REQUEST | self.request.map_or(0, |_| HAS_REQUEST);
        for number in [time, self.position.term, self.position.index].iter().chain(&self.request) {
            to.extend_from_slice(&number.to_be_bytes());
        }
        to.extend_from_slice(&reply.map_or(OMITTED, |reply| reply.len() as u16).to_be_bytes());
        to.extend_from_slice(reply.unwrap_or_default());
    }

    fn decode(from: &mut impl Read) -> io::Result<Key> {
        let id = take(from)?;
        let [time, term, index] = [take(from)?, take(from)?, take(from)?].map(u64::from_be_bytes);
        let request = take_if(time & HAS_REQUEST != 0, from)?;
        let time_unix_ms = time & !HAS_REQUEST;
        let reply = match u16::from_be_bytes(take(from)?) {
            OMITTED => None,
            length => {
                check(usize::from(length) <= LIMITS.reply_bytes)?;
                let mut reply = vec![0; length.into()];
                from.read_exact(&mut reply)?;
                Some(reply.into())
            }
        };
        Ok(Key { id, time_unix_ms, position: Position { term, index }, request, reply })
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

fn take_if(is_present: bool, from: &mut impl Read) -> io::Result<Option<u64>> {
    is_present.then(|| take(from).map(u64::from_be_bytes)).transpose()
}

fn check(holds: bool) -> io::Result<()> {
    let damaged = || io::Error::new(io::ErrorKind::InvalidData, "the table of keys is damaged");
    holds.ok_or_else(damaged)
}
