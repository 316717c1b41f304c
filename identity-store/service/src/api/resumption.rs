//! Decides whether a client may replace its session without asking its user.
//!
//! The caller has shown the password, and could log in anyway. These rules only keep an honest
//! client from undoing a logout, or from taking the account away from a newer device.

use identity_store::{Session, SessionEnd};
use telegraph_proto::account::{AccountId, DeviceId};
use telegraph_proto::rest::EndReason;

use crate::api::Api;
use crate::api::authentication::ended;
use crate::api::error::ApiError;
use crate::api::token::{PresentedToken, TokenHash, derive};

impl Api {
    /// Fails if `token` is from another installation, which may have had this cluster's id. Its
    /// client would take a refusal of its password as final, and stay away after the restore.
    /// Call it after a barrier.
    pub(super) fn check_installation(&self, token: PresentedToken) -> Result<(), ApiError> {
        // The key never changes, but a restore can go back to a time before it was set.
        let is_restored = self.node.cluster_id() != self.node.lineage_id();
        match !is_restored && token.has_foreign_mark(self.reader.token_key()?) {
            true => Err(ApiError::OtherInstallation),
            false => Ok(()),
        }
    }

    /// Fails with [`ApiError::SessionEnded`] if the session of `token` may have been ended on
    /// purpose. `successor` is the session that an earlier attempt of this request would have made.
    pub(super) fn check_resumption(
        &self,
        account: &AccountId,
        device: DeviceId,
        token: PresentedToken,
        successor: TokenHash,
    ) -> Result<(), ApiError> {
        let (sessions, account) = (self.reader.sessions_of(account)?, self.look_up_id(account)?);
        let [own, successor] =
            [token.hash, successor].map(|hash| sessions.iter().find(|it| it.token_hash == hash));
        if let Some(end) = own.into_iter().chain(successor).find_map(|it| it.ended) {
            return Err(ended(end, &account));
        }
        let refuse = |why: &str, reason| Err(ApiError::SessionEnded(why.into(), reason));
        // An operator's revocation has no date, so it counts as newer than any login.
        let Some(active) = account.active_device_id else {
            return refuse("it was ended on purpose, or lost by a restore", EndReason::Other);
        };
        let login = own.map_or(token.login_unix_ms(), |it| it.created_unix_ms);
        let is_newest = match sessions.iter().map(login_unix_ms).max() {
            newest if active == device => newest <= Some(login),
            // A login that is newer than all that the managers know was lost by a restore.
            newest => own.is_none() && newest.unwrap_or(account.last_seen_unix_ms) < login,
        };
        match own {
            _ if is_newest => Ok(()),
            Some(_) if active != device => Err(ended(SessionEnd::ReplacedByNewerLogin, &account)),
            _ => refuse("it was revoked, or replaced by a newer login", EndReason::Superseded),
        }
    }
}

/// Returns the id of a resumed session: a check value, and the time of the login that it continues.
/// A session's record has no field for that time.
pub(super) fn resumed_id(token_hash: &TokenHash, login_unix_ms: u64) -> [u8; 16] {
    let (check, time) = (derive("resumed", &[], token_hash), login_unix_ms.to_be_bytes());
    std::array::from_fn(|at| if at < 8 { check[at] } else { time[at - 8] })
}

/// Returns the time of the login that has created a session, or that it continues.
fn login_unix_ms(session: &Session) -> u64 {
    let stated = u64::from_be_bytes(std::array::from_fn(|at| session.session_id[at + 8]));
    match session.session_id == resumed_id(&session.token_hash, stated) {
        true => stated.min(session.created_unix_ms),
        false => session.created_unix_ms,
    }
}
