//! Addresses of users, signed by their owners and announced through any manager.

use std::net::SocketAddr;

use identity_store::{Account, Command, Session};
use telegraph_proto::account::{DeviceId, Username};
use telegraph_proto::identity::{AddressBody, SignedStatement, StatementKind};
use telegraph_proto::statement;

use crate::api::authentication::AuthenticatedUser;
use crate::api::error::ApiError;
use crate::api::{Api, check_jump, expect_done, proposal, read_reply};

/// Address, and the statement that must name it.
#[derive(Debug)]
pub(crate) struct SignedAddress {
    pub(crate) address: SocketAddr,
    pub(crate) statement: SignedStatement,
}

impl Api {
    /// Announces the caller's new address, as every client does when it starts.
    ///
    /// `apply` checks session and sequence number again. What this manager's own state accepts is
    /// therefore proposed without a read barrier; only a refusal needs one.
    pub(crate) async fn reconnect(
        &self,
        user: &AuthenticatedUser,
        username: &Username,
        request: SignedAddress,
    ) -> Result<(), ApiError> {
        if user.owner.username != *username {
            return Err(ApiError::Forbidden("you can only announce your own address"));
        }
        let verify = |(session, account): (Session, Account)| {
            self.verify_address(&account, session.device_id, &request)
        };
        if self.session_and_account(user).and_then(verify).is_err() {
            verify(self.recheck(user).await?)?;
        }
        let (statement, token_hash) = (request.statement, user.token_hash);
        let command = proposal(&Command::ChangeAddress { statement, token_hash });
        let applied = self.announcements.propose(command).await?;
        let done = read_reply(&applied.reply).and_then(expect_done);
        if let Err(ApiError::UnknownSession | ApiError::UnknownUser) = done {
            // Fails with the reason why the session has ended.
            self.recheck(user).await?;
        }
        done?;
        // The address is announced, and the next heartbeat reports a renewal that fails.
        let _ = self.presence.renew(user.owner.account_id);
        Ok(())
    }

    /// Verifies that the statement is signed by the account, is newer than all previous ones, and
    /// names the address and the device.
    pub(super) fn verify_address(
        &self,
        account: &Account,
        device_id: DeviceId,
        request: &SignedAddress,
    ) -> Result<(), ApiError> {
        check_jump(account, request.statement.sequence)?;
        let body: AddressBody = statement::verify(
            &request.statement,
            self.node.lineage_id().as_bytes(),
            StatementKind::Address,
            &account.public_key,
        )?;
        let named = |address: &String| address.parse() == Ok(request.address);
        if !body.addresses.iter().any(named) {
            let detail = "the signed statement must name the address of the request";
            return Err(ApiError::BadStatement(detail.into()));
        }
        if body.device_id != device_id.as_bytes() {
            let detail = "the signed statement must name the session's device";
            return Err(ApiError::BadStatement(detail.into()));
        }
        if request.statement.sequence <= account.sequence {
            return Err(ApiError::StaleSequence);
        }
        Ok(())
    }
}
