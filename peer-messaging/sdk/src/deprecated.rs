//! Items of earlier releases, kept so that their programs still compile.

use telegraph_proto::account::{AccountId, Username};
use telegraph_proto::rest;

use crate::client::Client;
use crate::directory::managers::ManagerClient;
use crate::directory::managers::error::ManagerError;
use crate::error::ClientError;
use crate::profile::vault::VaultError;

pub(crate) mod person {
    #[doc(hidden)]
    #[deprecated(note = "use `VerificationError`")]
    pub use crate::directory::person::VerificationError as Distrust;
}

impl Client {
    #[doc(hidden)]
    #[deprecated(note = "use `mark_shown`")]
    #[expect(deprecated, reason = "the messenger's method is as old as this one")]
    pub async fn mark_read(&self, from: &Username) -> Result<(), ClientError> {
        Ok(self.messenger().await?.mark_read(from).await?)
    }
}

impl ManagerClient {
    #[doc(hidden)]
    #[deprecated(note = "use `user_by_account`")]
    pub async fn account_of(&self, account: &AccountId) -> Result<rest::Peer, ManagerError> {
        self.user_by_account(account).await
    }

    #[doc(hidden)]
    #[deprecated(note = "use `user_from_majority`")]
    pub async fn user_from_several(
        &self,
        username: &Username,
    ) -> Vec<Result<rest::Peer, ManagerError>> {
        self.user_from_majority(username).await
    }
}

impl VaultError {
    #[doc(hidden)]
    #[deprecated(note = "use `SequenceExhausted`")]
    #[expect(non_upper_case_globals, reason = "this was a variant")]
    pub const NoNumber: Self = Self::SequenceExhausted;
}
