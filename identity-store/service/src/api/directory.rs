//! Lookups of users in this manager's own state, which may be slightly out of date.

use std::collections::BTreeSet;

use identity_store::Account;
use telegraph_proto::account::{AccountId, Username};

use crate::api::Api;
use crate::api::authentication::AuthenticatedUser;
use crate::api::error::ApiError;

/// Maximum number of users on a page, and of usernames that a heartbeat can watch.
pub(crate) const MAX_USERS: usize = 100;

impl Api {
    /// Returns the account with a username.
    pub(crate) fn look_up(&self, username: &Username) -> Result<Account, ApiError> {
        self.reader.account_by_name(username)?.ok_or_else(|| self.not_found())
    }

    /// Returns the account with an account id.
    pub(crate) fn look_up_id(&self, account_id: &AccountId) -> Result<Account, ApiError> {
        self.reader.account(account_id)?.ok_or_else(|| self.not_found())
    }

    /// A manager that is cut off cannot know whether the others have registered the account.
    fn not_found(&self) -> ApiError {
        if self.presence.is_cut_off() { ApiError::NoLeader } else { ApiError::UnknownUser }
    }

    /// Returns a page of the accounts that are online, by name, and whether there are more.
    pub(crate) fn online(
        &self,
        after: Option<&Username>,
        limit: usize,
    ) -> Result<(Vec<Account>, bool), ApiError> {
        assert!((1..=MAX_USERS).contains(&limit), "the edge bounds the page");
        let mut page = self.reader.online(after, limit + 1)?;
        let more = page.len() > limit;
        page.truncate(limit);
        Ok((page, more))
    }

    /// Ends the caller's lease, so that the user is offline at once.
    pub(crate) async fn leave(&self, user: &AuthenticatedUser) -> Result<(), ApiError> {
        // The presence version must reflect the caller's earlier requests.
        let (_, account) = self.recheck(user).await?;
        Ok(self.presence.leave(account.account_id, account.presence_version)?)
    }

    /// Renews the caller's lease. Returns those accounts of `watch` that exist.
    pub(crate) fn heartbeat(
        &self,
        user: &AuthenticatedUser,
        username: &Username,
        watch: &BTreeSet<Username>,
    ) -> Result<Vec<Account>, ApiError> {
        if user.owner.username != *username {
            return Err(ApiError::Forbidden("you can only send your own heartbeat"));
        }
        self.presence.renew(user.owner.account_id)?;
        let found = watch.iter().filter_map(|name| self.reader.account_by_name(name).transpose());
        Ok(found.collect::<Result<_, _>>()?)
    }
}
