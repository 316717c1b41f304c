//! Start of a node: directory, log, state machine, port, consensus, service.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use raft_core_net::descriptors;
use raft_core_wire::position::Position;
use raft_core_wire::schema::Types;
use tokio::sync::{mpsc, watch};
use tonic::service::Routes;
use tracing::{Instrument as _, Span};

use crate::config::{Config, require};
use crate::consensus::divergence::history::History;
use crate::consensus::divergence::other_builds::OwnBuild;
use crate::consensus::guards::Guards;
use crate::consensus::lax_tables::LaxTables;
use crate::consensus::machine::attached::Attached;
use crate::consensus::machine::worker::Machine;
use crate::consensus::start::rehearsal::Rehearsal;
use crate::consensus::time::log_clock::LogClock;
use crate::consensus::{Engine, EngineParts};
use crate::error::StartError;
use crate::identity::retired::Retirement;
use crate::identity::time_floor::TimeFloor;
use crate::identity::{clock_gap, schema_file};
use crate::membership::client::MemberClient;
use crate::membership::registry::MemberRegistry;
use crate::membership::registry::known::StoredIdentity;
use crate::node::environment::Environment;
use crate::node::leading::migrations::Migrations;
use crate::node::leading::task::Leading;
use crate::node::leading::{key_table, new_cluster, old_tables, wake_up};
use crate::node::own_address::try_own_address;
use crate::node::parts::NodeParts;
use crate::node::running::Running;
use crate::node::shutdown::Shutdown;
use crate::node::storage::NodeStorage;
use crate::node::{comparisons, disk_at_start, formation, monitor, serve};
use crate::proposals::forward::Forward;
use crate::proposals::proposer::Proposer;
use crate::proposals::streams::ProposeStreams;
use crate::reads::Reads;
use crate::reads::queries::QueryRunner;
use crate::runtime::blocking::spawn_blocking;
use crate::runtime::tasks::TaskSet;
use crate::server::Service;
use crate::state_machine::{MachineError, OnDiskStateMachine};
use crate::transport::channels::Channels;
use crate::transport::listener::{self, ConnectionLimits};
use crate::transport::socket::Socket;
use crate::types::build_id::BuildId;
use crate::types::changed_reply::{AcceptedChanges, BUILDS_VARIABLE, POSITION_VARIABLE};
use crate::types::membership::MemberRecord;
use crate::types::status::{Role, Status};
use crate::types::store_link::StoreLink;
use crate::types::timers::WakeUp;

/// Starts a node. If a step fails, the earlier ones are undone.
pub(crate) async fn start(
    config: Config,
    mut machine: Box<dyn OnDiskStateMachine>,
    services: Routes,
    environment: Environment,
) -> Result<Running, StartError> {
    // The settings come first, so that a mistake in them changes no file.
    let config = with_declared_version(config, &*machine);
    config.validate()?;
    let accepted = accepted_changes(config.accept_changed_replies)?;
    let mut config = with_effective_heartbeat(config);

    let types = machine.declaration().map(|declared| declared.types);
    let storage = open_storage(&config, &environment, types).await?;
    // A node that finds its cluster itself has generated its own id.
    config.node_id = storage.directory.identity.node_id;

    // The port is bound before the replay, which can take long, so that a taken one shows at once.
    let unbound = |source| StartError::Bind { address: config.listen, source };
    let listener = environment.transport.listen(config.listen).await.map_err(unbound)?;
    let address = listener.local_addr().map_err(unbound)?;

    let formation_state =
        formation::formation_state(&config, &storage.directory, &environment.random)?;
    let tasks = TaskSet::of_this_node(&storage.observer.fatal_error);
    let retirement = Retirement::new(&storage.directory.files, &tasks);
    let starting = Starting { config, accepted, environment, storage, tasks, retirement };
    let members = starting.member_client()?;

    machine.internal().report_to(starting.storage.observer.task_errors.clone());
    let query_types = machine.query_types();
    let owner = Arc::clone(&members.registry);
    let lineage = move || owner.identity().lineage_id();
    let running = Arc::clone(&starting.storage.observer.running_commands);
    let (machine, wake_ups) = Attached::new(machine, lineage, running);
    let machine = starting.start_machine(machine)?;

    let engine = match starting.start_engine(&machine, &members).await {
        Ok(engine) => engine,
        Err(error) => {
            // Both may write to the data directory, which is released on return.
            machine.stop(true).await;
            starting.tasks.end().await;
            return Err(error);
        }
    };

    // Nothing fails from here on. The limits of connections depend on that of descriptors.
    descriptors::raise();
    starting.check_own_address(address);
    let Starting { config, storage, tasks, .. } = starting;
    let connection_limits = ConnectionLimits::new(&config);
    let credentials = storage.credentials.as_ref().map(watch::Sender::subscribe);
    let timeout = config.connect_timeout;
    let sockets = listener::accept(listener, credentials, timeout, &connection_limits, &tasks);

    let (status, status_seen) = watch::channel(first_status(&config, &members, &engine));
    let queries =
        query_types.map(|types| Arc::new(QueryRunner::new(&types, &engine, &machine, &config)));
    let has_timers = !config.internal.no_timers;
    let parts = NodeParts {
        config,
        storage,
        members,
        engine,
        machine,
        tasks,
        connection_limits,
        address,
        formation_state,
        status: status_seen,
        queries,
    };
    let running = open(parts, status, sockets, services);
    running.observer.set_leader_priority(running.config.leader_priority);

    start_founding(&running);
    comparisons::start(&running);
    if has_timers {
        start_timers(&running, wake_ups);
    }
    Ok(running)
}

/// Locks the data directory, and opens all that is in it.
async fn open_storage(
    config: &Config,
    environment: &Environment,
    types: Option<Types>,
) -> Result<NodeStorage, StartError> {
    let config = config.clone();
    let environment = environment.clone();
    let node = Span::current();
    let prepare = move || node.in_scope(|| NodeStorage::prepare(&config, &environment, types));
    let prepared = spawn_blocking(prepare).await;
    let storage = prepared.map_err(|error| StartError::Engine(error.into()))??;

    // If this call is dropped, the task keeps the data directory until the write has ended.
    let restored = tokio::spawn(storage.restore_vote().in_current_span()).await;
    restored.map_err(|error| StartError::Engine(error.into()))?
}

/// A node whose storage is open, and whose consensus does not run yet.
struct Starting {
    config: Config,
    /// The changes of replies that the settings and the variables accept.
    accepted: AcceptedChanges,
    environment: Environment,
    storage: NodeStorage,
    tasks: TaskSet,
    retirement: Retirement,
}

impl Starting {
    /// Returns what the settings and the data directory say about the members.
    fn registry(&self) -> Result<MemberRegistry, StartError> {
        let Starting { config, storage, .. } = self;
        let identity = storage.directory.identity;
        debug_assert_eq!(config.node_id, identity.node_id, "the node runs under its stored id");

        let own = MemberRecord {
            member: config.own_member(),
            incarnation: Some(identity.incarnation),
            signing_key: storage.signing_key.public(),
            readable_version: config.readable_version,
            level: config.readable().level,
        };
        let kept = StoredIdentity {
            identity,
            starts: storage.starts.clone(),
            incarnations: storage.directory.incarnations()?,
            lineage: storage.directory.lineage(),
        };
        Ok(MemberRegistry::new(kept, own, &config.members, self.retirement.clone()))
    }

    fn member_client(&self) -> Result<MemberClient, StartError> {
        let Starting { config, environment, storage, tasks, .. } = self;
        let registry = Arc::new(self.registry()?);
        storage.observer.events.name_by(registry.clone());

        let credentials = storage.credentials.as_ref().map(watch::Sender::subscribe);
        let known = Arc::clone(&registry);
        let addresses = Arc::new(move |id| known.addresses(id));
        let channels = Channels::new(&environment.transport, addresses, credentials, config, tasks);

        let types = storage.types.clone();
        Ok(MemberClient::new(registry, channels, types, config.never_votes, &storage.observer))
    }

    fn start_machine(&self, machine: impl OnDiskStateMachine) -> Result<Machine, StartError> {
        let fatal_error = self.storage.observer.fatal_error.clone();
        let mut machine = Machine::start(machine, fatal_error).map_err(|error| {
            let why = format!("failed to start the state machine's thread: {error}");
            StartError::Engine(why.into())
        })?;
        machine.apply_time.clone_from(&self.config.internal.apply_time);
        if let Some(typed) = &machine.typed {
            typed.is_in_service.store(!self.config.internal.is_temporary, Ordering::Relaxed);
        }
        Ok(machine)
    }

    fn engine_parts(&self, machine: &Machine, members: &MemberClient) -> EngineParts {
        let Starting { config, environment, storage, .. } = self;
        let files = &storage.directory.files;
        let typed = machine.typed.as_deref();
        let saved_gap_ms = clock_gap::read(files);
        let floor = TimeFloor::read(files).unwrap_or_default();
        let build = OwnBuild {
            id: (storage.program != 0).then(|| BuildId(storage.build(typed))),
            form: typed.and_then(|typed| typed.portable_checksum.as_ref()?.form()),
            accepted: self.accepted.clone(),
        };
        if let Some(build) = build.id {
            tracing::info!(%build, "opening the state");
        }
        let history = History::new(program_and_types(storage), members.registry.process());

        EngineParts {
            log: Arc::clone(&storage.log),
            machine: machine.clone(),
            lost: storage.lost.clone(),
            history: history.of_build(build),
            snapshots: storage.snapshots.clone(),
            replies: typed.map(|typed| storage.reply_store(typed, config.keep_reply_bytes)),
            accepted: self.accepted.clone(),
            rehearsal: self.rehearsal(),
            files: files.clone(),
            build: storage.build(typed),
            keep_log_bytes: config.keep_log_bytes,
            members: members.clone(),
            retirement: self.retirement.clone(),
            clock: Arc::new(LogClock::new(Arc::clone(&environment.clock), saved_gap_ms, floor)),
            guards: Arc::new(Guards::load(config, files)),
            observer: storage.observer.clone(),
        }
    }

    fn rehearsal(&self) -> Rehearsal {
        match self.storage.new_build.as_ref().and_then(|build| build.previous_version) {
            _ if self.config.internal.no_timers => Rehearsal::Skipped,
            Some(previous_version) => Rehearsal::Required { previous_version },
            None => Rehearsal::Reported,
        }
    }

    /// Replays the log, and starts consensus.
    async fn start_engine(
        &self,
        machine: &Machine,
        members: &MemberClient,
    ) -> Result<Engine, StartError> {
        debug_assert!(self.storage.lost_vote.is_none(), "the node must not vote twice in a term");
        self.link_store(machine).await?;
        let engine = Engine::start(&self.config, self.engine_parts(machine, members)).await?;

        // The engine cannot see who reads a store of the application's own.
        let is_own_store = machine.typed.as_ref().is_none_or(|typed| typed.is_own_store);
        if is_own_store && !self.config.reads_through_node {
            engine.note_reader();
        }

        // The types are recorded only once they have read the stored data. After a refused start,
        // the former build thus finds its own.
        if let Err(error) = self.record_types().await {
            engine.stop().await;
            return Err(error);
        }
        Ok(engine)
    }

    async fn link_store(&self, machine: &Machine) -> Result<(), StartError> {
        let marks = disk_at_start::marks(&self.config);
        let is_new_build = self.storage.new_build.is_some();
        let link = Arc::new(StoreLink::new(is_new_build, move |total| marks.low_bytes(total)));

        let offered = Arc::clone(&link);
        let is_taken = machine.run(|machine| machine.internal().link_to(offered)).await;
        if is_taken.map_err(MachineError::from)?? {
            let _ = self.storage.observer.store.set(link);
        }
        Ok(())
    }

    async fn record_types(&self) -> Result<(), StartError> {
        let Some(new_build) = &self.storage.new_build else { return Ok(()) };
        let text = new_build.record.clone();
        let files = self.storage.directory.files.clone();
        let written = spawn_blocking(move || schema_file::write(&files, text.as_bytes())).await;
        written.map_err(|error| StartError::Engine(error.into()))?
    }

    /// Tries the address that other members will call, if there are to be any.
    fn check_own_address(&self, bound: SocketAddr) {
        let config = &self.config;
        let expect = config.assembly.as_ref().map_or(0, |assembly| assembly.bootstrap_expect);
        if config.members.len() > 1 || expect > 1 {
            let transport = Arc::clone(&self.environment.transport);
            self.tasks.spawn(try_own_address(transport, config.own_member().address, bound));
        }
    }
}

/// Starts the tasks that give a cluster the present rules and room for keys, and a new one strict
/// mode.
fn start_founding(running: &Running) {
    let Running { leading, members, forward, .. } = running;
    leading.tasks.spawn(Arc::clone(&forward.proposer.founding).run());
    leading.tasks.spawn(key_table::run(leading.clone()));
    if forward.proposer.has_strict_mode() {
        leading.tasks.spawn(new_cluster::run(leading.clone(), members.clone()));
    }
}

/// Starts the tasks with which a leader proposes for the state machine.
fn start_timers(running: &Running, wake_ups: watch::Receiver<Option<WakeUp>>) {
    let Running { leading, machine, members, lax_tables, forward, .. } = running;
    wake_up::start(leading, Migrations::of(machine, members), wake_ups);
    if forward.proposer.has_strict_mode() {
        leading.tasks.spawn(old_tables::run(leading.clone(), members.clone(), lax_tables.clone()));
    }
}

/// Lets a declared version take the place of the default.
fn with_declared_version(config: Config, machine: &dyn OnDiskStateMachine) -> Config {
    match machine.declaration() {
        Some(declared) if config.readable_version == 1 => {
            Config { readable_version: declared.support.version, ..config }
        }
        _ => config,
    }
}

/// Returns the changes of replies that the operator accepts, by variables or up to `upto`.
fn accepted_changes(upto: Option<Position>) -> Result<AcceptedChanges, StartError> {
    let read = |name| std::env::var_os(name).unwrap_or_default().to_string_lossy().into_owned();

    let text = read(POSITION_VARIABLE).trim().trim_matches(['"', '\'']).to_uppercase();
    let named: Option<Position> = text.parse().ok();
    let why = format!("must be a position such as T1-I112; builds belong in {BUILDS_VARIABLE}");
    require(text.is_empty() || named.is_some(), POSITION_VARIABLE, &why)?;

    let builds = BuildId::parse_list(&read(BUILDS_VARIABLE));
    let why = "must list builds as the refusal names them, such as 1a2b3c4d,5e6f7a8b";
    require(builds.is_some(), BUILDS_VARIABLE, why)?;

    Ok(AcceptedChanges { upto: named.max(upto), builds: builds.unwrap_or_default() })
}

/// Returns a number that is equal for replicas whose checksums can be compared, or 0 if the program
/// is unknown. One program can contain several versions of a state machine.
fn program_and_types(storage: &NodeStorage) -> u32 {
    if storage.program == 0 {
        return 0;
    }
    let types = storage.types.as_ref().map(|types| types.own.of_snapshots().to_string());
    crc32c::crc32c_append(storage.program, types.unwrap_or_default().as_bytes())
}

fn with_effective_heartbeat(config: Config) -> Config {
    let heartbeat_interval = config.effective_heartbeat_interval();
    if heartbeat_interval < config.heartbeat_interval {
        tracing::info!(
            ?heartbeat_interval,
            "reduced heartbeat_interval to a third of election_timeout_max"
        );
    }
    Config { heartbeat_interval, ..config }
}

/// Starts the service and the background tasks once consensus runs. Cannot fail.
fn open(
    parts: NodeParts,
    status: watch::Sender<Status>,
    sockets: mpsc::Receiver<io::Result<Socket>>,
    services: Routes,
) -> Running {
    let NodeParts { storage, members, engine, tasks, .. } = &parts;
    let (observer, end_of_tasks) = (storage.observer.clone(), tasks.ended().clone());
    let service = start_service(&parts);
    let Service { proposer, lax_tables, reads, assembly, .. } = service.clone();

    // Before any call is served, so that no caller can pass for one of the members in the log.
    monitor::membership::follow(engine, members, &observer.events, tasks);
    let (serving, server) = serve::start(service, services, sockets, tasks);

    let (stop_requests, received_requests) = mpsc::channel(1);
    let tls = monitor::start(&parts, &reads, assembly.as_ref(), &stop_requests);
    assembly.inspect(|assembly| formation::assemble(assembly, &parts, &status));

    let forward = Arc::new(Forward {
        propose_streams: ProposeStreams::new(members.clone(), tasks),
        proposer,
        engine: engine.clone(),
        status: parts.status.clone(),
    });
    let (stopping, tasks) = (serving.clone(), tasks.clone());
    let leading = Leading { forward: forward.clone(), reads: reads.clone(), tasks, stopping };

    // From here on, this task owns the data directory. It stops the node once all handles are gone.
    let NodeParts { config, storage, members, engine, machine, tasks, .. } = parts;
    let (span, files) = (tasks.span().clone(), storage.directory.files.clone());
    let shutdown = Shutdown {
        engine: engine.clone(),
        machine: machine.clone(),
        log: Arc::clone(&storage.log),
        tasks,
        serving,
        server,
        directory: storage.directory,
        fatal_error: observer.fatal_error.clone(),
        status,
    };
    let (ended, ended_seen) = watch::channel(None);
    tokio::spawn(shutdown.wait(received_requests, ended).instrument(span.clone()));

    Running {
        span,
        config,
        engine,
        machine,
        members,
        connection_limits: parts.connection_limits,
        forward,
        leading,
        reads,
        queries: parts.queries,
        signing_key: storage.signing_key,
        files,
        lax_tables,
        log: storage.log,
        observer,
        formation_state: parts.formation_state,
        status: parts.status,
        tls,
        random: storage.random,
        address: parts.address,
        stop_requests,
        end_of_tasks,
        ended: ended_seen,
    }
}

/// Starts what answers the calls of members and clients.
fn start_service(parts: &NodeParts) -> Service {
    let NodeParts { config, storage, members, engine, machine, tasks, .. } = parts;
    let proposer = Proposer::start(config, engine.clone(), members, machine, tasks);
    let reads = Reads::start(config, engine, members, parts.status.clone(), tasks);
    let assembly = formation::assembling(parts);
    let files = &storage.directory.files;
    Service {
        engine: engine.clone(),
        members: members.clone(),
        proposer,
        lax_tables: LaxTables::new(engine.clone(), machine.typed.clone(), files),
        reads,
        queries: parts.queries.clone(),
        tasks: tasks.clone(),
        members_only: config.members_only,
        rejections: Arc::default(),
        assembly,
    }
}

fn first_status(config: &Config, members: &MemberClient, engine: &Engine) -> Status {
    Status {
        node_id: config.node_id,
        cluster_id: members.registry.identity().cluster_id,
        role: Role::Learner,
        term: engine.term(),
        leader: None,
        committed: Position::default(),
        applied: Position::default(),
        last_log: Position::default(),
        snapshot: None,
        voters: Vec::new(),
        rebuilds: engine.rebuilds(),
    }
}
