//! The table of keys with its records and snapshots.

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
            if self.keys.add(id(number), at(number), time, replies.len()) {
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
    assert!(Keys::read(&[(HEAD.to_vec(), head)]).is_err());
}
