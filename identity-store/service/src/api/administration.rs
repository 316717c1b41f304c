//! Actions of operators on accounts and invitations. Reads include all acknowledged changes.

use std::time::Duration;

use identity_store::{Account, AdminAction, Command};
use sha2::{Digest as _, Sha256};
use telegraph_proto::account::Username;
use tokio::time::{Instant, sleep};

use crate::api::Api;
use crate::api::error::ApiError;

/// Number of names on a page of accounts. Commits wait while it is read.
const PAGE: usize = 256;

/// Pause before an act is proposed again that not all managers were known to read.
const VERSION_PAUSE: Duration = Duration::from_millis(100);

impl Api {
    /// Carries out a decision of an operator. Managers that have just started need a moment to
    /// record that they can read it.
    pub(crate) async fn administer(&self, action: AdminAction) -> Result<(), ApiError> {
        let (command, end) = (Command::Administer(action), Instant::now() + self.deadline);
        loop {
            match self.propose_expecting_done(&command).await {
                Err(ApiError::Updating) if Instant::now() < end => sleep(VERSION_PAUSE).await,
                done => return done,
            }
        }
    }

    /// Returns a page of the accounts by name, and the name after which the next page begins.
    pub(crate) async fn accounts(
        &self,
        after: Option<&Username>,
    ) -> Result<(Vec<Account>, Option<Username>), ApiError> {
        self.barrier().await?;
        let page = self.reader.usernames(after, PAGE)?;
        let next = page.last().filter(|_| page.len() == PAGE).map(|(name, _)| name.clone());
        Ok((page.into_iter().filter_map(|(_, account)| account).collect(), next))
    }

    /// Returns the account with a username or an account id. No name is as long as an id.
    pub(crate) async fn find_account(&self, name_or_id: &str) -> Result<Account, ApiError> {
        self.barrier().await?;
        let name_or_id = raft_core_base::input::name(name_or_id);
        match name_or_id.parse() {
            Ok(account_id) => self.look_up_id(&account_id),
            Err(_) => self.look_up(&name_or_id.parse()?),
        }
    }

    /// Creates an invitation with a code that cannot be guessed.
    pub(crate) async fn invite(&self, code: &str, lifetime_ms: u64) -> Result<(), ApiError> {
        let code_hash = invitation_hash(code);
        self.administer(AdminAction::Invite { code_hash, lifetime_ms }).await
    }

    /// Returns the hash and the expiry of each open invitation, in the order in which they expire.
    pub(crate) async fn invitations(&self) -> Result<Vec<([u8; 32], u64)>, ApiError> {
        self.barrier().await?;
        let mut open = self.reader.invitations()?;
        open.sort_by_key(|(_, expires_unix_ms)| *expires_unix_ms);
        Ok(open)
    }

    /// Returns the hash of the invitation that has this id or code.
    pub(crate) async fn find_invitation(&self, id_or_code: &str) -> Result<[u8; 32], ApiError> {
        let id = id_or_code.trim().to_ascii_lowercase();
        let mut open = self.invitations().await?.into_iter().map(|(hash, _)| hash);
        Ok(open.find(|it| invitation_id(it) == id).unwrap_or_else(|| invitation_hash(id_or_code)))
    }

    /// Revokes an open invitation.
    pub(crate) async fn revoke_invitation(&self, hash: [u8; 32]) -> Result<(), ApiError> {
        match self.administer(AdminAction::RevokeInvitation(hash)).await {
            Err(ApiError::InvitationNeeded) => Err(ApiError::NotFound(
                "no such invitation is open: it is mistyped, used, revoked or expired",
            )),
            done => done,
        }
    }
}

/// Returns the hash under which an invitation is stored, however its code was typed.
pub(crate) fn invitation_hash(code: &str) -> [u8; 32] {
    let found = raft_core_base::input::hex_code(code);
    Sha256::digest(found.unwrap_or_else(|| code.trim().to_ascii_lowercase())).into()
}

/// Returns the name of an invitation for operators, which does not reveal its code.
pub(crate) fn invitation_id(hash: &[u8; 32]) -> String {
    hex::encode(&hash[..8])
}
