//! Replaces a session that nobody has ended: one that has expired, or that a restore has lost.
//! Every request passes through here, so single commands, heartbeats and bots all behave alike.

use std::sync::Weak;

use futures_util::future::BoxFuture;
use sha2::{Digest as _, Sha256};
use telegraph_proto::rest::{Cluster, EndReason, LoggedIn};

use crate::directory::managers::ManagerClient;
use crate::directory::managers::endpoint::Call;
use crate::directory::managers::error::{AttemptError, LOST_BY_RESTORE, ManagerError};
use crate::directory::managers::owner::{Refusal, SessionOwner};
use crate::directory::managers::unavailability::Cause;

const OTHER_PASSWORD: &str = "the session is over, and its account has another password or key by \
    now, or was deleted: log in again";

const OTHER_CLUSTER: &str = "the server belongs to another cluster than this profile; if it has \
    lost its data, you are back once its operator has restored a backup";

impl ManagerClient {
    /// Returns the reason for the last [`ManagerError::SessionEnded`] with the present token.
    pub fn end_reason(&self) -> Option<EndReason> {
        self.state().end_reason
    }

    pub(crate) fn set_owner(&self, owner: Weak<dyn SessionOwner>) {
        self.state().owner = Some(owner);
    }

    /// Returns a refused request with the token of a new session. Fails with
    /// [`ManagerError::SessionEnded`] if only the user can open one. Cancel safe.
    pub(super) fn resume<'a>(
        &'a self,
        call: &'a Call,
        reason: EndReason,
        why: String,
    ) -> BoxFuture<'a, Result<Call, ManagerError>> {
        Box::pin(async move {
            let Some(token) = call.token.clone() else {
                return Err(ManagerError::SessionEnded(why));
            };
            let mut last = self.inner.resuming.lock().await;
            let known = last.clone().filter(|it| it.token == token && !it.reason.may_resume());
            let mut refusal = known.unwrap_or(Refusal { token, reason, why });
            if refusal.reason.may_resume() {
                self.log_in_again(&mut refusal).await?;
            }
            // This request or another one may have opened a session by now.
            let again = self.authorized(call.clone());
            if again.token.is_some() && again.token != call.token {
                return Ok(again);
            }
            self.state().end_reason = Some(refusal.reason);
            Err(ManagerError::SessionEnded(last.insert(refusal).why.clone()))
        })
    }

    /// Fails as in an outage if another cluster answers, such as the empty one of managers that
    /// have lost their data. It cannot end the session, which a restore brings back.
    async fn check_cluster(&self) -> Result<(), ManagerError> {
        let Some(own) = self.state().cluster_id.map(hex::encode) else { return Ok(()) };
        // Unlike `refresh_cluster`, this keeps nothing of the description.
        let found = self.send::<Cluster>(&Self::read_call(&["cluster"])).await;
        match found.map_err(AttemptError::into_inner)?.cluster_id == own {
            true => Ok(()),
            false => Err(ManagerError::unavailable(Cause::DataLost, OTHER_CLUSTER)),
        }
    }

    /// Opens a new session, or updates the refusal. Fails if a later attempt may succeed.
    async fn log_in_again(&self, refusal: &mut Refusal) -> Result<(), ManagerError> {
        // The owner holds the profile, so it is not kept while a request is under way.
        let owner = || self.state().owner.as_ref()?.upgrade();
        let Some(login) = owner().and_then(|it| it.login_for(&refusal.token)) else {
            return Ok(());
        };
        if refusal.reason == EndReason::Unknown {
            self.check_cluster().await?;
        }
        // With the same key, an attempt after a cancelled one leads to the same session.
        let key = Some(hex::encode(Sha256::digest(&refusal.token.0)));
        let token = Some(refusal.token.clone());
        let mut call = Call { key, token, ..Self::write_call("login", &login)? };
        call.path.push("resume".into());
        match self.send::<LoggedIn>(&call).await {
            Ok(new) if owner().is_some_and(|it| it.adopt(&refusal.token, &new)) => {
                self.set_token(Some(new.token))
            }
            Ok(_) => refusal.reason = EndReason::Other,
            Err(AttemptError::SessionOver(reason, why)) => {
                (refusal.reason, refusal.why) = (reason, why)
            }
            Err(AttemptError::Final(ManagerError::WrongCredentials(_))) => {
                let cluster = self.refresh_cluster().await?;
                let is_restored = owner().is_some_and(|it| it.is_restored(&cluster));
                refusal.why = if is_restored { LOST_BY_RESTORE } else { OTHER_PASSWORD }.into();
                // After a change of key, this device may be the lost one, and must go offline.
                refusal.reason = if is_restored { EndReason::Other } else { EndReason::Superseded };
            }
            Err(AttemptError::Final(ManagerError::Refused { kind, detail }))
                if kind == "account-disabled" =>
            {
                (refusal.reason, refusal.why) = (EndReason::EndedByOperator, detail);
            }
            Err(error) => return Err(error.into_inner()),
        }
        Ok(())
    }
}
