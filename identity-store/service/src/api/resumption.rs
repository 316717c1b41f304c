//! Decides whether a client may replace its session without asking its user.
//!
//! The caller has shown the password, and could log in anyway. These rules only keep an honest
//! client from undoing a logout, or from taking the account away from a newer device.

use identity_store::SessionEnd;
use telegraph_proto::account::{AccountId, DeviceId};
use telegraph_proto::rest::EndReason;

use crate::api::Api;
use crate::api::authentication::ended;
use crate::api::error::ApiError;
use crate::api::token::PresentedToken;

impl Api {
    /// Fails with [`ApiError::SessionEnded`] if the session of `token` was ended on purpose. The
    /// account shows that even after the session's own record has been swept.
    pub(super) fn check_resumption(
        &self,
        account: &AccountId,
        device: DeviceId,
        token: PresentedToken,
    ) -> Result<(), ApiError> {
        let (sessions, account) = (self.reader.sessions_of(account)?, self.look_up_id(account)?);
        let own = sessions.iter().find(|it| it.token_hash == token.hash);
        if let Some(end) = own.and_then(|it| it.ended) {
            return Err(ended(end, &account));
        }
        if account.active_device_id == Some(device) {
            return Ok(());
        }
        let newest = sessions.iter().max_by_key(|it| it.created_unix_ms);
        if let Some(end @ SessionEnd::EndedByOperator) = newest.and_then(|it| it.ended) {
            return Err(ended(end, &account));
        }
        // A login that is newer than all that the managers know was lost by a restore.
        let known_until = newest.map_or(account.last_seen_unix_ms, |it| it.created_unix_ms);
        if known_until < token.login_unix_ms() {
            return Ok(());
        }
        Err(match account.active_device_id {
            Some(_) => ended(SessionEnd::ReplacedByNewerLogin, &account),
            None => ApiError::SessionEnded("it was ended on purpose".into(), EndReason::Other),
        })
    }
}
