//! Recovery of an account whose password is forgotten. It needs the proof of the recovery code, and
//! a signature by the key that the code opens.

use std::net::IpAddr;

use identity_store::{Account, Command};
use telegraph_proto::account::{AccountId, Username};
use telegraph_proto::identity::{SealedKeys, SignedStatement};
use telegraph_proto::rest::Secret;
use telegraph_proto::verifier;

use crate::api::Api;
use crate::api::error::ApiError;
use crate::api::passwords::Password;

const LOG: &str = "telegraph_manager::api::recovery";

/// Data of a recovery.
#[derive(Debug)]
pub(crate) struct Recovery {
    pub(crate) proof: Secret,
    pub(crate) password: Password,
    pub(crate) sealed_keys: SealedKeys,
    pub(crate) statement: SignedStatement,
}

impl Api {
    /// Returns the account of a caller who has its recovery code. An unknown name fails like a
    /// wrong code.
    pub(crate) async fn account_to_recover(
        &self,
        username: &Username,
        proof: &Secret,
        from: IpAddr,
    ) -> Result<Account, ApiError> {
        self.count_attempt(&self.caller_limits.caller(from))?;
        self.barrier().await?;
        let account = self.reader.account_by_name(username)?;
        let account = account.filter(|it| admits(it, proof)).ok_or(ApiError::WrongCredentials)?;
        if account.is_disabled { Err(ApiError::AccountDisabled) } else { Ok(account) }
    }

    /// Replaces password and recovery code, and ends all sessions. Repeating a recovery whose
    /// answer was lost is not an error.
    pub(crate) async fn recover(&self, request: Recovery, from: IpAddr) -> Result<(), ApiError> {
        let Recovery { proof, password, sealed_keys, statement } = request;
        let (caller, id) =
            (self.caller_limits.caller(from), AccountId::from_slice(&statement.account_id)?);
        self.count_attempt(&caller)?;
        let current = async || {
            self.barrier().await?;
            self.reader.account(&id)?.ok_or(ApiError::WrongCredentials)
        };
        let account = current().await?;
        // Keys are sealed anew for each change, so those of the account show which was the last.
        if account.sealed_keys == sealed_keys {
            return Ok(());
        }
        if !admits(&account, &proof) {
            return Err(ApiError::WrongCredentials);
        }
        // `apply` checks the version again, and so that the code is still the one that was checked.
        if self.verify_password_change(&account, &statement, &sealed_keys)?.credential_version
            != account.credential_version
        {
            return Err(ApiError::StaleCredential);
        }
        let password_hash = self.passwords.hash(password, &caller).await?;
        let command =
            Command::ResetPassword { statement, password_hash, sealed_keys: sealed_keys.clone() };
        match self.propose_expecting_done(&command).await {
            Err(ApiError::StaleCredential) if current().await?.sealed_keys == sealed_keys => Ok(()),
            done => done.inspect(
                |()| tracing::debug!(target: LOG, account = id.short(), "account recovered"),
            ),
        }
    }
}

fn admits(account: &Account, proof: &Secret) -> bool {
    verifier::admits(&account.sealed_keys.by_recovery_code, account.credential_version, &proof.0)
}
