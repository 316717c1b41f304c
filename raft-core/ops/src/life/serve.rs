//! The loop of `serve`: starts a node, starts it again after it was replaced, and stops it.

use std::convert::Infallible;
use std::future::pending;
use std::time::Duration;

use crate::cli::signals::Signals;
use crate::exit::Replaced;
use crate::life::service::Served;
use crate::life::start::set_aside;

/// A started node, with what serves its callers.
pub trait Server {
    fn served(&self) -> &impl Served;

    /// Answers the requests in progress, which need the node, and closes the connections.
    fn drain(&self) -> impl Future<Output = ()>;
}

/// What lasts for the whole process, also if its node has to rejoin.
pub trait Process {
    type Server: Server;

    fn start(&self) -> impl Future<Output = anyhow::Result<Self::Server>>;

    /// Runs beside a started node, until that has ended or is asked to stop.
    fn accompany(&self, _: &Self::Server) -> impl Future<Output = Infallible> {
        pending()
    }

    /// Learns that the process is going to end, once the quorum can spare its node.
    fn announce_stop(&self) {}

    /// Learns that this wait is over.
    fn begin_stop(&self) {}
}

/// How a process has ended on request.
#[derive(Debug, PartialEq, Eq)]
pub enum Ending {
    Stopped,
    /// The start was given up. No caller has been served, and all files withstand that.
    DuringStart,
}

/// Serves until a signal or a failure. A second signal ends the wait for the quorum.
pub async fn serve(
    process: &impl Process,
    signals: &mut Signals,
    stop_wait: Duration,
) -> anyhow::Result<Ending> {
    loop {
        let server = tokio::select! {
            server = Box::pin(process.start()) => server?,
            () = signals.stop() => {
                tracing::info!("received a stop signal during startup; exiting");
                return Ok(Ending::DuringStart);
            }
        };
        let node = server.served();
        let life = node.life();
        let rejoins = tokio::select! {
            _ = life.ended() => life.was_replaced(),
            () = signals.stop() => false,
            never = Box::pin(process.accompany(&server)) => match never {},
        };

        if !rejoins {
            process.announce_stop();
            let describe = || node.describe();
            tokio::select! {
                () = life.linger(&describe, stop_wait) => {}
                () = signals.stop() => {}
            }
            tracing::info!("stopping");
            process.begin_stop();
        }
        life.stopping.cancel();
        Box::pin(server.drain()).await;
        let concluded = Box::pin(life.conclude()).await;

        // The state machine may use its files until it is dropped.
        let program = life.program;
        let data_dir = life.data_dir.clone();
        drop(server);
        if concluded.as_ref().is_err_and(|error| error.is::<Replaced>()) {
            set_aside(program, data_dir).await?;
            if rejoins {
                continue;
            }
        }
        return concluded.map(|()| Ending::Stopped);
    }
}
