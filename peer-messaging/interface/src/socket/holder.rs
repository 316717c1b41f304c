//! The client behind a screen, whichever process holds the profile.

use std::net::SocketAddr;
use std::sync::Arc;

use serde::de::DeserializeOwned;
use telegraph_sdk::client::Client;
use telegraph_sdk::error::ClientError;
use telegraph_sdk::internal::exit_code::CONFLICT;
use tokio::sync::{broadcast, watch};

use crate::commands::{Request, Response};
use crate::response::command_error::CommandError;
use crate::socket::attachment::{Absence, Attachment};
use crate::socket::control::ControlServer;
use crate::text::language::phrase;
use crate::view::online::{Arrival, Online};
use crate::view::query::Query;
use crate::view::timeline::{Portable, Position, Timeline};

/// Process that holds the profile.
#[derive(Debug, Clone)]
pub enum Holder {
    This(Arc<Online>),
    Other(Arc<Attachment>),
}

impl Online {
    /// Brings an unlocked client online, and serves its socket. Fails like [`Client::go_online`].
    pub async fn start(
        client: Client,
        listen: SocketAddr,
        advertise: Option<SocketAddr>,
    ) -> Result<Arc<Self>, ClientError> {
        raft_core_net::descriptors::raise();
        let events = client.events();
        client.go_online(listen, advertise).await?;
        let online = Self::watch(client.clone(), events, true).await?;
        match ControlServer::bind(client.clone(), client.directory()) {
            Ok(control) => online.at_stop(control.shutdown()),
            Err(error) => online.warn("no-socket", phrase!("no-socket", error)),
        }
        Ok(online)
    }
}

impl Holder {
    pub async fn perform(&self, request: Request) -> Result<Response, CommandError> {
        match self {
            Self::This(online) => Ok(online.perform(request).await?),
            Self::Other(other) => Box::pin(other.perform(&request)).await,
        }
    }

    /// Returns the answer, which has the type that the query names.
    pub async fn ask<T: DeserializeOwned>(&self, query: Query) -> Result<T, CommandError> {
        let answer = match self {
            Self::This(online) => Box::pin(query.answer(online)).await?,
            Self::Other(other) => other.ask(query).await?,
        };
        serde_json::from_value(answer)
            .map_err(|_| CommandError::new(CONFLICT, phrase!("error-holder-version")))
    }

    /// Gives an instruction whose failure needs no report.
    pub async fn tell(&self, query: Query) {
        let _ = self.ask::<()>(query).await;
    }

    pub async fn timeline(
        &self,
        whom: &str,
        position: Position,
        reveals: bool,
    ) -> Result<Timeline, CommandError> {
        let query = Query::Timeline { whom: whom.into(), position, reveals };
        Ok(self.ask::<Portable>(query).await?.into())
    }

    /// Returns receivers of [`Online::changes`] and [`Online::arrivals`].
    pub fn subscribe(&self) -> (watch::Receiver<()>, broadcast::Receiver<Arrival>) {
        match self {
            Self::This(it) => (it.changes.subscribe(), it.arrivals.subscribe()),
            Self::Other(it) => (it.shared.changes.subscribe(), it.shared.arrivals.subscribe()),
        }
    }

    pub fn absence(&self) -> Option<Absence> {
        match self {
            Self::This(it) => it.ended.is_cancelled().then(|| Absence::of_session(it.ending())),
            Self::Other(it) => it.shared.absence.borrow().clone(),
        }
    }
}
