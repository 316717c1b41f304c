//! Requests about presence.

use std::collections::HashSet;

use futures_util::future::join_all;
use reqwest::Method;
use telegraph_proto::account::Username;
use telegraph_proto::rest;

use crate::directory::managers::endpoint::Call;
use crate::directory::managers::error::ManagerError;
use crate::directory::managers::{ManagerClient, ManagerInternals};

impl ManagerClient {
    /// `POST /relays`. Managers are updated one by one, so if one names no relay, another is asked,
    /// which `turn` chooses. For 0, there is no second question.
    pub(crate) async fn relays(&self, turn: usize) -> Result<rest::Relays, ManagerError> {
        let call =
            || Call { method: Method::POST, ..self.authorized(Self::read_call(&["relays"])) };
        let answer: rest::Relays = match self.call(call()).await {
            Err(ManagerError::NotFound(_)) => rest::Relays::default(),
            answer => answer?,
        };
        let endpoints = self.endpoints();
        if answer.addresses.is_empty()
            && let Some(at @ 1..) = turn.checked_rem(endpoints.len())
            && let Ok(other) = Box::pin(endpoints[at].attempt(&call())).await
        {
            return Ok(other);
        }
        Ok(answer)
    }

    /// One page of `GET /peers`.
    pub async fn peers(&self, after: Option<&str>) -> Result<rest::Peers, ManagerError> {
        let mut call = self.authorized(Self::read_call(&["peers"]));
        call.query.extend(after.map(|name| ("after", name.to_owned())));
        self.call(call).await
    }

    /// `PUT /users/reconnect/{ip}/{username}`. If an answer was lost and the request was repeated,
    /// the managers may report that the statement's number was already used. The caller then checks
    /// whether this statement used it.
    pub async fn reconnect(
        &self,
        username: &Username,
        ip: std::net::IpAddr,
        body: &rest::ReconnectRequest,
    ) -> Result<(), ManagerError> {
        let mut call = self.authorized(Self::write_call("users", body)?);
        call.method = Method::PUT;
        call.path.extend(["reconnect".into(), ip.to_string(), username.to_string()]);
        self.call::<serde_json::Value>(call).await.map(drop)
    }

    /// `DELETE /heartbeat`: ends the lease. The user is listed as offline shortly after the reply.
    pub async fn leave(&self) -> Result<(), ManagerError> {
        let mut call = self.authorized(Self::read_call(&["heartbeat"]));
        call.method = Method::DELETE;
        self.call::<serde_json::Value>(call).await.map(drop)
    }
}

impl ManagerInternals<'_> {
    /// Finds a manager that reaches a leader, and prefers it: the presence that others report may
    /// be of any age. Fails with the number of managers that answer.
    pub async fn find_current(self) -> Result<(), usize> {
        let (call, endpoints, mut answering) =
            (ManagerClient::read_call(&["cluster"]), self.endpoints(), HashSet::new());
        let (preferred, others) = endpoints.split_at(endpoints.len().min(1));
        for group in [preferred, others] {
            let answers = join_all(group.iter().map(|it| it.attempt::<rest::Cluster>(&call))).await;
            for (endpoint, answer) in group.iter().zip(answers) {
                let Ok(cluster) = answer else { continue };
                if cluster.leader != 0 {
                    self.prefer(endpoint);
                    return Ok(());
                }
                answering.insert(cluster.node_id);
            }
        }
        Err(answering.len())
    }
}
