//! Operations on registers as their callers saw them, and the check that they are linearizable
//! (Herlihy and Wing 1990).
//!
//! Each written value is unique, and higher than those of all writes that began before. A register
//! takes a value only if it is above its own, and so it only rises. The values thus give the order
//! of the writes. The check needs no search, and uses nothing that the managers say about their
//! log.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::sync::{Mutex, MutexGuard};

/// Outcome of an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// A write that has taken effect.
    Written,
    /// A write without effect, because the register had a higher value.
    Overtaken,
    /// A write that has certainly no effect.
    Refused,
    /// No answer: a write may take effect at any later time.
    Unknown,
    /// A read, with its value.
    Read(u64),
}

/// An operation. Times count the beginnings and ends of all operations. The value of a write is the
/// time of its beginning, and that of a register is 0 at first.
#[derive(Clone, Copy, Debug)]
pub struct Operation {
    pub began: u64,
    ended: u64,
    register: usize,
    manager: u8,
    is_write: bool,
    outcome: Outcome,
}

#[derive(Default)]
pub struct History(Mutex<Record>);

#[derive(Default)]
struct Record {
    now: u64,
    /// By the time of their beginning.
    operations: BTreeMap<u64, Operation>,
    /// Beginning of the newest acknowledged write at each manager.
    written: BTreeMap<u8, u64>,
    /// Number of acknowledged writes.
    writes: u64,
}

impl History {
    pub fn now(&self) -> u64 {
        self.lock().now
    }

    /// Returns the number of acknowledged writes.
    pub fn writes(&self) -> u64 {
        self.lock().writes
    }

    /// Records an operation before it is sent.
    pub fn begin(&self, register: usize, manager: u8, is_write: bool) -> Operation {
        let mut record = self.lock();
        record.now += 1;
        let (began, ended, outcome) = (record.now, u64::MAX, Outcome::Unknown);
        let operation = Operation { began, ended, register, manager, is_write, outcome };
        record.operations.insert(began, operation);
        operation
    }

    pub fn end(&self, operation: Operation, outcome: Outcome) {
        let mut record = self.lock();
        record.now += 1;
        let ended = record.now;
        record.operations.insert(operation.began, Operation { ended, outcome, ..operation });
        if outcome == Outcome::Written {
            record.writes += 1;
            let newest = record.written.entry(operation.manager).or_default();
            *newest = operation.began.max(*newest);
        }
    }

    /// Returns the managers that have acknowledged a write which began after a time.
    pub fn writers_since(&self, time: u64) -> Vec<u8> {
        self.lock().written.iter().filter(|(_, began)| **began > time).map(|it| *it.0).collect()
    }

    /// Returns the number of reads and writes that took place, or the first anomaly.
    pub fn check(&self) -> Result<usize, String> {
        let mut registers: BTreeMap<usize, Vec<Operation>> = BTreeMap::new();
        for operation in self.lock().operations.values() {
            registers.entry(operation.register).or_default().push(*operation);
        }
        registers.values().map(|operations| check_register(operations)).sum()
    }

    /// Returns a line for each operation.
    pub fn lines(&self) -> String {
        let mut lines = String::new();
        self.lock().operations.values().for_each(|it| writeln!(lines, "{it:?}").unwrap());
        lines
    }

    fn lock(&self) -> MutexGuard<'_, Record> {
        self.0.lock().unwrap()
    }
}

/// Checks the operations of one register, which are ordered by their beginning.
fn check_register(operations: &[Operation]) -> Result<usize, String> {
    let may_take_effect =
        |it: &&Operation| matches!(it.outcome, Outcome::Written | Outcome::Unknown);
    let writes = operations.iter().filter(|it| it.is_write).filter(may_take_effect);
    let writes: BTreeMap<u64, &Operation> = writes.map(|it| (it.began, it)).collect();
    // By the end of an operation: the least value that the register has from then on.
    let mut floors = BTreeMap::new();
    for operation in operations {
        let source = match operation.outcome {
            Outcome::Refused | Outcome::Unknown | Outcome::Read(0) => continue,
            Outcome::Written => Some(&operation),
            Outcome::Read(value) => writes.get(&value),
            Outcome::Overtaken => writes.range(operation.began..).next().map(|(_, write)| write),
        };
        let source = source.filter(|write| write.began < operation.ended);
        let source = source.ok_or_else(|| format!("no write explains {operation:?}"))?;
        floors.insert(operation.ended, (source.began, operation));
    }
    let mut highest: Option<(u64, &Operation)> = None;
    for floor in floors.values_mut() {
        *floor = highest.filter(|highest| highest.0 > floor.0).unwrap_or(*floor);
        highest = Some(*floor);
    }
    for read in operations {
        let Outcome::Read(value) = read.outcome else { continue };
        if let Some((_, (floor, earlier))) = floors.range(..read.began).next_back()
            && value < *floor
        {
            return Err(format!("{read:?} is stale after {earlier:?}"));
        }
    }
    let took_place = |it: &&Operation| !matches!(it.outcome, Outcome::Refused | Outcome::Unknown);
    Ok(operations.iter().filter(took_place).count())
}

#[cfg(test)]
mod tests {
    use super::Outcome::{Overtaken, Read, Refused, Unknown, Written};
    use super::*;

    /// Checks operations given as beginning, end and outcome. All but reads are writes.
    fn check(operations: &[(u64, u64, Outcome)]) -> Result<usize, String> {
        let operation = |&(began, ended, outcome)| {
            let is_write = !matches!(outcome, Read(_));
            Operation { began, ended, register: 0, manager: 1, is_write, outcome }
        };
        check_register(&operations.iter().map(operation).collect::<Vec<_>>())
    }

    #[test]
    fn concurrent_operations_may_take_effect_in_either_order() {
        assert_eq!(check(&[(1, 6, Written), (2, 3, Read(0)), (4, 5, Read(1))]), Ok(3));
        assert_eq!(check(&[(1, 4, Overtaken), (2, 3, Written), (5, 6, Read(2))]), Ok(3));
        assert_eq!(check(&[(1, 2, Unknown), (3, 4, Read(0)), (5, 6, Read(1))]), Ok(2));
    }

    #[test]
    fn a_register_does_not_go_back() {
        let histories: [&[_]; 5] = [
            &[(1, 2, Written), (3, 4, Read(0))],
            &[(1, 2, Written), (3, 4, Written), (5, 6, Read(1))],
            &[(1, 2, Unknown), (3, 4, Read(1)), (5, 6, Read(0))],
            &[(1, 4, Written), (2, 3, Written), (5, 6, Read(1))],
            &[(1, 4, Overtaken), (2, 3, Unknown), (5, 6, Read(0))],
        ];
        for history in histories {
            assert!(check(history).unwrap_err().contains("is stale"), "{history:?}");
        }
    }

    #[test]
    fn a_value_comes_from_an_earlier_write_that_was_not_refused() {
        let histories: [&[_]; 5] = [
            &[(1, 2, Read(7))],
            &[(1, 2, Read(3)), (3, 4, Written)],
            &[(1, 2, Refused), (3, 4, Read(1))],
            &[(1, 4, Overtaken), (2, 6, Written), (3, 5, Read(1))],
            &[(1, 2, Overtaken), (3, 4, Written)],
        ];
        for history in histories {
            assert!(check(history).unwrap_err().contains("no write explains"), "{history:?}");
        }
    }
}
