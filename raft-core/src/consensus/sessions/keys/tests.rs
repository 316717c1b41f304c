//! The table of keys with its records and snapshots.

use super::encoded::{EncodedKeys, verify};
use super::growth::{is_automatic, is_grown};
use super::*;

#[derive(Debug, Default, PartialEq)]
struct Table {
    keys: Keys,
    records: BTreeMap<Vec<u8>, Vec<u8>>,
}

fn id(number: u64) -> ClientId {
    u128::from(number).to_le_bytes()
}

fn at(index: u64) -> Position {
    Position { term: 1, index }
}

impl Table {
    fn new(keys: u32, keep_seconds: u32) -> Table {
        let mut table = Table::default();
        table.keys.set_limits(KeyLimits { keys, keep_seconds });
        table
    }

    /// Adds keys by number and time in one batch, and returns how many had room.
    fn batch(&mut self, keys: impl IntoIterator<Item = (u64, u64)>) -> usize {
        let (mut replies, mut records) = (Vec::<Bytes>::new(), Vec::new());
        for (number, time) in keys {
            if self.keys.add(id(number), Some(number), at(number), time, replies.len()) {
                replies
                    .push(if number == 7 { "x".repeat(2049) } else { number.to_string() }.into());
            }
        }
        self.keys.take_changes().inspect(|it| it.append_records(&replies, &mut records));
        self.keys.keep(&replies);
        for (key, value) in records {
            match value {
                Some(value) => self.records.insert(key, value),
                None => self.records.remove(&key),
            };
        }
        replies.len()
    }

    /// Checks that records and snapshot hold the table, and returns the latter.
    fn check(&self) -> Vec<u8> {
        let records: Vec<_> = self.records.clone().into_iter().rev().collect();
        assert!(Keys::read(&records).unwrap().unwrap() == self.keys);
        let (mut whole, mut image) = (Vec::new(), Vec::new());
        self.keys.append_records(&mut whole);
        let whole: BTreeMap<_, _> = whole.into_iter().map(|(k, v)| (k, v.unwrap())).collect();
        assert!(whole == self.records);
        self.keys.write(&mut image).unwrap();
        assert_eq!(image.len() as u64, self.keys.encoded_len());
        assert!(Keys::load(&mut image.as_slice()).unwrap() == self.keys);

        let (mut rest, mut copy) = (records, Vec::new());
        EncodedKeys::take(&mut rest).unwrap().unwrap().write(&mut copy).unwrap();
        assert!(rest.is_empty() && copy == image);
        image
    }
}

#[test]
fn five_thousand_keys_a_second_fit_and_none_is_forgotten_early() {
    let mut table = Table::new(10_000, 2);
    for second in 0..5 {
        let numbers = second * 5000..(second + 1) * 5000;
        assert_eq!(table.batch(numbers.map(|number| (number, number / 5))), 5000);
    }
    assert_eq!(table.batch([(25_000, 4999)]), 0);
    assert_eq!(table.keys.find(&id(14_999)), None);
    assert_eq!(table.keys.find(&id(15_000)), Some((at(15_000), Some("15000".into()))));
    table.check();
    table.keys.set_limits(KeyLimits { keys: 1, keep_seconds: 1 });
    assert_eq!(table.batch([(25_000, 6000)]), 1, "old keys take no room");
}

#[test]
fn the_table_does_not_depend_on_the_division_into_batches() {
    let keys: Vec<_> = (0..400).map(|number| (number, number * 7 + number / 150 * 5000)).collect();
    let [single, some, all] = [1, 37, 400].map(|size| {
        let mut table = Table::new(70, 1);
        let added: usize = keys.chunks(size).map(|batch| table.batch(batch.to_vec())).sum();
        (added, table.check(), table)
    });
    assert!(single.0 < keys.len() && single == some && single == all);
}

#[test]
fn the_format_is_pinned_and_damage_is_refused() {
    let mut table = Table::new(3, 2);
    table.batch([(6, 9), (7, 9)]);
    let image = table.check();
    let numbers = |numbers: [u64; 3]| numbers.map(u64::to_be_bytes).concat();
    let six = [&id(6)[..], &numbers([9, 1, 6]), b"\0\x016"].concat();
    let seven = [&id(7)[..], &numbers([9, 1, 7]), b"\xff\xff"].concat();
    let head = numbers([(3 << 32) + 2, 0, 2]);
    assert_eq!(image, [&head[..], &six, &seven].concat());
    assert!(table.records.keys().eq([&b"keys/\0\0\0\0\0\0\0\0"[..], b"session/keys"]));
    assert!((0..image.len()).all(|length| Keys::load(&mut &image[..length]).is_err()));
    assert!(Keys::load(&mut [&head[..], &six, &six].concat().as_slice()).is_err());
    assert!((0..image.len()).all(|length| verify(&mut &image[..length]).is_err()));
    assert!(verify(&mut [&head[..], &six, &six].concat().as_slice()).is_err());
    let mut surplus = Vec::from_iter(table.records.clone());
    surplus.push(([PAGE, &1_u64.to_be_bytes()].concat(), six));
    assert!(EncodedKeys::take(&mut surplus).is_err());
    assert!(Keys::read(&[(HEAD.to_vec(), head)]).is_err());
}

#[test]
fn the_new_rules_keep_a_key_for_a_day_while_there_is_room_and_never_less_than_its_minimum() {
    const DAY: u64 = 86_400_000;
    let mut table = Table::default();
    table.keys.enable_new_rules();
    assert_eq!(table.batch([(1, 0), (2, DAY - 1)]), 2);
    assert!(table.keys.find(&id(1)).is_some());
    assert_eq!(table.batch([(3, DAY)]), 1);
    assert!(table.keys.find(&id(1)).is_none());
    assert_eq!(table.batch((10..131_090).map(|number| (number, DAY + 299_998))), 131_070);
    assert_eq!(table.batch([(5, DAY + 300_000)]), 1);
    assert_eq!([2, 3].map(|number| table.keys.request_of(&id(number))), [None, Some(3)]);
}

#[test]
fn the_format_of_the_new_rules_is_pinned_and_holds_older_keys() {
    let mut table = Table::new(3, 2);
    table.keys.add_outage(100);
    table.batch([(6, 9)]);
    table.keys.enable_new_rules();
    table.keys.add_outage(5);
    table.batch([(7, 14)]);
    let numbers = |all: &[u64]| Vec::from_iter(all.iter().flat_map(|it| it.to_be_bytes()));
    let six = [&id(6)[..], &numbers(&[9, 1, 6]), b"\0\x016"].concat();
    let seven = [&id(7)[..], &numbers(&[(1 << 63) + 9, 1, 7, 7]), b"\xff\xff"].concat();
    let head = numbers(&[(1 << 63) + (3 << 32) + 2, 0, 2, 5]);
    assert_eq!(table.check(), [head, six, seven].concat());
}

/// Keys whose replies have a given length, without records.
struct Flood {
    keys: Keys,
    next: u64,
}

impl Flood {
    fn new() -> Flood {
        let mut keys = Keys::default();
        keys.enable_new_rules();
        Flood { keys, next: 0 }
    }

    /// Adds keys that must all have room.
    fn add(&mut self, count: u64, reply_bytes: usize, time: u64) {
        let replies = [Bytes::from(vec![7; reply_bytes])];
        for number in self.next..self.next + count {
            assert!(self.keys.add(number_first(number), None, at(number), time, 0), "{number}");
            self.keys.keep(&replies);
        }
        self.next += count;
    }

    /// Does what the leader does, and returns the limit.
    fn resize(&mut self, time: u64) -> u32 {
        if let Some(limits) = self.keys.usage(time).and_then(|usage| usage.wanted(time)) {
            assert!(is_automatic(limits));
            self.keys.set_limits(limits);
        }
        self.keys.limits().keys
    }
}

/// Returns an id that sorts by its number, and so is quick to insert.
fn number_first(number: u64) -> ClientId {
    u128::from(number).to_be_bytes()
}

#[test]
fn a_flood_grows_the_table_and_afterwards_it_gives_its_memory_back_and_keeps_keys_for_a_day() {
    let mut flood = Flood::new();
    flood.add(122_879, 16, 0);
    assert_eq!(flood.resize(0), 131_072);
    flood.add(1, 16, 0);
    let grown = flood.resize(0);
    assert!(grown > 3000 * 300, "{grown}");
    flood.add(25_000, 16, 0);
    assert_eq!(flood.resize(299_999), grown);

    assert_eq!(flood.resize(300_000), 131_072);
    assert_eq!(flood.keys.usage(300_000), None);
    let quiet = number_first(flood.next);
    flood.add(2000, 16, 300_000);
    assert_eq!((flood.keys.count(), flood.keys.queue.capacity()), (131_072, 131_072));
    flood.add(10_000, 16, 86_400_000);
    assert!(flood.keys.find(&quiet).is_some());
}

#[test]
fn longer_replies_lower_the_size_but_never_below_the_default() {
    let mut flood = Flood::new();
    flood.add(125_000, 0, 0);
    assert_eq!(flood.resize(0), 1_015_901);
    flood.add(5000, 2048, 0);
    let lower = u64::from(flood.resize(0));
    let each = 236 + 3 * 5000 * 2048 / 130_000;
    assert!((240 << 20..=256 << 20).contains(&(lower * each)), "{lower}");

    // Really storing such replies would take 100 MB.
    flood.keys.reply_bytes = flood.keys.count() * 1000;
    assert_eq!(flood.resize(0), 131_072);
    assert_eq!(flood.resize(0), 131_072);
}

#[test]
fn only_the_leaders_own_limits_are_changed_and_their_numbers_are_pinned() {
    let limits = |keys, keep_seconds| KeyLimits { keys, keep_seconds };
    assert!(is_grown(limits(163_855, 300)) && is_grown(limits(1_015_901, 300)));
    for (keys, keep_seconds) in
        [(131_072, 301), (131_084, 300), (262_144, 300), (1_015_901, 60), (1_048_672, 300)]
    {
        assert!(!is_automatic(limits(keys, keep_seconds)), "{keys}");
    }

    let mut flood = Flood::new();
    flood.keys.set_limits(limits(4, 300));
    flood.add(4, 0, 0);
    assert_eq!([0, 300_000].map(|time| flood.resize(time)), [4, 4]);
}
