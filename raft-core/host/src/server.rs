//! Runs a node with its gateway, and stops the parts in order.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use clap::ArgMatches;
use raft_core::Node;
use raft_core_ops::certs::tls::server_config_with_tls12;
use raft_core_ops::cli::output;
use raft_core_ops::cli::signals::Signals;
use raft_core_ops::http::client_threads::ClientThreads;
use raft_core_ops::http::connection::Purpose;
use raft_core_ops::http::listener::Listener;
use tokio::time::timeout;
use tokio_util::task::{AbortOnDropHandle, TaskTracker};

use crate::application::Application;
use crate::embedded::error::{Replaced, WrongSettings};
use crate::embedded::launch::Launch;
use crate::embedded::life::Life;
use crate::gateway::state::Gateway;
use crate::logging;
use crate::settings::Settings;
use crate::settings::switches::ACCESS_LOG;
use crate::tokens::Tokens;

/// Maximum time for the requests in progress at a shutdown.
const STOP_TIMEOUT: Duration = Duration::from_secs(10);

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
    life: Life,
    http: Listener,
    connections: TaskTracker,
    _renewal: AbortOnDropHandle<()>,
    _tokens: AbortOnDropHandle<()>,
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
            () = server.life.ended.cancelled() => true,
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
        let mut launch = Launch::new(application.program(), settings, flags)?;
        launch.set_log_filter = logging::set_filter;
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
        let node = &life.replica.node;
        // A token may have been revoked during a long start.
        tokio::task::block_in_place(|| self.tokens.reload());
        let following = Arc::clone(&self.tokens).follow(node.task_errors().clone());
        let tokens = AbortOnDropHandle::new(tokio::spawn(following));
        let document = application.document();
        let gateway = Gateway::new(&life.replica, &self.tokens, settings, self.flags, document);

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

        let renewal =
            AbortOnDropHandle::new(tokio::spawn(renew_certificate(node.clone(), http.clone())));
        let data_dir = life.replica.data_dir.display();
        tracing::info!(%address, %data_dir, "serving the HTTP API");
        if settings.cluster.dev {
            output::line(&format!("Serving http://{address} with --data-dir {data_dir}"));
        }
        Ok(Server {
            life,
            http,
            connections,
            _renewal: renewal,
            _tokens: tokens,
            _threads: threads,
        })
    }
}

impl Server {
    /// Goes on while the quorum needs this node, or until a second signal.
    async fn linger(&self, signals: &mut Signals) {
        let on_wait = || {
            tracing::warn!(
                "delaying the stop, because the quorum needs this node; bring the other voters \
                 back, or signal again to stop now"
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
        self.http.close();
        self.connections.close();
        if timeout(STOP_TIMEOUT, self.connections.wait()).await.is_err() {
            tracing::warn!(
                "stopping the node: some requests have not ended in time, and are cut off; their \
                 writes may still be applied, so their callers must check before retrying"
            );
            self.http.abort();
        }
        self.life.stop().await
    }
}

async fn renew_certificate(node: Node, http: Listener) {
    let mut in_force = node.watch_tls();
    while in_force.changed().await.is_ok() {
        let renewed = in_force.borrow_and_update().as_ref().map(server_config_with_tls12);
        if let Some(renewed) = &renewed {
            node.task_errors().record("https-reload", "renew the HTTPS certificate", renewed);
        }
        match renewed {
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
