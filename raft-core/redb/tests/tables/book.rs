//! A machine whose types are parameters.

use std::marker::PhantomData;

use raft_core::Context;
use raft_core::command::codec;
use raft_core_redb::{MachineError, RedbMachine, Table};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

pub(super) trait Data: Serialize + DeserializeOwned + Send + Sync + 'static {}
impl<T: Serialize + DeserializeOwned + Send + Sync + 'static> Data for T {}

/// A machine in which each of the four types can be edited alone.
#[derive(Serialize, Deserialize)]
#[serde(bound = "")]
pub(super) struct Book<K: Data + Ord, V: Data, C = u8, R = u8> {
    pub(super) rows: Table<K, V>,
    #[serde(skip)]
    others: PhantomData<(C, R)>,
}

impl<K: Data + Ord, V: Data, C: Data, R: Data> RedbMachine for Book<K, V, C, R> {
    /// An encoded row.
    type Command = (Vec<u8>, Option<C>);
    type Reply = Option<R>;

    fn apply(&mut self, (row, _): Self::Command, _: &Context) -> Result<Option<R>, MachineError> {
        let (key, value) = codec::decode(&row).unwrap();
        self.rows.insert(&key, &value).map(|_| None)
    }
}
