//! Node storage: everything on disk, opened before consensus starts.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use raft_core_base::disk::RealDisk;
use raft_core_base::log::LogStore;
use raft_core_wire::member::ClusterId;
use raft_core_wire::rpc::tls::MemberTls;
use raft_core_wire::schema::{Types, accepted_digests, with_binding_names};
use tokio::sync::watch;

use crate::config::Config;
use crate::error::StartError;
use crate::identity::cluster_line::NO_CLUSTER;
use crate::identity::high_water::LostEntries;
use crate::identity::signing_key::SigningKey;
use crate::identity::starts::StartHistory;
use crate::identity::{DataDir, Identity};
use crate::node::environment::Environment;
use crate::node::{disk_at_start, lost_entries, program, schema};
use crate::runtime::random::RandomSource;
use crate::runtime::tasks;
use crate::storage::log_opener::OpenedLog;
use crate::storage::replies::ReplyStoreParts;
use crate::storage::snapshot::directory::SnapshotDir;
use crate::telemetry::event::Event;
use crate::telemetry::observer::Observer;
use crate::types::checked_types::CheckedTypes;
use crate::types::typed_support::TypedSupport;

/// Creates the data directory; see [`NodeBuilder::prepare`](crate::NodeBuilder::prepare).
pub(crate) fn prepare_data_dir(config: &Config) -> Result<ClusterId, StartError> {
    config.validate()?;
    disk_at_start::make_room(config, &RealDisk, &Observer::default())?;
    Ok(DataDir::open(config)?.identity.lineage_id())
}

/// Everything that is opened before consensus starts.
pub(crate) struct NodeStorage {
    /// Data directory with the node's identity.
    pub(crate) directory: DataDir,
    /// Current and earlier starts of the node.
    pub(crate) starts: StartHistory,
    /// Key that the node signs with.
    pub(crate) signing_key: SigningKey,
    /// Log, opened.
    pub(crate) log: Arc<dyn LogStore>,
    /// Entries that the log has lost.
    pub(crate) lost: LostEntries,
    /// Last vote of the node, if the log has lost it.
    pub(crate) lost_vote: Option<Bytes>,
    /// Checksum of this program.
    pub(crate) program: u32,
    /// Types of a typed service.
    pub(crate) types: Option<Arc<CheckedTypes>>,
    /// Present at the first start of a typed service's build.
    pub(crate) new_build: Option<schema::NewBuild>,
    /// Snapshot directory.
    pub(crate) snapshots: SnapshotDir,
    /// TLS credentials, updated when they are renewed; `None` without TLS.
    pub(crate) credentials: Option<watch::Sender<MemberTls>>,
    /// Receives metrics, events and fatal errors.
    pub(crate) observer: Observer,
    /// Random source for session ids.
    pub(crate) random: Arc<dyn RandomSource>,
}

impl NodeStorage {
    /// Opens everything on disk. Blocks. An error ends the start of the node.
    pub(crate) fn prepare(
        config: &Config,
        environment: &Environment,
        types: Option<Types>,
    ) -> Result<NodeStorage, StartError> {
        let credentials = config.tls.as_ref().map(MemberTls::new).transpose()?;
        let observer = Observer::default();
        if let Some(MemberTls { validity, .. }) = &credentials {
            observer.set_certificate_expiry(Duration::from_secs(validity.until_unix_s));
        }
        let disk = environment.disk.as_ref();
        disk_at_start::make_room(config, disk, &observer)?;
        let mut directory =
            DataDir::open_with(config, Arc::clone(&environment.disk), environment.random.as_ref())?;
        let Identity { node_id, cluster_id, .. } = directory.identity;
        tasks::mark_node(node_id, &config.own_member().name);
        if cluster_id != NO_CLUSTER {
            tasks::mark_cluster(cluster_id);
        }
        // Before the first write, so that a refusal changes no file.
        let checked = types.map(|types| schema::check(types, &directory, &observer));
        let (types, new_build) = checked.transpose()?.unzip();
        let starts = directory.record_start(environment.random.as_ref())?;
        let signing_key = directory.signing_key(environment.random.as_ref())?;
        disk_at_start::check(config, disk, &observer);
        let path = directory.log_path();
        directory.check_log(environment.logs.exists(&path))?;
        let OpenedLog { log, created, cut_bytes } = environment.logs.open(&path, config)?;
        if cut_bytes > 0 {
            observer.metrics.tail_cut_bytes.set(cut_bytes);
            observer.events.emit(Event::LogTailCut { bytes: cut_bytes });
        }
        directory.record_log_opened(created)?;
        let (lost, lost_vote) =
            lost_entries::compare(&directory.files, log.as_ref(), &observer.events)?;
        let path = directory.snapshots_path();
        let snapshots = SnapshotDir::open(Arc::clone(&environment.disk), &path)
            .map_err(|source| StartError::Io { path, source })?;
        let mut snapshots = snapshots.with_random(Arc::clone(&environment.random));
        snapshots.marks = disk_at_start::marks(config);
        if let Some(types) = &types {
            snapshots.schema = with_binding_names(types.own.of_snapshots()).to_string().into();
        }
        Ok(NodeStorage {
            directory,
            starts,
            signing_key,
            log,
            lost,
            lost_vote,
            program: program::checksum(),
            types,
            new_build: new_build.flatten(),
            snapshots,
            credentials: credentials.map(watch::Sender::new),
            observer,
            random: Arc::clone(&environment.random),
        })
    }

    /// Identifies this executable, and the state machine within it if that is typed.
    pub(crate) fn build(&self, typed: Option<&TypedSupport>) -> u32 {
        crc32c::crc32c_append(self.program, typed.map_or("", |typed| typed.name).as_bytes())
    }

    /// Returns the parts of the reply store for a typed machine.
    pub(crate) fn reply_store(&self, typed: &TypedSupport, keep_bytes: u64) -> ReplyStoreParts {
        // A restore or recovery creates a new incarnation. Old replies can also be misread after an
        // edit of their type that the schema check has not approved.
        let edits = match &self.types {
            Some(checked) => accepted_digests(&checked.types).concat(),
            None => typed.version.to_string(),
        };
        ReplyStoreParts {
            files: self.directory.files.clone(),
            log: Arc::clone(&self.log),
            low_disk: Arc::clone(&self.observer.low_disk),
            task_errors: self.observer.task_errors.clone(),
            incarnation: self.directory.identity.incarnation,
            edits,
            build: self.build(Some(typed)),
            keep_bytes,
        }
    }

    /// Saves the node's last vote again if the log has lost it.
    pub(crate) async fn restore_vote(mut self) -> Result<NodeStorage, StartError> {
        if let Some(vote) = self.lost_vote.take() {
            let saved = lost_entries::save_again(&*self.log, vote).await;
            let path = self.directory.path().to_owned();
            saved.map_err(|source| StartError::Io { path, source })?;
        }
        Ok(self)
    }
}
