//! Requests about keys. Most go to each manager, because any one may withhold its answer.

use std::sync::Arc;
use std::time::Duration;

use serde::de::DeserializeOwned;
use telegraph_proto::key_log::{Entry, PAGE};
use telegraph_proto::rest;
use tokio::task::JoinSet;

use crate::directory::managers::endpoint::{Call, Endpoint};
use crate::directory::managers::error::{AttemptError, ManagerError};
use crate::directory::managers::{ManagerClient, jittered};

/// Time for a manager that may have to sign and sync first.
const SIGNING_TIMEOUT: Duration = Duration::from_secs(3);

/// Manager that has given an answer.
#[derive(Debug, Clone)]
pub(crate) struct Source(Arc<Endpoint>);

/// Answers to one request, as they come. Dropping this ends the attempts.
pub(crate) struct Answers<T>(JoinSet<Option<(Source, T)>>);

impl<T: 'static> Answers<T> {
    pub(crate) async fn next(&mut self) -> Option<(Source, T)> {
        loop {
            if let Ok(Some(answer)) = self.0.join_next().await? {
                return Some(answer);
            }
        }
    }

    /// Returns the first answer that `check` accepts.
    pub(crate) async fn find<U>(mut self, mut check: impl FnMut(T) -> Option<U>) -> Option<U> {
        loop {
            if let Some(found) = check(self.next().await?.1) {
                return Some(found);
            }
        }
    }
}

impl ManagerClient {
    /// `GET` of a path, once from each known address.
    pub(crate) fn get_each<T: DeserializeOwned + Send + 'static>(
        &self,
        path: &[&str],
    ) -> Answers<T> {
        self.ask_each(self.key_call(path))
    }

    pub(super) fn ask_each<T: DeserializeOwned + Send + 'static>(&self, call: Call) -> Answers<T> {
        let ask = |endpoint: Arc<Endpoint>| {
            let call = call.clone();
            async move {
                let answer = Box::pin(endpoint.attempt(&call)).await.ok()?;
                Some((Source(endpoint), answer))
            }
        };
        Answers(self.endpoints().into_iter().map(ask).collect())
    }

    /// `GET /keys/checkpoint` from the manager whose turn it is, or else from any. Turn 0 is that
    /// of the last one that has answered.
    pub(crate) async fn checkpoint(&self, turn: usize) -> Option<(Source, rest::KeyCheckpoint)> {
        let (mut all, call) = (self.endpoints(), self.key_call(&["keys", "checkpoint"]));
        let endpoint = all.swap_remove(turn.checked_rem(all.len())?);
        match Box::pin(endpoint.attempt(&call)).await {
            Ok(answer) => Some((Source(endpoint), answer)),
            Err(_) if all.is_empty() => None,
            Err(_) => self.ask_each(call).next().await,
        }
    }

    /// `GET /keys`. Waits some seconds if the manager limits the rate.
    pub(crate) async fn key_page(&self, source: &Source, from: u64) -> Option<Vec<Entry>> {
        let call = Call { query: vec![("from", from.to_string())], ..self.key_call(&["keys"]) };
        for _ in 0..6 {
            match Box::pin(source.0.attempt::<rest::KeyPage>(&call)).await {
                Err(AttemptError::Final(ManagerError::TooMany { .. })) => {
                    tokio::time::sleep(jittered(Duration::from_secs(1))).await;
                }
                page => {
                    let bytes = page.ok()?.entries.0;
                    let (entries, rest) = bytes.as_chunks();
                    return (rest.is_empty() && (1..=PAGE).contains(&entries.len()))
                        .then(|| entries.to_vec());
                }
            }
        }
        None
    }

    /// `POST /recovery/new-key`.
    pub(crate) async fn change_key(&self, body: &rest::NewKeyRequest) -> Result<(), ManagerError> {
        let mut call = Call { is_final: true, ..Self::write_call("recovery", body)? };
        call.path.push("new-key".into());
        self.call::<serde_json::Value>(call).await.map(drop)
    }

    /// `POST /account/erase`.
    pub(crate) async fn erase_account(
        &self,
        body: &rest::EraseRequest,
    ) -> Result<(), ManagerError> {
        let mut call = Call { is_final: true, ..Self::write_call("account", body)? };
        call.path.push("erase".into());
        self.call::<serde_json::Value>(self.authorized(call)).await.map(drop)
    }

    fn key_call(&self, path: &[&str]) -> Call {
        Call { timeout: SIGNING_TIMEOUT, ..self.authorized(Self::read_call(path)) }
    }
}
