//! The identity of a node: created once with its data directory, and stored there.
//!
//! ```text
//! DATA/lock        locked while a node uses the directory
//! DATA/identity    cluster id, node id, incarnation, starts, lineage
//! DATA/signing-key the node's signing key (`signing_key.rs`)
//! DATA/promise     the cluster that it promised to form (`formation/promise.rs`), if any
//! DATA/seen        the cluster that it saw before it joined any (`formation/promise.rs`)
//! DATA/starts      its last starts, which distinguish it from a copy (`starts.rs`)
//! DATA/retired     the reason why the node must never start again (`retired.rs`), if any
//! DATA/fenced      exists if the state has differed from a majority's (`fence.rs`)
//! DATA/inherited   how much of the state other builds have made (`inherited.rs`)
//! DATA/reached     how far the log had reached (`high_water.rs`)
//! DATA/clock       the gap between wall clock and log time (`clock_gap.rs`), if any
//! DATA/log-time    a log time after the last command (`time_floor.rs`), if any
//! DATA/lost        the entries that the log has lost (`high_water.rs`), if any
//! DATA/peers       the known incarnation of each member (`known_incarnations.rs`)
//! DATA/addresses   last known addresses of the cluster (`formation/joiner.rs`), if it was searched
//! DATA/schema      the types of a typed service (`schema_file.rs`)
//! DATA/restore-hold  exists while a restored cluster waits for its voters (`hold.rs`)
//! DATA/restore-point  the state at which a restored cluster began (`restore_point.rs`)
//! DATA/strict-refused  why this build has not switched the tables (`consensus/lax_tables.rs`)
//! DATA/backup-recipients  the public keys of its backups (`raft-core-ops`), if any
//! DATA/log/        the write-ahead log
//! DATA/snapshots/  snapshots, complete and partly received
//! DATA/feed-replies/  replies of a typed service, for subscribers (`storage/replies.rs`)
//! DATA/reserve     reserved space for a start on a full disk
//! ```
//!
//! The text files end with a checksum line, and are always replaced as a whole (`text_file.rs`).
//!
//! May use `config`, `error`, `runtime`.

pub(crate) mod adoption;
pub(crate) mod clock_gap;
pub(crate) mod cluster_line;
pub(crate) mod fence;
pub(crate) mod high_water;
pub(crate) mod hold;
pub(crate) mod inherited;
pub(crate) mod known_incarnations;
pub(crate) mod lineage;
pub(crate) mod restore_point;
pub(crate) mod retired;
pub(crate) mod schema_file;
pub(crate) mod signing_key;
pub(crate) mod starts;
pub(crate) mod text_file;
pub(crate) mod time_floor;

#[cfg(test)]
pub(crate) mod tests;

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use raft_core_base::disk::{Disk, DiskLock, RealDisk};
use raft_core_wire::member::{ClusterId, NodeId, cluster_id};

use crate::config::Config;
use crate::error::StartError;
use crate::identity::cluster_line::{NO_CLUSTER, cluster_line, read_cluster};
use crate::identity::known_incarnations::KnownIncarnations;
use crate::identity::lineage::{Lineage, lineage_line, read_lineage};
use crate::identity::signing_key::SigningKey;
use crate::identity::starts::{Start, StartHistory, read_starts};
use crate::identity::text_file::{DataFiles, TextFile, read_id};
use crate::runtime::planted::PlantedBug;
use crate::runtime::random::{RandomSource, SystemRandom};

/// Permanent identity of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Identity {
    /// Id of its cluster; [`NO_CLUSTER`] before it belongs to one.
    pub(crate) cluster_id: ClusterId,
    /// Id of the node.
    pub(crate) node_id: NodeId,
    /// Random id created with the data directory: a wiped node gets another one.
    pub(crate) incarnation: [u8; 16],
    /// Id of the cluster in which the history began; `None` if that is the node's own cluster, as
    /// far as is known.
    pub(crate) restored: Option<ClusterId>,
}

impl Identity {
    /// Id of the cluster in which the history of the node's cluster began.
    pub(crate) fn lineage_id(&self) -> ClusterId {
        self.restored.unwrap_or(self.cluster_id)
    }
}

/// A data directory in use. Dropping it releases the lock.
pub(crate) struct DataDir {
    /// Text files of the directory.
    pub(crate) files: DataFiles,
    /// Held for the lock, never read.
    _lock: DiskLock,
    /// Identity of the node that owns the directory.
    pub(crate) identity: Identity,
    log_begun: bool,
    /// Number of starts from this directory; 0 before the first one.
    start_number: u64,
}

impl DataDir {
    /// Locks the directory on the machine's disk and reads its identity; creates both if they are
    /// missing.
    pub(crate) fn open(config: &Config) -> Result<DataDir, StartError> {
        DataDir::open_with(config, Arc::new(RealDisk), &SystemRandom)
    }

    /// Works like [`DataDir::open`], but on the given disk, and takes the incarnation of a new
    /// identity from `random`.
    pub(crate) fn open_with(
        config: &Config,
        disk: Arc<dyn Disk>,
        random: &dyn RandomSource,
    ) -> Result<DataDir, StartError> {
        let path = config.data_dir.clone();
        let files = DataFiles::new(disk, &path);
        let lock = take(&files)?;
        retired::check(&files)?;
        let file = files.file("identity");
        let lines = file.read()?;
        let (identity, log_begun, start_number) = match &lines {
            Some(lines) => parse_identity(lines).ok_or_else(|| file.garbled())?,
            None => (new_identity(config, random).map_err(|error| file.failed(error))?, false, 0),
        };
        if config.assembly.is_none() && identity.node_id != config.node_id {
            return Err(StartError::Foreign {
                path,
                found: format!("node {}", identity.node_id),
                expected: format!("node {}", config.node_id),
            });
        }
        if let Some(expected) = config.cluster_id.filter(|id| *id != identity.cluster_id) {
            return Err(StartError::Foreign {
                path,
                found: cluster_line(identity.cluster_id),
                expected: cluster_line(expected),
            });
        }
        let directory = DataDir { files, _lock: lock, identity, log_begun, start_number };
        if lines.is_none() {
            directory.write_identity()?;
        }
        Ok(directory)
    }

    /// Creates and locks a directory for a node with the given identity. Its log is marked as
    /// begun, so that no node starts from the directory before the log exists.
    pub(crate) fn create(path: &Path, identity: Identity) -> Result<DataDir, StartError> {
        let files = DataFiles::new(Arc::new(RealDisk), path);
        let lock = take(&files)?;
        let directory = DataDir { files, _lock: lock, identity, log_begun: true, start_number: 0 };
        directory.write_identity()?;
        Ok(directory)
    }

    /// Counts a start of the node, durably, and gives it a random nonce. Other nodes use the nonce
    /// to distinguish it from a start of a copied directory.
    pub(crate) fn record_start(
        &mut self,
        random: &dyn RandomSource,
    ) -> Result<StartHistory, StartError> {
        let file = self.files.file("starts");
        let mut nonce = [0; 16];
        random.fill(&mut nonce).map_err(|error| file.failed(error))?;
        self.check_peers(!file.exists())?;
        let earlier = read_starts(&file, self.start_number)?;
        let number = self.start_number.saturating_add(1);
        let (history, lines) = StartHistory::next(earlier, Start { number, nonce });
        // Listed before it is counted: a count without its line would end the history, and a copy
        // without a history is trusted by its number alone.
        file.write(&lines).map_err(|error| file.failed(error))?;
        self.start_number = number;
        self.write_identity()?;
        Ok(history)
    }

    /// Returns the node's signing key, which is created if missing.
    pub(crate) fn signing_key(&self, random: &dyn RandomSource) -> Result<SigningKey, StartError> {
        SigningKey::open(&self.files.file("signing-key"), random)
    }

    /// Path of the log.
    pub(crate) fn log_path(&self) -> PathBuf {
        self.path().join("log")
    }

    /// Fails if the log existed once but `exists` is false. Without its votes and entries the node
    /// is not the member that the others know.
    pub(crate) fn check_log(&self, exists: bool) -> Result<(), StartError> {
        if self.log_begun && !exists {
            let path = self.log_path();
            let why = format!(
                "{} is gone, so the node's log and votes are lost; replace the node",
                path.display()
            );
            return Err(StartError::Damaged(why.into()));
        }
        Ok(())
    }

    /// Records that the log was opened, so it must exist from now on. Fails if it was created anew
    /// although it existed before.
    pub(crate) fn record_log_opened(&mut self, created: bool) -> Result<(), StartError> {
        if self.log_begun && created {
            return Err(StartError::Damaged(
                "the log is empty, but had entries before; replace the node".into(),
            ));
        }
        if !self.log_begun {
            self.log_begun = true;
            self.write_identity()?;
        }
        Ok(())
    }

    /// Path of the snapshots.
    pub(crate) fn snapshots_path(&self) -> PathBuf {
        self.path().join("snapshots")
    }

    /// Opens the known incarnations of the members.
    pub(crate) fn incarnations(&self) -> Result<KnownIncarnations, StartError> {
        KnownIncarnations::open(self.peers())
    }

    fn peers(&self) -> TextFile {
        self.files.file("peers")
    }

    /// Fails if the file of the known incarnations was lost: the node would trust any node that
    /// takes a member's place. The file is created before the first start is counted.
    fn check_peers(&self, first_start: bool) -> Result<(), StartError> {
        let file = self.peers();
        match file.exists() {
            true => Ok(()),
            false if first_start => file.write(&[]).map_err(|error| file.failed(error)),
            false => {
                let why = "is gone: the node cannot tell members from strangers any more";
                Err(StartError::Damaged(format!("{} {why}", file.path().display()).into()))
            }
        }
    }

    /// Returns the lineage of the node's cluster.
    pub(crate) fn lineage(&self) -> Lineage {
        Lineage::new(&self.files, self.identity.restored)
    }

    /// Path of the data directory.
    pub(crate) fn path(&self) -> &Path {
        self.files.directory()
    }

    fn write_identity(&self) -> Result<(), StartError> {
        let Identity { cluster_id, node_id, incarnation, restored } = self.identity;
        let mut lines = vec![
            cluster_line(cluster_id),
            format!("node {node_id}"),
            format!("incarnation {}", hex::encode(incarnation)),
            format!("log {}", if self.log_begun { "begun" } else { "none" }),
        ];
        if self.start_number > 0 {
            lines.push(format!("started {}", self.start_number));
        }
        lines.extend(restored.map(lineage_line));
        let file = self.files.file("identity");
        file.write(&lines).map_err(|error| file.failed(error))
    }
}

/// Reads the identity in a data directory, and whether its log was begun; `None` before the first
/// start. Changes nothing, and may be called while a node uses the directory.
pub(crate) fn read_identity(files: &DataFiles) -> Result<Option<(Identity, bool)>, StartError> {
    let file = files.file("identity");
    let Some(lines) = file.read()? else { return Ok(None) };
    let (identity, log_begun, _) = parse_identity(&lines).ok_or_else(|| file.garbled())?;
    Ok(Some((identity, log_begun)))
}

/// Creates the directory if missing, and locks it.
fn take(files: &DataFiles) -> Result<DiskLock, StartError> {
    let (disk, path) = (files.disk(), files.directory());
    let failed = |path: PathBuf| move |source| StartError::Io { path, source };
    disk.create_dir(path).map_err(failed(path.to_owned()))?;
    if disk.is_open_to_others(path) {
        let path = path.display();
        tracing::warn!(%path, "other users can access the data directory; run chmod 700 on it");
    }
    let lock_path = path.join("lock");
    let lock = disk.lock(&lock_path).map_err(failed(lock_path))?;
    lock.ok_or_else(|| StartError::Locked { path: path.to_owned() })
}

fn new_identity(config: &Config, random: &dyn RandomSource) -> io::Result<Identity> {
    let mut incarnation = [0; 16];
    if !PlantedBug::UnnoticedWipe.is_planted() {
        random.fill(&mut incarnation)?;
    }
    if config.assembly.is_some() {
        let node_id = random_id(random)?;
        return Ok(Identity { cluster_id: NO_CLUSTER, node_id, incarnation, restored: None });
    }
    let cluster_id = config.cluster_id.unwrap_or_else(|| cluster_id(&config.members));
    Ok(Identity { cluster_id, node_id: config.node_id, incarnation, restored: None })
}

/// Returns a random node id, which is unique and not 0. It has 53 bits, because programs that read
/// it from JSON or a label may store numbers as floating point.
fn random_id(random: &dyn RandomSource) -> io::Result<NodeId> {
    let mut id = 0;
    while id == 0 {
        let mut bytes = [0; 8];
        random.fill(&mut bytes)?;
        id = NodeId::from_be_bytes(bytes) >> (NodeId::BITS - f64::MANTISSA_DIGITS);
    }
    Ok(id)
}

/// Parses the identity, whether the log was begun, and the number of starts. The last two lines
/// are optional: the starts are missing if they were never counted, and the lineage if the cluster
/// was not restored.
fn parse_identity(lines: &[String]) -> Option<(Identity, bool, u64)> {
    let [cluster, node, incarnation, log, rest @ ..] = lines else { return None };
    let (started, rest) = match rest {
        [started, rest @ ..] if started.starts_with("started ") => {
            (started.strip_prefix("started ")?.parse().ok()?, rest)
        }
        rest => (0, rest),
    };
    let restored = match rest {
        [] => None,
        [lineage] => Some(read_lineage(lineage)?),
        _ => return None,
    };
    let identity = Identity {
        cluster_id: read_cluster(cluster.strip_prefix("cluster ")?)?,
        node_id: node.strip_prefix("node ")?.parse().ok()?,
        incarnation: read_id(incarnation.strip_prefix("incarnation ")?)?,
        restored,
    };
    Some((identity, log == "log begun", started))
}
