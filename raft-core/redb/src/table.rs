//! A typed table.

use std::any::type_name;
use std::error::Error as _;
use std::fmt;
use std::marker::PhantomData;
use std::ops::{Bound, RangeBounds};

use raft_core::error::MachineError;
use raft_core_wire::codec;
use raft_core_wire::flaws::flaws_of;
use raft_core_wire::schema::{Checksum, StoredForm};
use serde::de::{DeserializeOwned, MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::binding::{Place, RowType, next_place};
use crate::comparison::{compare, is_plain};
use crate::journal::Slot;
use crate::layout::{End, Pair, cause};
use crate::order::sort_key;
use crate::transaction::{Scan, Transaction, unbound};

/// Sorted map on disk, and a field of a [`RedbMachine`](crate::RedbMachine).
///
/// Keys are compared by their `Ord`, as in a `BTreeMap`. A cluster that began before 0.1.1 compares
/// their serialized form until it is switched to [strict mode](crate#strict-mode).
///
/// Every method fails if the file cannot be read or written, which stops the node. If a row
/// could not be read back, `insert` fails too, but **only its command is undone and refused**.
/// `Serialize` and `Deserialize` only connect the table to its store: they carry no rows.
pub struct Table<K, V> {
    place: Place,
    rows: PhantomData<fn() -> (K, V)>,
}

impl<K, V> Table<K, V> {
    pub(crate) fn at(place: Place) -> Table<K, V> {
        Table { place, rows: PhantomData }
    }
}

/// Error of a key or row that cannot be stored. It is the same on every member.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
struct Unstorable(String);

impl<K: Ord + Serialize + DeserializeOwned, V: DeserializeOwned> Table<K, V> {
    /// Returns a copy of the value of a key. To change it, insert it again.
    pub fn get(&self, key: &K) -> Result<Option<V>, MachineError> {
        self.with(|open, slot| {
            let Some(key) = Self::sought(slot, key) else { return Ok(None) };
            open.get(slot, &key)?.as_deref().map(Self::value).transpose()
        })
    }

    /// Sets the value of a key, and returns whether the key is new. Also fails if the row could not
    /// be read back, so that such a row never replaces the log.
    pub fn insert(&mut self, key: &K, value: &V) -> Result<bool, MachineError>
    where
        V: Serialize,
    {
        self.with(|open, slot| {
            if let Some(table) = open.journal().table(slot.number) {
                table.find_flaws = Some(|| flaws_of::<(K, V)>(true));
            }
            let (place, row) = Self::encode_row(open, slot, key, value)?;
            if slot.compare.is_none() {
                return open.insert(slot, place, &row);
            }
            // Like a `BTreeMap`, a table keeps the first of two equal keys, such as 1.5 and 1.50.
            let (key, value) = row.split_at(place.len());
            let other_key = |old: &[u8]| (!old.starts_with(key)).then(|| Self::key_of(slot, old));
            let Some(other) = open.replace(slot, place, &row, other_key)? else { return Ok(true) };
            let Some(first) = other.transpose()? else { return Ok(false) };
            open.insert(slot, first.clone(), &[&first, value].concat())
        })
    }

    /// Returns whether [`insert`](Table::insert) would accept a row, without failing the command.
    /// Ask it where a command must get past a bad row, as one that handles timers must.
    pub fn can_store(&self, key: &K, value: &V) -> Result<bool, MachineError>
    where
        V: Serialize,
    {
        self.with(|open, slot| Ok(Self::encode_row(open, slot, key, value).is_ok()))
    }

    /// Fails the present command as a row that cannot be stored does: its changes to all tables are
    /// undone, and `why` is logged. Return the result from `apply`.
    ///
    /// The caller never sees `why`. To reject invalid input, return a reply that says so instead.
    pub fn refuse<T>(&mut self, why: &str) -> Result<T, MachineError> {
        self.with(|_, _| Err(MachineError::new(Unstorable(why.to_owned()))))
    }

    /// Removes a key, and returns its value.
    pub fn remove(&mut self, key: &K) -> Result<Option<V>, MachineError> {
        self.with(|open, slot| {
            let Some(key) = Self::sought(slot, key) else { return Ok(None) };
            open.remove(slot, key, Self::value)?.transpose()
        })
    }

    /// Returns the number of rows, without reading them.
    pub fn len(&self) -> Result<u64, MachineError> {
        self.with(Transaction::len)
    }

    /// Returns whether there is no row.
    pub fn is_empty(&self) -> Result<bool, MachineError> {
        Ok(self.len()? == 0)
    }

    /// Returns the row with the lowest key.
    pub fn first(&self) -> Result<Option<(K, V)>, MachineError> {
        self.iter().next().transpose()
    }

    /// Returns all rows in the order of their keys.
    pub fn iter(&self) -> Rows<'_, K, V> {
        self.range(..)
    }

    /// Returns the rows within a range of keys; none if it ends before it begins. A bound that its
    /// own `Deserialize` rejects works too, but is sought row by row.
    pub fn range(&self, range: impl RangeBounds<K>) -> Rows<'_, K, V> {
        let scan = self.with(|open, slot| {
            let Some(from) = Self::bound(open, slot, range.start_bound(), Bound::Included)? else {
                return Ok(None);
            };
            let to = Self::bound(open, slot, range.end_bound(), Bound::Excluded)?;
            Ok(Some(Scan::new(slot, [from, to.unwrap_or(Bound::Unbounded)])))
        });
        Rows { table: self, scan: scan.transpose() }
    }

    /// Encodes one end of a range. A key that no row can have is replaced `by` the next higher one
    /// in the table; the result is `None` if there is none.
    fn bound(
        open: &Transaction,
        slot: Slot,
        bound: Bound<&K>,
        by: fn(Vec<u8>) -> Bound<Vec<u8>>,
    ) -> Result<Option<Bound<Vec<u8>>>, MachineError> {
        let (Bound::Included(key) | Bound::Excluded(key)) = bound else {
            return Ok(Some(Bound::Unbounded));
        };
        if let Some(bytes) = Self::sought(slot, key) {
            return Ok(Some(bound.map(|_| bytes)));
        }
        let mut scan = Scan::all(slot);
        while let Some((place, row)) = scan.step(open, End::Front)? {
            if Self::decode(&row)?.0 > *key {
                return Ok(Some(by(place)));
            }
        }
        Ok(None)
    }

    /// Runs an operation, and records its error in the transaction, because `apply` may ignore it.
    fn with<T>(
        &self,
        work: impl FnOnce(&Transaction, Slot) -> Result<T, MachineError>,
    ) -> Result<T, MachineError> {
        let open = self.place.transaction.upgrade().ok_or_else(unbound)?;
        let slot = open.slot(self.place.number, (!self.place.is_plain).then_some(compare::<K>));
        work(&open, slot).inspect_err(|error| {
            if error.source().is_some_and(|source| source.is::<Unstorable>()) {
                open.journal().refusal.get_or_insert_with(|| cause(error));
            } else {
                open.failure.get_or_init(|| cause(error));
            }
        })
    }

    /// Returns the bytes under which the row of a key lies.
    fn encode_key(slot: Slot, key: &K) -> Result<Vec<u8>, MachineError> {
        match slot.compare {
            Some(_) => codec::encode(key).map_err(Self::unstorable),
            None => sort_key(key).map_err(|error| Self::unstorable(cause(&error))),
        }
    }

    /// Encodes a key for a search. Returns `None` for one that could not have been stored.
    fn sought(slot: Slot, key: &K) -> Option<Vec<u8>> {
        let bytes = Self::encode_key(slot, key).ok()?;
        (slot.compare.is_none() || codec::decode::<K>(&bytes).is_ok()).then_some(bytes)
    }

    fn key_of(slot: Slot, row: &[u8]) -> Result<Vec<u8>, MachineError> {
        Self::encode_key(slot, &Self::decode(row)?.0)
    }

    /// Returns the place and the bytes of a row, unless it would not be read back as it is.
    fn encode_row(open: &Transaction, slot: Slot, key: &K, value: &V) -> Result<Pair, MachineError>
    where
        V: Serialize,
    {
        let row = codec::encode(&(key, value)).map_err(Self::unstorable)?;
        let copy: (K, V) = codec::decode(&row).map_err(Self::unstorable)?;
        let place = Self::encode_key(slot, key)?;
        if !codec::encodes_to(&copy, &row) {
            if Self::encode_key(slot, &copy.0)? != place {
                return Err(Self::unstorable("its key decodes to a different key"));
            }
            if open.is_strict() && !codec::have_same_outline(value, &copy.1) {
                return Err(Self::unstorable("it decodes to another value"));
            }
        }
        Ok((place, row))
    }

    fn decode(row: &[u8]) -> Result<(K, V), MachineError> {
        codec::decode(row).map_err(|why| MachineError::new(Self::describe(why)))
    }

    fn value(row: &[u8]) -> Result<V, MachineError> {
        Ok(Self::decode(row)?.1)
    }

    fn unstorable(why: impl fmt::Display) -> MachineError {
        MachineError::new(Unstorable(Self::describe(why)))
    }

    fn describe(why: impl fmt::Display) -> String {
        let (key, value) = (type_name::<K>(), type_name::<V>());
        format!(
            "a row of `Table<{key}, {value}>`: {why}. `Deserialize` must read all that `Serialize` \
             wrote: look for a failed validation, JSON nested beyond 127 levels, \
             `skip_serializing_if`, and a skipped variant that is not the last"
        )
    }
}

/// Iterator over rows of a [`Table`], from either end. It holds 256 KiB and one row for each end at
/// most, and ends after an error.
#[must_use = "rows are read only as the iterator advances"]
pub struct Rows<'a, K, V> {
    table: &'a Table<K, V>,
    scan: Option<Result<Scan, MachineError>>,
}

impl<K: Ord + Serialize + DeserializeOwned, V: DeserializeOwned> Rows<'_, K, V> {
    fn step(&mut self, end: End) -> Result<Option<(K, V)>, MachineError> {
        let Some(mut scan) = self.scan.take().transpose()? else { return Ok(None) };
        let row = self.table.with(|open, _| {
            scan.step(open, end)?.map(|(_, row)| Table::<K, V>::decode(&row)).transpose()
        })?;
        self.scan = Some(Ok(scan));
        Ok(row)
    }
}

impl<K: Ord + Serialize + DeserializeOwned, V: DeserializeOwned> Iterator for Rows<'_, K, V> {
    type Item = Result<(K, V), MachineError>;

    fn next(&mut self) -> Option<Self::Item> {
        self.step(End::Front).transpose()
    }
}

impl<K, V> DoubleEndedIterator for Rows<'_, K, V>
where
    K: Ord + Serialize + DeserializeOwned,
    V: DeserializeOwned,
{
    fn next_back(&mut self) -> Option<Self::Item> {
        self.step(End::Back).transpose()
    }
}

impl<K, V> Serialize for Table<K, V> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if self.place.transaction.strong_count() == 0 {
            return Err(serde::ser::Error::custom(unbound()));
        }
        self.place.number.to_be_bytes().serialize(serializer)
    }
}

impl<'de, K, V> Deserialize<'de> for Table<K, V>
where
    K: Ord + Serialize + DeserializeOwned,
    V: DeserializeOwned,
{
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Table<K, V>, D::Error> {
        let row_type = RowType {
            key_name: type_name::<K>(),
            compare: (!is_plain::<K>()).then_some(compare::<K>),
            key_of: Self::key_of,
            checksum: Checksum::for_rows::<K, V>,
            key_form: StoredForm::of::<K>,
            value_form: StoredForm::of::<V>,
        };
        match next_place(row_type) {
            Some(place) => Ok(Table::at(place)),
            None => deserializer.deserialize_map(AsMap(PhantomData)),
        }
    }
}

/// Presents a table as a map to the check of changed types.
struct AsMap<K, V>(PhantomData<(K, V)>);

impl<'de, K: DeserializeOwned, V: DeserializeOwned> Visitor<'de> for AsMap<K, V> {
    type Value = Table<K, V>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a table")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Table<K, V>, A::Error> {
        while map.next_entry::<K, V>()?.is_some() {}
        Ok(Table::at(Place::default()))
    }
}

impl<K, V> fmt::Debug for Table<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Table").finish_non_exhaustive()
    }
}

impl<K, V> fmt::Debug for Rows<'_, K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Rows").finish_non_exhaustive()
    }
}
