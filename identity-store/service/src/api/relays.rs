//! Passes for the relays.

use telegraph_circuit::Pass;
use telegraph_proto::account::AccountId;

use crate::api::Api;
use crate::api::authentication::AuthenticatedUser;
use crate::api::error::ApiError;
use crate::clock;
use crate::config::relays::{PASS_LIFETIME_MS, Relays};

impl Api {
    /// Returns the relays and a signed pass for the caller; `None` without relays. Like a lookup,
    /// this needs no leader.
    pub(crate) fn issue_pass(
        &self,
        user: &AuthenticatedUser,
    ) -> Result<Option<(Relays, Vec<u8>)>, ApiError> {
        let Some(relays) = self.relays.borrow().clone() else { return Ok(None) };
        let (session, _) = self.session_and_account(user)?;
        // Relays know only their clocks, and not log time.
        let expires = clock::unix_ms().saturating_add(PASS_LIFETIME_MS);
        let mut pass =
            Pass::new(session.account_id, session.device_id, session.created_unix_ms, expires);
        let handovers = self.reader.handovers(&session.account_id)?.statements;
        pass.predecessors
            .extend(handovers.iter().flat_map(|it| AccountId::from_slice(&it.account_id)));
        let signed = relays.key.issue(&pass);
        Ok(Some((relays, signed)))
    }
}
