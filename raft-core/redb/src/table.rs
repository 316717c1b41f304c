//! A typed table.

use std::any::type_name;
use std::fmt;
use std::marker::PhantomData;
use std::ops::{Bound, RangeBounds};

use raft_core::command::codec;
use raft_core::error::MachineError;
use serde::de::{DeserializeOwned, MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::binding::{Place, RowType, next_place};
use crate::order::sort_key;
use crate::transaction::{End, Scan, Transaction, cause, unbound};

/// Sorted map on disk, and a field of a [`RedbMachine`](crate::RedbMachine).
///
/// Keys are compared by their serialized form, in the order of a **derived** `Ord` without explicit
/// discriminants. A hand-written `Ord` is not consulted, and a type that serializes as text sorts
/// as text.
///
/// Every method fails if the file cannot be read or written. `Serialize` and `Deserialize` only
/// connect the table to its store: they carry no rows.
pub struct Table<K, V> {
    place: Place,
    rows: PhantomData<fn() -> (K, V)>,
}

impl<K, V> Table<K, V> {
    pub(crate) fn at(place: Place) -> Table<K, V> {
        Table { place, rows: PhantomData }
    }

    /// Runs an operation, and records its error in the transaction.
    fn with<T>(
        &self,
        work: impl FnOnce(&Transaction, u32) -> Result<T, MachineError>,
    ) -> Result<T, MachineError> {
        let transaction = self.place.transaction.upgrade().ok_or_else(unbound)?;
        work(&transaction, self.place.number).inspect_err(|error| {
            transaction.failure.get_or_init(|| cause(error));
        })
    }
}

impl<K: Ord + Serialize + DeserializeOwned, V: DeserializeOwned> Table<K, V> {
    /// Returns a copy of the value of a key. To change it, insert it again.
    pub fn get(&self, key: &K) -> Result<Option<V>, MachineError> {
        self.with(|open, number| Self::value(open.get(number, &sort_key(key)?)?))
    }

    /// Sets the value of a key, and returns whether the key is new. Also fails if the row could not
    /// be read back, so that such a row never replaces the log.
    pub fn insert(&mut self, key: &K, value: &V) -> Result<bool, MachineError>
    where
        V: Serialize,
    {
        self.with(|open, number| {
            let row = codec::encode(&(key, value)).map_err(Self::unreadable)?;
            let key = sort_key(key)?;
            if Self::sort_key_of(&row)? != key {
                return Err(Self::unreadable("its key decodes to another one"));
            }
            open.insert(number, &key, &row)
        })
    }

    /// Removes a key, and returns its value.
    pub fn remove(&mut self, key: &K) -> Result<Option<V>, MachineError> {
        self.with(|open, number| Self::value(open.remove(number, &sort_key(key)?)?))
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

    /// Returns the rows within a range of keys; none if it ends before it begins.
    pub fn range(&self, range: impl RangeBounds<K>) -> Rows<'_, K, V> {
        let sorted = |bound: Bound<&K>| match bound {
            Bound::Included(key) => sort_key(key).map(Bound::Included),
            Bound::Excluded(key) => sort_key(key).map(Bound::Excluded),
            Bound::Unbounded => Ok(Bound::Unbounded),
        };
        let scan = self.with(|_, number| {
            Ok(Scan::new(number, [sorted(range.start_bound())?, sorted(range.end_bound())?]))
        });
        Rows { table: self, scan: Some(scan) }
    }

    fn decode(row: &[u8]) -> Result<(K, V), MachineError> {
        codec::decode(row).map_err(Self::unreadable)
    }

    fn value(row: Option<Vec<u8>>) -> Result<Option<V>, MachineError> {
        row.map(|row| Ok(Self::decode(&row)?.1)).transpose()
    }

    fn sort_key_of(row: &[u8]) -> Result<Vec<u8>, MachineError> {
        sort_key(&Self::decode(row)?.0)
    }

    fn unreadable(why: impl fmt::Display) -> MachineError {
        let (key, value) = (type_name::<K>(), type_name::<V>());
        MachineError::new(format!(
            "a row of `Table<{key}, {value}>`: {why}. `Deserialize` must read all that `Serialize` \
             wrote: undo a stricter validation, and remove `skip_serializing_if`"
        ))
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
        let number = self.with(|_, number| Ok(number)).map_err(serde::ser::Error::custom)?;
        number.to_be_bytes().serialize(serializer)
    }
}

impl<'de, K, V> Deserialize<'de> for Table<K, V>
where
    K: Ord + Serialize + DeserializeOwned,
    V: DeserializeOwned,
{
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Table<K, V>, D::Error> {
        match next_place(RowType { key_name: type_name::<K>(), sort_key: Self::sort_key_of }) {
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
