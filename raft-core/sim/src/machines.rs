//! State machines of the members: a ledger of the commands, alone or beside the account directory.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Read;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use identity_store::{IdentityReader, IdentityStore, MemoryDatabase, Reply};
use raft_core::error::MachineError;
use raft_core::membership::{ClusterId, NodeId};
use raft_core::state_machine::{
    Declaration, Entry, OnDiskStateMachine, RecordChanges, Records, SnapshotLoader, SnapshotWriter,
};

use crate::alarms::Alarms;
use crate::bugs::Bug;
use crate::ledger::{Ledger, Ledgers, StoredState};
use crate::model::{self, Action, Request};

/// Separates the parts of a payload: the request for ledger and model, then the store's command.
pub(crate) const SEPARATOR: u8 = b'\n';

/// Distance between the indexes at which whole directories are compared, if a batch ends there.
const DIGEST_EVERY: u64 = 32;

/// State of all members' machines, which survives their restarts; clones share it.
#[derive(Clone, Default)]
pub(crate) struct Machines {
    pub(crate) ledgers: Ledgers,
    directories: Arc<Mutex<Directories>>,
    alarms: Arc<Mutex<BTreeMap<NodeId, Alarms>>>,
}

#[derive(Default)]
struct Directories {
    databases: BTreeMap<NodeId, Arc<MemoryDatabase>>,
    readers: BTreeMap<NodeId, IdentityReader>,
    lineage: Option<ClusterId>,
    /// Replies and digests of the first member that came to an index.
    replies: BTreeMap<u64, Bytes>,
    digests: BTreeMap<u64, [u8; 32]>,
}

/// Copy of one member's state.
#[derive(Clone, Default)]
pub(crate) struct MachineState(StoredState, MemoryDatabase, Alarms);

impl Machines {
    /// Opens the directory of a member that starts, which verifies all its records and indexes.
    pub(crate) fn open_directory(&self, id: NodeId, bug: Option<Bug>) -> Directory {
        let database = Arc::clone(self.directories().databases.entry(id).or_default());
        let (store, reader) = IdentityStore::in_memory(database, [0; 16]).expect("a sound view");
        self.directories().readers.insert(id, reader);
        self.compare(id);
        let cache = (bug == Some(Bug::CachedSessions)).then(BTreeSet::new);
        Directory { store, ledger: self.ledgers.open(id), all: self.clone(), cache }
    }

    /// Reader of a member's directory; `None` in a run without accounts.
    pub(crate) fn reader(&self, id: NodeId) -> Option<IdentityReader> {
        self.directories().readers.get(&id).cloned()
    }

    /// Id that statements are signed for, once a directory has learned it.
    pub(crate) fn lineage(&self) -> Option<ClusterId> {
        self.directories().lineage
    }

    /// Reads or changes the timers of a member.
    pub(crate) fn alarms<T>(&self, id: NodeId, act: impl FnOnce(&mut Alarms) -> T) -> T {
        act(self.alarms.lock().expect("a panic ends the run").entry(id).or_default())
    }

    pub(crate) fn state(&self, id: NodeId) -> MachineState {
        let database = MemoryDatabase::clone(self.directories().databases.entry(id).or_default());
        MachineState(self.ledgers.state(id), database, self.alarms(id, |it| it.clone()))
    }

    /// Replaces the state of a member, which must be down.
    pub(crate) fn set(&self, id: NodeId, MachineState(ledger, database, alarms): MachineState) {
        self.alarms(id, |old| *old = alarms);
        self.ledgers.swap(id, ledger);
        self.directories().databases.insert(id, Arc::new(database));
    }

    /// Panics if a directory had another content at the index that this member's has now.
    pub(crate) fn compare(&self, id: NodeId) {
        let Some(reader) = self.reader(id) else { return };
        let (index, digest) = (reader.position().index, reader.digest().expect("an open view"));
        let first = *self.directories().digests.entry(index).or_insert(digest);
        assert!(first == digest, "member {id} has other accounts than the others at {index}");
    }

    /// Accepts that members apply other entries than those that were applied so far.
    pub(crate) fn forget_applied(&self) {
        self.ledgers.forget_applied();
        self.directories().replies.clear();
        self.directories().digests.clear();
    }

    fn directories(&self) -> MutexGuard<'_, Directories> {
        self.directories.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The state machine of the managers, which also keeps the engine's records, with a ledger.
pub(crate) struct Directory {
    store: IdentityStore,
    ledger: Ledger,
    all: Machines,
    /// Logins since the start, for [`Bug::CachedSessions`].
    cache: Option<BTreeSet<u64>>,
}

impl Directory {
    /// Returns an entry's part for the ledger, and that for the store.
    fn split(&mut self, entry: &Entry) -> (Entry, Entry) {
        let mut parts = entry.payload.splitn(2, |byte| *byte == SEPARATOR);
        let [request, mut command] = [entry.clone(), entry.clone()].map(|mut part| {
            part.payload = entry.payload.slice_ref(parts.next().unwrap_or_default());
            part
        });
        if let Some(cache) = &mut self.cache
            && let Some(Request { id, action, .. }) = Request::of(&request.payload)
        {
            cache.insert(id);
            if matches!(action, Action::Logout { token } if token != 0 && !cache.contains(&token)) {
                command.payload.clear();
            }
        }
        (request, command)
    }
}

impl OnDiskStateMachine for Directory {
    fn belongs_to(&mut self, lineage: ClusterId) -> Result<(), MachineError> {
        self.all.directories().lineage = Some(lineage);
        self.store.belongs_to(lineage)
    }

    fn records(&self) -> Result<Vec<(Vec<u8>, Vec<u8>)>, MachineError> {
        self.store.records()
    }

    fn apply(
        &mut self,
        entries: &[Entry],
        records: RecordChanges<'_>,
    ) -> Result<Vec<Bytes>, MachineError> {
        let (requests, commands): (Vec<_>, Vec<_>) =
            entries.iter().map(|it| self.split(it)).unzip();
        let id = self.ledger.id();
        let (before, _) = self.all.ledgers.count(id);
        let for_callers = |replies: &[Bytes]| -> Vec<Bytes> {
            let refusals = requests.iter().zip(replies).map(|(it, reply)| is_refused(it, reply));
            (before + 1..).zip(refusals).map(|(count, it)| model::reply(count, it)).collect()
        };
        self.ledger.apply(&requests, &|_| Vec::new())?;
        let replies = self.store.apply(&commands, &|replies| records(&for_callers(replies)))?;
        for (Entry { position, .. }, reply) in entries.iter().zip(&replies) {
            let mut all = self.all.directories();
            let first = all.replies.entry(position.index).or_insert_with(|| reply.clone());
            assert!(first == reply, "member {id} has another reply than the others at {position}");
        }
        if entries.last().is_some_and(|last| last.position.index % DIGEST_EVERY == 0) {
            self.all.compare(id);
        }
        Ok(for_callers(&replies))
    }

    fn snapshot(&mut self) -> Result<SnapshotWriter, MachineError> {
        let (mut ledger, store) = (Vec::new(), self.store.snapshot()?);
        self.ledger.snapshot()?(&mut ledger)?;
        Ok(Box::new(move |to| {
            to.write_all(&(ledger.len() as u64).to_be_bytes())?;
            to.write_all(&ledger)?;
            store(to)
        }))
    }

    fn restore(&mut self, from: &mut dyn Read, records: &Records) -> Result<(), MachineError> {
        let ledger = read_ledger(from)?;
        self.store.restore(from, records)?;
        self.all.compare(self.ledger.id());
        self.ledger.restore(&mut ledger.as_slice(), &[])
    }

    fn snapshot_loader(&mut self) -> Option<SnapshotLoader> {
        let store = self.store.snapshot_loader()?;
        let (mut ledger, all) = (self.ledger.clone(), self.all.clone());
        Some(Box::new(move |from| {
            let (image, store) = (read_ledger(from)?, store(from)?);
            Ok(Box::new(move |records| {
                store(records)?;
                all.compare(ledger.id());
                ledger.restore(&mut image.as_slice(), &[])
            }))
        }))
    }

    fn holds_data(&self) -> Result<bool, MachineError> {
        self.store.holds_data()
    }

    fn declaration(&self) -> Option<Declaration> {
        None
    }

    fn reset(&mut self) -> Result<(), MachineError> {
        self.store.reset().and_then(|()| self.ledger.reset())
    }
}

fn read_ledger(from: &mut dyn Read) -> Result<Vec<u8>, MachineError> {
    let (mut length, mut ledger) = ([0; 8], Vec::new());
    from.read_exact(&mut length)?;
    from.take(u64::from_be_bytes(length)).read_to_end(&mut ledger)?;
    Ok(ledger)
}

fn is_refused(request: &Entry, reply: &[u8]) -> bool {
    matches!(Reply::decode(reply), Ok(Reply::Rejected(_)))
        && Request::of(&request.payload).is_some_and(|request| request.has_specified_outcome())
}
