//! Three members of raft-core with a hand-written store on SQLite: one transaction for each batch,
//! without savepoints or guards. No turn takes a snapshot, so it has none.

use std::io::Read;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use raft_core::command::{Handle, Protocol};
use raft_core::state_machine::{
    Declaration, Entry, MachineError, OnDiskStateMachine, RecordChanges, Records, SnapshotWriter,
};
use rusqlite::{Connection, Transaction, TransactionBehavior};

use crate::cluster::raft_members::{builders, elect, leads_all};
use crate::cluster::{Cluster, WRITE_TIMEOUT, table};

pub(crate) struct OwnStore {
    nodes: Vec<(Handle<Store>, PathBuf)>,
    leader: usize,
}

struct Store {
    db: Connection,
    /// Whether the engine stores the replies, to check replays.
    is_declared: bool,
}

impl Protocol for Store {
    type Command = (String, Bytes);
    type Reply = ();
}

impl OnDiskStateMachine for Store {
    fn declaration(&self) -> Option<Declaration> {
        self.is_declared.then(|| Declaration::of::<Store>(1))
    }

    fn holds_data(&self) -> Result<bool, MachineError> {
        let any = self.db.query_row("SELECT EXISTS (SELECT * FROM map)", [], |row| row.get(0));
        any.map_err(MachineError::new)
    }

    fn records(&self) -> Result<Vec<(Vec<u8>, Vec<u8>)>, MachineError> {
        let mut all = self.db.prepare("SELECT * FROM raft").map_err(MachineError::new)?;
        all.query_map([], |row| row.try_into())
            .and_then(Iterator::collect)
            .map_err(MachineError::new)
    }

    fn apply(&mut self, all: &[Entry], changes: RecordChanges) -> Result<Vec<Bytes>, MachineError> {
        let db = self.db.transaction().map_err(MachineError::new)?;
        let apply = |entry: &Entry| entry.apply_typed::<Store, _>(|row| table::put(&db, row));
        let replies = all.iter().map(apply).collect::<Result<Vec<_>, _>>()?;
        commit(db, &changes(&replies)).map_err(MachineError::new)?;
        Ok(replies)
    }

    fn snapshot(&mut self) -> Result<SnapshotWriter, MachineError> {
        Err(MachineError::new("no turn takes a snapshot"))
    }

    fn restore(&mut self, _: &mut dyn Read, _: &Records) -> Result<(), MachineError> {
        Err(MachineError::new("no turn takes a snapshot"))
    }

    fn reset(&mut self) -> Result<(), MachineError> {
        self.db.execute_batch("DELETE FROM map; DELETE FROM raft").map_err(MachineError::new)
    }
}

fn commit(db: Transaction, records: &Records) -> rusqlite::Result<()> {
    for (key, value) in records {
        match value {
            Some(it) => db.prepare_cached("REPLACE INTO raft VALUES (?, ?)")?.execute((key, it))?,
            None => db.prepare_cached("DELETE FROM raft WHERE key = ?")?.execute([key])?,
        };
    }
    db.commit()
}

impl OwnStore {
    /// Starts the members and waits for a leader. Fails if a member does not start.
    pub(crate) async fn start(directory: &Path, is_declared: bool) -> anyhow::Result<OwnStore> {
        let mut nodes = Vec::new();
        for (nth, builder) in builders(directory)?.into_iter().enumerate() {
            let path = directory.join(format!("{nth}.db"));
            let mut db = Connection::open(&path)?;
            db.set_transaction_behavior(TransactionBehavior::Immediate);
            db.execute_batch("PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL")?;
            db.execute_batch("CREATE TABLE raft (key BLOB PRIMARY KEY, value BLOB) WITHOUT ROWID")?;
            db.execute_batch(table::CREATE)?;

            // raft-core-sqlite sets this too.
            let node = builder.reads_through_node(true).start_on_disk(Store { db, is_declared });
            nodes.push((Handle::<Store>::new(node.await?), path));
        }
        let leader = elect(&Vec::from_iter(nodes.iter().map(|it| it.0.node()))).await?;
        Ok(OwnStore { nodes, leader })
    }
}

impl Cluster for OwnStore {
    async fn write(&self, key: String, value: Vec<u8>) -> anyhow::Result<()> {
        self.nodes[self.leader].0.propose(&(key, value.into()), WRITE_TIMEOUT).await?;
        Ok(())
    }

    async fn read(&self, key: &str) -> anyhow::Result<Option<Vec<u8>>> {
        Ok(table::get(&Connection::open(&self.nodes[self.leader].1)?, key)?)
    }

    async fn is_leader_unchanged(&self) -> bool {
        leads_all(self.nodes[self.leader].0.node())
    }
}
