//! Heartbeats, and the pulses that their replies yield.

use std::time::Duration;

use telegraph_proto::account::Username;
use telegraph_proto::rest;
use tokio::sync::watch;

use crate::directory::managers::endpoint::READ_TIMEOUT;
use crate::directory::managers::error::ManagerError;
use crate::directory::managers::pulse::{MAX_INTERVAL, MAX_WATCHED, Pulse};
use crate::directory::managers::{ManagerClient, ManagerInternals};

#[derive(serde::Deserialize)]
struct Renewed {
    #[serde(flatten)]
    heartbeat: rest::Heartbeat,
    /// `None` while the manager reaches no leader.
    revision: Option<u64>,
    keys: Option<rest::KeyNews>,
}

impl ManagerClient {
    /// `POST /heartbeat`.
    pub async fn heartbeat(
        &self,
        body: &rest::HeartbeatRequest,
    ) -> Result<rest::Heartbeat, ManagerError> {
        let (mut body, mut added) = (body.clone(), self.state().displayed.clone());
        added.retain(|name| !body.watch.contains(name));
        added.truncate(MAX_WATCHED.saturating_sub(body.watch.len()));
        body.watch.extend_from_slice(&added);
        let mut call = self.authorized(Self::write_call("heartbeat", &body)?);
        call.timeout = READ_TIMEOUT;
        let Renewed { mut heartbeat, revision, keys } = self.call(call).await?;
        if let Some(news) = keys {
            self.inner.key_news.send_replace(news);
        }
        let pulse = revision.map(|revision| Pulse {
            revision,
            interval: Duration::from_millis(heartbeat.interval_ms).min(MAX_INTERVAL),
            watched: heartbeat.watched.iter().take(MAX_WATCHED).cloned().collect(),
        });
        if pulse.is_some() || self.inner.pulses.borrow().is_some() {
            self.inner.pulses.send_replace(pulse);
        }
        heartbeat.watched.retain(|peer| !added.contains(&peer.username));
        Ok(heartbeat)
    }

    /// Returns the end of the key log, as each heartbeat's reply describes it.
    pub(crate) fn key_news(&self) -> watch::Receiver<rest::KeyNews> {
        self.inner.key_news.subscribe()
    }
}

impl ManagerInternals<'_> {
    /// Returns the pulses. `None` follows once, when a reply has no revision.
    pub fn pulses(self) -> watch::Receiver<Option<Pulse>> {
        self.inner.pulses.subscribe()
    }

    /// Makes heartbeats also watch these users, as far as there is room.
    pub fn watch_for_display(self, names: &[Username]) {
        self.state().displayed = names.iter().map(Username::to_string).collect();
    }
}
