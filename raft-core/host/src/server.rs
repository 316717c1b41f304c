//! Runs a node with its gateway, and stops the parts in order.

use std::net::SocketAddr;
use std::sync::Arc;

use anyhow::Context as _;
use clap::ArgMatches;
use raft_core_ops::certs::tls::server_config_with_tls12;
use raft_core_ops::cli::output;
use raft_core_ops::cli::signals::Signals;
use raft_core_ops::embedded::error::{Replaced, WrongSettings};
use raft_core_ops::embedded::launch::{Launch, Launched};
use raft_core_ops::http::client_threads::ClientThreads;
use raft_core_ops::http::connection::Purpose;
use raft_core_ops::http::listener::Listener;
use tokio_util::task::TaskTracker;

use crate::application::Application;
use crate::gateway::state::Gateway;
use crate::logging;
use crate::settings::Settings;
use crate::settings::switches::ACCESS_LOG;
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
pub(crate) async fn serve(
    application: &dyn Application,
    mut settings: Settings,
    flags: &ArgMatches,
) -> anyhow::Result<()> {
    logging::start(&settings, ACCESS_LOG.is_on(flags))?;
    let mut signals = Signals::listen(|| {
        tracing::info!("SIGHUP is not needed: certificates and tokens are reloaded by themselves");
    })?;
    let data_dir = &mut settings.cluster.node.data.data_dir;
    let temporary =
        (settings.cluster.dev && data_dir.is_none()).then(tempfile::tempdir).transpose()?;
    *data_dir = temporary.as_ref().map(|it| it.path().join("data")).or(data_dir.take());
    let process = Process::prepare(application, &settings, flags)?;

    loop {
        let server = tokio::select! {
            server = Box::pin(process.start()) => server?,
            // No caller has been served, and all files withstand an end at any point.
            () = signals.stop() => return Ok(()),
        };
        let has_failed = tokio::select! {
            _ = server.life.replica.ended() => true,
            () = signals.stop() => false,
        };
        if !has_failed {
            server.linger(&mut signals).await;
        }

        match Box::pin(server.stop()).await {
            Err(error) if has_failed && error.is::<Replaced>() => {}
            ended => return ended,
        }
    }
}

impl<'a> Process<'a> {
    /// Checks all settings, before any data is changed.
    fn prepare(
        application: &'a dyn Application,
        settings: &'a Settings,
        flags: &'a ArgMatches,
    ) -> anyhow::Result<Process<'a>> {
        let launch = Launch::new(application.program(), settings, flags)?;
        let tokens = Tokens::open(settings.tokens()?, application.scopes());
        let tokens = Arc::new(tokens.map_err(|error| WrongSettings(format!("{error:#}")))?);
        let address = settings.rest_listen()?;
        Ok(Process { application, flags, settings, launch, tokens, address })
    }

    async fn start(&self) -> anyhow::Result<Server> {
        let Process { application, settings, launch, address, .. } = self;
        let port = raft_core_net::listen(*address)
            .with_context(|| format!("failed to listen at {address} (--rest-listen)"))?;
        let address = port.local_addr()?;

        let (life, make_router) = launch.start(|node| application.start(node, self.flags)).await?;
        let (node, tasks) = (&life.replica.node, &life.replica.tasks);
        // A token may have been revoked during a long start.
        tokio::task::block_in_place(|| self.tokens.reload());
        tasks.spawn("tokens", Arc::clone(&self.tokens).follow(node.task_errors().clone()));
        let document = application.document();
        let gateway = Gateway::new(&life.replica, &self.tokens, settings, self.flags, document);

        let threads = ClientThreads::start()?;
        let tls = node.watch_tls().borrow().as_ref().map(server_config_with_tls12).transpose()?;
        let on_client_threads = threads.handle.enter();
        let router = make_router(&gateway);
        let http = Listener::new(gateway.slots.clone(), TaskTracker::new(), router, tls)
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

impl Server {
    /// Goes on while the quorum needs this node, or until a second signal.
    async fn linger(&self, signals: &mut Signals) {
        let on_wait = || {
            tracing::warn!(
                "delaying the stop, because the quorum needs this node; bring the other voters \
                 back, or let them catch up, or signal again to stop now"
            );
        };
        tokio::select! {
            () = self.life.linger(on_wait) => {}
            () = signals.stop() => {}
        }
    }

    /// Answers the requests in progress, and then stops the node, which they need.
    async fn stop(self) -> anyhow::Result<()> {
        tracing::info!("stopping");
        self.life.replica.stopping.cancel();
        if !self.http.drain().await {
            tracing::warn!(
                "stopping the node: some requests have not ended in time, and are cut off; their \
                 writes may still be applied, so their callers must check before retrying"
            );
        }
        self.life.stop().await
    }
}
