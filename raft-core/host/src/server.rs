//! Runs a node with its gateway, and stops the parts in order.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use anyhow::Context as _;
use clap::ArgMatches;
use raft_core::error::{BootstrapError, StopReason};
use raft_core::offline::rejoin;
use raft_core::{Config, Node, NodeBuilder};
use raft_core_ops::admin::departure::wait_until_expendable;
use raft_core_ops::admin::socket;
use raft_core_ops::backup::plan::BackupPlan;
use raft_core_ops::backup::schedule::Notice;
use raft_core_ops::certs::tls::server_config_with_tls12;
use raft_core_ops::cli::output;
use raft_core_ops::cli::signals::Signals;
use raft_core_ops::http::client_threads::ClientThreads;
use raft_core_ops::http::connection::Purpose;
use raft_core_ops::http::listener::Listener;
use tokio::task::{JoinSet, block_in_place};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::admin::Admin;
use crate::application::{Application, Started};
use crate::gateway::state::Gateway;
use crate::replica::Replica;
use crate::service::MACHINE_FILES;
use crate::settings::switches::{
    ACCESS_LOG, KEEP_LOG_BYTES, KEEP_REPLY_BYTES, NEVER_VOTES, NO_FENCE, WAIT_FOR_RESTORE,
};
use crate::settings::{Settings, WrongSettings, require};
use crate::tokens::Tokens;
use crate::{key_limits, logging};

/// Maximum time for the requests in progress at a shutdown.
const STOP_TIMEOUT: Duration = Duration::from_secs(10);

/// Maximum time for the node to stop, in which tables flush their write buffer.
const NODE_STOP_TIMEOUT: Duration = Duration::from_mins(2);

/// What lasts for the whole process, also if the node has to rejoin.
struct Process<'a> {
    application: &'a dyn Application,
    flags: &'a ArgMatches,
    settings: Settings,
    config: Config,
    backups: BackupPlan,
    tokens: Arc<Tokens>,
    address: SocketAddr,
}

/// One life of the node.
struct Server {
    replica: Arc<Replica>,
    http: Listener,
    connections: TaskTracker,
    tasks: JoinSet<()>,
    _threads: ClientThreads,
}

/// Serves until SIGTERM, SIGINT or a failure.
pub(crate) async fn serve(
    application: &dyn Application,
    mut settings: Settings,
    flags: &ArgMatches,
) -> anyhow::Result<()> {
    logging::start(&settings, ACCESS_LOG.is_on(flags))?;
    let mut signals = Signals::listen(|| {
        tracing::info!("SIGHUP is not needed: certificates and tokens are reloaded by themselves");
    })?;
    let data_dir = &mut settings.node.data.data_dir;
    let temporary = (settings.dev && data_dir.is_none()).then(tempfile::tempdir).transpose()?;
    *data_dir = temporary.as_ref().map(|it| it.path().join("data")).or(data_dir.take());
    let process = Process::prepare(application, settings, flags)?;
    let data_dir = &process.config.data_dir;
    let mut must_rejoin = rejoin::is_interrupted(data_dir);
    loop {
        if must_rejoin {
            let kept = block_in_place(|| rejoin::set_aside(data_dir, &MACHINE_FILES))?;
            let kept = kept.display();
            tracing::warn!(
                %kept,
                "this node was replaced, and joins again without its old data; no action is \
                 needed, and the field `kept` names the directory with the old files"
            );
        }
        let server = tokio::select! {
            server = Box::pin(process.start()) => server?,
            // No caller has been served, and all files withstand an end at any point.
            () = signals.stop() => return Ok(()),
        };
        let node = server.replica.node.clone();
        let failure = tokio::select! {
            failure = Box::pin(failure_of(&node)) => failure,
            () = signals.stop() => {
                server.linger(process.settings.stop_wait, &mut signals).await;
                return Ok(Box::pin(server.stop()).await?);
            }
        };
        // Its error is the failure.
        let _ = Box::pin(server.stop()).await;
        let is_removed = matches!(failure.downcast_ref(), Some(StopReason::Removed));
        must_rejoin = is_removed && node.is_replaced();
        if !must_rejoin {
            if is_removed {
                socket::note_removal(data_dir);
            }
            return Err(failure);
        }
    }
}

impl<'a> Process<'a> {
    /// Checks all settings, before any data is changed.
    fn prepare(
        application: &'a dyn Application,
        settings: Settings,
        flags: &'a ArgMatches,
    ) -> anyhow::Result<Process<'a>> {
        let config = settings.config(application.program().name, flags)?;
        let backups = settings.backups(flags)?;
        let has_location = !backups.is_empty() || !WAIT_FOR_RESTORE.is_on(flags);
        require(has_location, "--wait-for-restore needs --backup-dir or --backup-url")?;
        let has_voter = !(settings.dev && NEVER_VOTES.is_on(flags));
        require(has_voter, "--dev runs a single node, so leave out --never-votes")?;
        let tokens = Tokens::open(settings.tokens()?, application.scopes());
        let tokens = Arc::new(tokens.map_err(|error| WrongSettings(format!("{error:#}")))?);
        tokio::spawn(Arc::clone(&tokens).follow());
        let address = settings.rest_listen()?;
        Ok(Process { application, flags, settings, config, backups, tokens, address })
    }

    async fn start(&self) -> anyhow::Result<Server> {
        let Process { application, settings, config, address, backups, .. } = self;
        let port = raft_core_net::listen(*address)
            .with_context(|| format!("failed to listen at {address} (--rest-listen)"))?;
        let address = port.local_addr()?;
        let (program, data_dir) = (application.program(), &config.data_dir);
        let (admin, builder) = (Admin::new(program, config), NodeBuilder::from(config.clone()));
        let builder = builder.leader_priority(settings.node.leader_priority);
        let builder = builder.keep_log_bytes(KEEP_LOG_BYTES.size(self.flags).unwrap_or(0));
        let builder = match KEEP_REPLY_BYTES.size(self.flags) {
            Some(bytes) => builder.keep_reply_bytes(bytes),
            None => builder,
        };
        let builder = builder.never_votes(NEVER_VOTES.is_on(self.flags));
        let builder = builder.no_fence(NO_FENCE.is_on(self.flags)).terms_from_clock(true);
        let builder = match WAIT_FOR_RESTORE.is_on(self.flags) {
            true => backups.wait_for_restore(builder, program),
            false => builder,
        };
        let started = application.start(builder.services(admin.for_nodes()), self.flags);
        let Started { node, inspector, make_router } = started.await?;
        socket::forget_removal(data_dir);
        let key_flags = key_limits::flags(settings);
        let replica = Arc::new(Replica::new(node.clone(), program, key_flags, backups.clone()));
        let document = application.document();
        let gateway = Gateway::new(&replica, &self.tokens, settings, self.flags, document);

        let (threads, connections) = (ClientThreads::start()?, TaskTracker::new());
        let tls = node.watch_tls().borrow().as_ref().map(server_config_with_tls12).transpose()?;
        let on_client_threads = threads.handle.enter();
        let router = make_router(&gateway);
        let http = Listener::new(gateway.slots.clone(), connections.clone(), router, tls)
            .with_streams(gateway.streams())
            .on_refused_handshake(logging::refused_handshake)
            .dropping_vanished_clients();
        let accepting = tokio::net::TcpListener::from_std(port)?;
        connections.spawn(http.clone().run(accepting, Purpose::Clients));
        drop(on_client_threads);

        let mut tasks = JoinSet::new();
        let owner = socket::listen(data_dir).context(
            "failed to create the admin socket (--data-dir needs free space and must support \
                 sockets)",
        )?;
        let services = admin.for_owner_of(&replica, inspector);
        let commands = socket::serve(owner, services, CancellationToken::new());
        tasks.spawn(async {
            if let Err(error) = commands.await {
                tracing::error!(
                    %error,
                    "the admin socket has failed; restart the node to use local admin commands \
                     again"
                );
            }
        });
        tasks.spawn(renew_certificate(node.clone(), http.clone()));
        let report = move |notice: Notice<'_>| report_backup(&gateway, notice);
        tasks.spawn(backups.clone().run(node.clone(), program.name, report));
        tasks.spawn(key_limits::apply_flags(Arc::clone(&replica)));
        let data_dir = data_dir.display();
        tracing::info!(%address, %data_dir, "serving the HTTP API");
        if settings.dev {
            output::line(&format!("Serving http://{address} with --data-dir {data_dir}"));
        }
        Ok(Server { replica, http, connections, tasks, _threads: threads })
    }
}

impl Server {
    /// Goes on while the quorum needs this node, until `limit` or a second signal.
    async fn linger(&self, limit: Duration, signals: &mut Signals) {
        self.replica.stop_requested.store(true, Ordering::Relaxed);
        let on_wait = || {
            tracing::warn!(
                "delaying the stop, because the quorum needs this node; bring the other voters \
                 back, or signal again to stop now"
            );
        };
        let describe = || self.replica.describe();
        tokio::select! {
            _ = timeout(limit, wait_until_expendable(&self.replica.node, self.replica.program, &describe, on_wait)) => {}
            () = signals.stop() => {}
        }
    }

    /// Answers the requests in progress, and then stops the node, which they need.
    async fn stop(mut self) -> Result<(), StopReason> {
        tracing::info!("stopping");
        self.replica.stopping.cancel();
        self.http.close();
        self.connections.close();
        if timeout(STOP_TIMEOUT, self.connections.wait()).await.is_err() {
            tracing::warn!(
                "stopping the node: some requests have not ended in time, and are cut off; their \
                 writes may still be applied, so their callers must check before retrying"
            );
            self.http.abort();
        }
        self.tasks.abort_all();
        self.replica.node.shutdown_within(NODE_STOP_TIMEOUT).await
    }
}

/// Forms or joins the cluster, and waits until the node cannot go on.
async fn failure_of(node: &Node) -> anyhow::Error {
    match node.bootstrap().await {
        Ok(()) | Err(BootstrapError::Stopped(_)) => node.stopped().await.into(),
        Err(error) => error.into(),
    }
}

async fn renew_certificate(node: Node, http: Listener) {
    let mut in_force = node.watch_tls();
    while in_force.changed().await.is_ok() {
        match in_force.borrow_and_update().as_ref().map(server_config_with_tls12) {
            Some(Ok(tls)) => http.replace_certificate(tls),
            Some(Err(error)) => tracing::error!(
                %error,
                "failed to renew the HTTPS certificate; still using the old one, so check the TLS \
                 files"
            ),
            None => {}
        }
    }
}

fn report_backup(gateway: &Gateway, notice: Notice<'_>) {
    match notice {
        Notice::Newest(time) => gateway.last_backup.set(time),
        Notice::Made { path, last } => tracing::info!(?path, %last, "made a backup"),
        Notice::NoImage { why } => tracing::warn!(
            why,
            "this backup has the last snapshot and the log, which a restore applies again"
        ),
        Notice::Failed { directory, error } => {
            tracing::error!(
                ?directory,
                error,
                "failed to make a backup; retrying every minute. If this repeats, check the \
                 directory's permissions and free space"
            );
        }
        Notice::UploadFailed { url, error } => tracing::error!(
            ?url,
            error,
            "uploads of backups fail, and are retried. Check the store and the AWS variables"
        ),
        Notice::Ignored { path, why } => tracing::warn!(
            ?path,
            why,
            "the backup schedule neither counts nor deletes this file. If it is of another \
             cluster, as after a restore, it may be intact; otherwise do not rely on it"
        ),
    }
}
