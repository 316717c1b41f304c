//! Requests of the managers' REST interface.

use std::sync::Arc;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use reqwest::Method;
use telegraph_proto::account::{AccountId, Username};
use telegraph_proto::rest;
use tokio::time::{Instant, sleep_until};

use crate::directory::managers::endpoint::{Call, Endpoint, HANDSHAKE_TIME};
use crate::directory::managers::error::{AttemptError, ManagerError};
use crate::directory::managers::unavailability::Cause;
use crate::directory::managers::{ManagerClient, WRITE_TIMEOUT};

impl ManagerClient {
    /// `POST /register`. Repeatable: the same name with the same key is the same registration.
    pub async fn register(&self, body: &rest::RegisterRequest) -> Result<(), ManagerError> {
        let _: rest::Registered = self.call(Self::write_call("register", body)?).await?;
        Ok(())
    }

    /// `POST /login`.
    pub async fn login(&self, body: &rest::LoginRequest) -> Result<rest::LoggedIn, ManagerError> {
        Ok(self.login_with_handovers(body).await?.0)
    }

    /// `POST /login`. Also returns the encoded handovers that lead to the account.
    pub(crate) async fn login_with_handovers(
        &self,
        body: &rest::LoginRequest,
    ) -> Result<(rest::LoggedIn, Vec<u8>), ManagerError> {
        #[derive(serde::Deserialize)]
        struct Admitted {
            #[serde(flatten)]
            logged_in: rest::LoggedIn,
            handovers: rest::Base64,
        }
        let mut key = [0; 16];
        let filled = getrandom::fill(&mut key);
        filled.map_err(|error| ManagerError::unavailable(Cause::Other, error.to_string()))?;
        let key = Some(hex::encode(key));
        let reply: Admitted =
            self.call(Call { key, is_final: true, ..Self::write_call("login", body)? }).await?;
        Ok((reply.logged_in, reply.handovers.0))
    }

    /// `POST /logout`. A session that is already over is a success.
    pub async fn logout(&self) -> Result<(), ManagerError> {
        let mut call = self.authorized(Self::write_call("logout", &serde_json::json!({}))?);
        call.body = None;
        match self.call::<serde_json::Value>(call).await {
            Ok(_) | Err(ManagerError::SessionEnded(_)) => Ok(()),
            Err(error) => Err(error),
        }
    }

    /// `GET /users/{username}`, from one manager. The answer is not verified yet.
    pub async fn user(&self, username: &Username) -> Result<rest::Peer, ManagerError> {
        self.call(self.authorized(Self::read_call(&["users", username.as_str()]))).await
    }

    /// `GET /accounts/{account_id}`, from one manager. The answer is not verified yet.
    pub async fn user_by_account(&self, account: &AccountId) -> Result<rest::Peer, ManagerError> {
        self.call(self.authorized(Self::read_call(&["accounts", &account.to_string()]))).await
    }

    /// `GET /users/{username}`, from a majority of different managers, one answer each. For callers
    /// that compare them. A majority is asked at once, and all others if it is slow to answer.
    /// Managers are distinguished by the node id that they claim, so one can pass for several. Each
    /// manager asked may raise the size of the majority.
    pub async fn user_from_majority(
        &self,
        username: &Username,
    ) -> Vec<Result<rest::Peer, ManagerError>> {
        let call = self.authorized(Self::read_call(&["users", username.as_str()]));
        let mut answers = Vec::new();
        let mut asked = Vec::new();
        let mut tried: Vec<Arc<Endpoint>> = Vec::new();
        let mut running = FuturesUnordered::new();
        let overdue = Instant::now() + HANDSHAKE_TIME;
        // Each manager asked may name managers that were not known before.
        while answers.len() < self.majority() {
            let asks_all = Instant::now() >= overdue;
            for endpoint in self.endpoints() {
                let is_needed = asks_all || answers.len() + running.len() < self.majority();
                if is_needed && !tried.iter().any(|known| Arc::ptr_eq(known, &endpoint)) {
                    tried.push(endpoint.clone());
                    running.push(self.user_at(endpoint, &call));
                }
            }
            let ended = tokio::select! {
                ended = running.next() => ended,
                () = sleep_until(overdue), if !asks_all => continue,
            };
            let Some(ended) = ended else { break };
            if let Some((node, answer)) = ended
                && !asked.contains(&node)
            {
                asked.push(node);
                answers.push(answer);
            }
        }
        answers
    }

    /// Returns the node id of one manager and its answer, if it gives one.
    async fn user_at(
        &self,
        endpoint: Arc<Endpoint>,
        call: &Call,
    ) -> Option<(u64, Result<rest::Peer, ManagerError>)> {
        let node = self.identify(&endpoint).await?;
        match endpoint.attempt(call).await {
            Ok(peer) => Some((node, Ok(peer))),
            Err(AttemptError::Final(error)) => Some((node, Err(error))),
            Err(AttemptError::SessionOver(reason, why)) => {
                let answer = match self.resume(call, reason, why).await {
                    Ok(call) => Box::pin(endpoint.attempt(&call)).await,
                    Err(error) => return Some((node, Err(error))),
                };
                answer.ok().map(|peer| (node, Ok(peer)))
            }
            Err(_) => None,
        }
    }

    /// `GET /account`.
    pub async fn account(&self) -> Result<rest::OwnAccount, ManagerError> {
        self.call(self.authorized(Self::read_call(&["account"]))).await
    }

    /// `POST /account/password`.
    pub async fn change_password(&self, body: &rest::PasswordRequest) -> Result<(), ManagerError> {
        let mut call = self.authorized(Self::write_call("account", body)?);
        call.path.push("password".into());
        call.is_final = true;
        self.call::<serde_json::Value>(call).await.map(drop)
    }

    /// `POST /recovery/key`.
    pub async fn recovery_key(
        &self,
        body: &rest::RecoveryKeyRequest,
    ) -> Result<rest::RecoveryKey, ManagerError> {
        let mut call = Self::write_call("recovery", body)?;
        call.path.push("key".into());
        self.call(call).await
    }

    /// `POST /recovery`.
    pub async fn recover(&self, body: &rest::RecoveryRequest) -> Result<(), ManagerError> {
        self.call::<serde_json::Value>(Call {
            is_final: true,
            ..Self::write_call("recovery", body)?
        })
        .await
        .map(drop)
    }

    /// `POST /sessions/revoke-others`.
    pub async fn revoke_others(&self) -> Result<(), ManagerError> {
        let call = self.authorized(Self::read_call(&["sessions", "revoke-others"]));
        self.call::<serde_json::Value>(Call {
            method: Method::POST,
            timeout: WRITE_TIMEOUT,
            ..call
        })
        .await
        .map(drop)
    }

    /// `DELETE /account`.
    pub async fn delete_account(&self, body: &rest::DeleteRequest) -> Result<(), ManagerError> {
        let mut call = self.authorized(Self::write_call("account", body)?);
        call.method = Method::DELETE;
        call.is_final = true;
        self.call::<serde_json::Value>(call).await.map(drop)
    }

    /// `GET /sessions`.
    pub async fn sessions(&self) -> Result<Vec<rest::Session>, ManagerError> {
        self.call(self.authorized(Self::read_call(&["sessions"]))).await
    }

    /// `DELETE /sessions/{id}`.
    pub async fn revoke(&self, session_id: &str) -> Result<(), ManagerError> {
        let mut call = self.authorized(Self::read_call(&["sessions", session_id]));
        call.method = Method::DELETE;
        call.timeout = WRITE_TIMEOUT;
        self.call::<serde_json::Value>(call).await.map(drop)
    }
}
