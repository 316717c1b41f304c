//! Adapter that presents a typed in-memory state machine to the engine.

#[cfg(test)]
mod tests;

use std::cell::Cell;
use std::collections::BTreeMap;
use std::io::Read;
use std::sync::Arc;

use bytes::Bytes;
use raft_core_wire::codec::{Outline, Undecodable};
use raft_core_wire::position::Position;
use raft_core_wire::schema::QueryTypes;
use raft_core_wire::typed_reply::TypedReply;
use tokio::sync::oneshot;

use crate::consensus::start::recovery::applied_in;
use crate::state_machine::{
    Declaration, Entry, MachineError, OnDiskStateMachine, RecordChanges, Records, SnapshotWriter,
};
use crate::state_machine::{ImageCheck, MachineInternals};
use crate::typed::image::{self, readable};
use crate::typed::protocol::types_of;
use crate::typed::queries::{Encoded, Queries};
use crate::typed::shared::{Shared, Writer};
use crate::typed::state_machine::{Context, StateMachine};
use crate::types::timers::WakeUp;
use crate::types::typed_support::{FreesSpace, TypedSupport};

/// Typed state machine and the engine's records, both in memory. They stay consistent because
/// neither survives the process.
#[derive(Debug)]
pub(crate) struct Adapter<M> {
    state: Shared<M>,
    records: BTreeMap<Vec<u8>, Vec<u8>>,
    queries: Option<Encoded<M>>,
    /// Whether the last wake-up could not be encoded, which was then logged.
    is_stuck: Cell<bool>,
    support: Arc<TypedSupport>,
    /// Takes the outline of the next snapshot to its check, if that comes after its writer.
    deferred_check: Option<oneshot::Sender<Outline>>,
}

impl<M: StateMachine> Adapter<M> {
    /// Creates an empty state machine, and the shared state for readers.
    pub(crate) fn new() -> (Adapter<M>, Shared<M>) {
        let state = Shared::new(M::default());
        let mut support = TypedSupport::new::<M>(M::VERSION, M::CHECKS_TYPES);
        support.image_checksum = image::checksum::<M>;
        (
            Adapter {
                state: state.clone(),
                records: BTreeMap::new(),
                queries: None,
                is_stuck: Cell::new(false),
                support: support.into(),
                deferred_check: None,
            },
            state,
        )
    }

    /// Makes the machine answer queries.
    pub(crate) fn with_queries(self) -> Adapter<M>
    where
        M: Queries,
    {
        Adapter { queries: Some(Encoded::new()), ..self }
    }

    fn keep(&mut self, records: &Records) {
        for (key, value) in records {
            match value {
                Some(value) => self.records.insert(key.clone(), value.clone()),
                None => self.records.remove(key),
            };
        }
    }

    fn apply_one(
        &self,
        writer: &Writer<'_, M>,
        entry: &Entry,
        decoded: Decoded<M>,
    ) -> Result<Bytes, MachineError> {
        let position = entry.position;
        let typed_reply = match decoded {
            Ok(command) => {
                let context = Context::new(position, entry.time_unix_ms, entry.version);
                TypedReply::Reply(writer.change(position, |state| state.apply(command, &context))?)
            }
            Err(error) => {
                tracing::warn!(
                    %position,
                    version = entry.version,
                    %error,
                    "refused a command that cannot be decoded; check that its sender uses the \
                     members' command type"
                );
                TypedReply::Undecodable
            }
        };
        Ok(self.support.encode_reply(&typed_reply))
    }
}

/// Command, or the reason why it cannot be decoded.
type Decoded<M> = Result<<M as StateMachine>::Command, Undecodable>;

impl<M: StateMachine> OnDiskStateMachine for Adapter<M> {
    /// The state is empty at each start.
    fn holds_data(&self) -> Result<bool, MachineError> {
        Ok(false)
    }

    fn declaration(&self) -> Option<Declaration> {
        M::CHECKS_TYPES.then(|| Declaration::of::<M>(M::VERSION).with_types(types_of::<M>()))
    }

    fn next_wake_up(&self) -> Result<Option<WakeUp>, MachineError> {
        let next = self.state.look(M::next_wake_up).and_then(|seen| seen.value);
        let encoded = self.support.wake_up::<M>(next);
        // Returned, the error would stop every member.
        if let (false, Err(why)) = (self.is_stuck.replace(encoded.is_err()), &encoded) {
            tracing::error!(
                why,
                "no timer fires, because the command that `next_wake_up` returned cannot be \
                 encoded; correct that method or the command's type in the state machine"
            );
        }
        Ok(encoded.unwrap_or_default())
    }

    fn query_types(&self) -> Option<QueryTypes> {
        self.queries.as_ref().map(|queries| queries.types.clone())
    }

    fn answer_query(&self, query: &[u8]) -> Result<Bytes, MachineError> {
        let ask =
            |it: &Encoded<M>| self.state.look(|state| (it.answer)(state, &it.variants, query));
        let seen = self.queries.as_ref().and_then(ask);
        seen.ok_or_else(|| MachineError::new("the state cannot be read"))?.value
    }

    fn frees_space(&self) -> Option<FreesSpace> {
        Some(|version, bytes| M::decode_command(version, bytes).is_ok_and(|it| M::frees_space(&it)))
    }

    fn is_volatile(&self) -> bool {
        true
    }

    fn applies_inline(&self) -> bool {
        M::APPLIES_INLINE && self.state.writer().is_free()
    }

    fn records(&self) -> Result<Vec<(Vec<u8>, Vec<u8>)>, MachineError> {
        Ok(self.records.iter().map(|(key, value)| (key.clone(), value.clone())).collect())
    }

    fn apply(
        &mut self,
        entries: &[Entry],
        records: RecordChanges<'_>,
    ) -> Result<Vec<Bytes>, MachineError> {
        // Decodes all entries before the first is applied, so that a command of a newer version
        // changes nothing.
        let decoded: Vec<Decoded<M>> =
            entries.iter().map(decode::<M>).collect::<Result<_, MachineError>>()?;
        let writer = self.state.writer();
        if !entries.is_empty() {
            writer.unshare()?;
        }
        let applied = entries
            .iter()
            .zip(decoded)
            .map(|(entry, decoded)| entry.applying(|| self.apply_one(&writer, entry, decoded)));
        let replies = applied.collect::<Result<Vec<_>, MachineError>>()?;
        drop(writer);
        self.keep(&records(&replies));
        Ok(replies)
    }

    fn snapshot(&mut self) -> Result<SnapshotWriter, MachineError> {
        let (state, shared) = (self.state.capture()?, self.state.clone());
        let Some(outline) = self.deferred_check.take() else {
            return Ok(Box::new(move |to| {
                image::write_and_check(state, &mut shared.giving_way(to))
            }));
        };
        Ok(Box::new(move |to| {
            let _ = outline.send(image::write(&*state, &mut shared.giving_way(to))?);
            Ok(())
        }))
    }

    fn restore(&mut self, from: &mut dyn Read, records: &Records) -> Result<(), MachineError> {
        let state = image::read(from)?;
        self.records.clear();
        self.keep(records);
        // The records are moved instead of copied, because they may hold a large table of keys.
        let kept = Vec::from_iter(std::mem::take(&mut self.records));
        self.state.writer().replace(state, applied_in(&kept));
        self.records = kept.into_iter().collect();
        Ok(())
    }

    fn reset(&mut self) -> Result<(), MachineError> {
        self.state.writer().replace(M::default(), Position::default());
        self.records.clear();
        Ok(())
    }

    fn internal(&mut self) -> &mut dyn MachineInternals {
        self
    }
}

impl<M: StateMachine> MachineInternals for Adapter<M> {
    fn defer_image_check(&mut self) -> Option<ImageCheck> {
        if !M::READS_SNAPSHOTS_BACK {
            return None;
        }
        let (sender, mut outline) = oneshot::channel();
        self.deferred_check = Some(sender);
        Some(Box::new(move |written| {
            image::check::<M>(written, &outline.try_recv().map_err(MachineError::new)?)
        }))
    }

    fn typed_support(&self) -> Option<Arc<TypedSupport>> {
        Some(Arc::clone(&self.support))
    }
}

fn decode<M: StateMachine>(entry: &Entry) -> Result<Decoded<M>, MachineError> {
    readable::<M>(entry.version, "command")?;
    entry.applying(|| entry.decode(M::decode_command))
}
