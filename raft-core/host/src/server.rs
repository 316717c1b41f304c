//! Runs a node with its gateway, and stops the parts in order.

use std::net::SocketAddr;
use std::sync::Arc;

use anyhow::Context as _;
use clap::ArgMatches;
use raft_core_ops::internal::certs::tls::server_config_with_tls12;
use raft_core_ops::internal::cli::output;
use raft_core_ops::internal::cli::signals::Signals;
use raft_core_ops::internal::embedded::launch::{Launch, Launched};
use raft_core_ops::internal::exit::WrongSettings;
use raft_core_ops::internal::http::client_threads::ClientThreads;
use raft_core_ops::internal::http::connection::Purpose;
use raft_core_ops::internal::http::listener::Listener;
use raft_core_ops::internal::life::serve;
use raft_core_ops::internal::life::service::Served;
use raft_core_ops::internal::sources::beside;
use tokio_util::task::TaskTracker;

use crate::application::Application;
use crate::gateway::state::Gateway;
use crate::logging;
use crate::settings::Settings;
use crate::tokens::Tokens;

/// What lasts for the whole process, also if the node has to rejoin.
struct Process<'a> {
    application: &'a dyn Application,
    flags: &'a ArgMatches,
    settings: &'a Settings,
    launch: Launch<'a>,
    tokens: Arc<Tokens>,
    address: SocketAddr,
}

/// One life of the node, with its gateway.
struct Server {
    life: Launched,
    http: Listener,
    _threads: ClientThreads,
}

/// Serves until SIGTERM, SIGINT or a failure.
pub(crate) async fn serve(application: &dyn Application, flags: &ArgMatches) -> anyhow::Result<()> {
    let mut settings: Settings = beside::parse(flags)?;
    logging::start(&settings)?;
    let mut signals = Signals::listen()?;
    let data_dir = &mut settings.cluster.node.data.data_dir;
    let temporary =
        (settings.cluster.dev && data_dir.is_none()).then(tempfile::tempdir).transpose()?;
    *data_dir = temporary.as_ref().map(|it| it.path().join("data")).or(data_dir.take());

    let process = Process::prepare(application, &settings, flags)?;
    serve::serve(&process, &mut signals, settings.cluster.node.stop_wait()).await.map(drop)
}

impl<'a> Process<'a> {
    /// Checks all settings, before any data is changed.
    fn prepare(
        application: &'a dyn Application,
        settings: &'a Settings,
        flags: &'a ArgMatches,
    ) -> anyhow::Result<Process<'a>> {
        let launch = Launch::new(application.program(), settings)?;
        let tokens = Tokens::open(settings.tokens()?, application.scopes());
        let tokens = Arc::new(tokens.map_err(|error| WrongSettings(format!("{error:#}")))?);
        let address = settings.rest_listen()?;
        Ok(Process { application, flags, settings, launch, tokens, address })
    }
}

impl serve::Process for Process<'_> {
    type Server = Server;

    async fn start(&self) -> anyhow::Result<Server> {
        let Process { application, settings, launch, address, .. } = self;
        let port = raft_core_net::listen(*address)
            .with_context(|| format!("failed to listen at {address} (--rest-listen)"))?;
        let address = port.local_addr()?;

        let start = |node| application.start(node, settings.tables, self.flags);
        let (life, make_router) = launch.start(start).await?;
        let (node, tasks) = (&life.replica.node, &life.replica.tasks);
        // A token may have been revoked during a long start.
        tokio::task::block_in_place(|| self.tokens.reload());
        tasks.spawn("tokens", Arc::clone(&self.tokens).follow(node.task_errors().clone()));
        let document = application.document();
        let gateway = Gateway::new(&life.replica, &self.tokens, settings, document);

        let threads = ClientThreads::start()?;
        let tls = node.watch_tls().borrow().as_ref().map(server_config_with_tls12).transpose()?;
        let on_client_threads = threads.handle.enter();
        let routes = make_router(&gateway);
        let http = Listener::new(gateway.slots.clone(), TaskTracker::new(), routes.all, tls)
            .with_shortcut(routes.shortcut)
            .with_streams(gateway.streams())
            .on_refused_handshake(logging::refused_handshake)
            .dropping_vanished_clients();
        let accepting = tokio::net::TcpListener::from_std(port)?;
        tasks.spawn_vital("http-listener", http.clone().run(accepting, Purpose::Clients));
        drop(on_client_threads);

        life.replica.renew_certificate(http.clone(), server_config_with_tls12);
        let data_dir = life.replica.data_dir.display();
        tracing::info!(%address, %data_dir, "serving the HTTP API");
        if settings.cluster.dev {
            output::line(&format!("Serving http://{address} with --data-dir {data_dir}"));
        }
        Ok(Server { life, http, _threads: threads })
    }
}

impl serve::Server for Server {
    fn served(&self) -> &impl Served {
        &*self.life.replica
    }

    async fn drain(&self) {
        if !self.http.drain().await {
            tracing::warn!(
                "stopping the node: some requests have not ended in time, and are cut off; their \
                 writes may still be applied, so their callers must check before retrying"
            );
        }
    }
}
