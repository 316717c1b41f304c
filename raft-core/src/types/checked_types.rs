//! The types of a typed service, on this node and on the members that it has greeted.

use std::collections::BTreeMap;
use std::sync::{PoisonError, RwLock};

use bytes::Bytes;
use raft_core_wire::codec::Variants;
use raft_core_wire::member::NodeId;
use raft_core_wire::schema::{Schema, SchemaChange, Subject, Types, with_binding_names};
use tokio::sync::Notify;

/// Types that have passed the check against the data directory.
#[derive(Debug)]
pub(crate) struct CheckedTypes {
    pub(crate) types: Types,
    pub(crate) own: Schema,
    /// `own`, as it is sent.
    pub(crate) text: Bytes,
    /// Earlier versions whose commands have another layout.
    pub(crate) converted: Vec<u32>,
    /// Enums within the newest commands.
    pub(crate) variants: Variants,
    /// Notified when a member holds a command back, as it may have been upgraded since its hello.
    pub(crate) held_back: Notify,
    /// Members that lack some commands of a version that they read.
    narrower: RwLock<BTreeMap<NodeId, Schema>>,
}

impl CheckedTypes {
    pub(crate) fn new(types: Types, own: Schema) -> CheckedTypes {
        let text = with_binding_names(own.clone()).to_string().into();
        let converted = own.converted_versions();
        let (held_back, narrower) = Default::default();
        let variants = Variants::of_commands(&own);
        CheckedTypes { types, own, text, converted, variants, held_back, narrower }
    }

    /// Checks that data with this description is not read wrong. Returns the description if there
    /// is one, and it is not this node's.
    pub(crate) fn check(&self, text: &[u8]) -> Result<Option<Schema>, SchemaChange> {
        self.other(text).map(|other| self.check_schema(other)).transpose()
    }

    fn other(&self, text: &[u8]) -> Option<Schema> {
        (self.text != text).then(|| Schema::parse(text)).flatten()
    }

    fn check_schema(&self, other: Schema) -> Result<Schema, SchemaChange> {
        match self.own.covers(&other) {
            true => self.own.reads(&other)?,
            false => self.types.describe([&other]).reads(&other)?,
        };
        Ok(other)
    }

    /// Checks and records the description in a member's hello. Its names are binding whatever its
    /// release, because they are in use now.
    pub(crate) fn meet(&self, id: NodeId, text: &[u8]) -> Result<(), SchemaChange> {
        let other = self.other(text).map(|other| self.check_schema(with_binding_names(other)));
        let other = other.transpose()?.filter(|other| {
            let narrowed = other.reads(&self.own).unwrap_or_default().narrowed;
            narrowed.iter().any(|change| change.subject == Subject::Command)
        });
        let mut narrower = self.narrower.write().unwrap_or_else(PoisonError::into_inner);
        match other {
            Some(other) => narrower.insert(id, other),
            None => narrower.remove(&id),
        };
        Ok(())
    }

    /// Returns the members that lack some commands, and whose description passes `filter`.
    pub(crate) fn narrower(&self, filter: impl Fn(&Schema) -> bool) -> Vec<NodeId> {
        let narrower = self.narrower.read().unwrap_or_else(PoisonError::into_inner);
        narrower.iter().filter(|(_, schema)| filter(schema)).map(|(id, _)| *id).collect()
    }
}
