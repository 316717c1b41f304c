//! Operators' requests about accounts, between their messages and the `Api`.

use identity_store::{Account, AdminAction};
use telegraph_proto::admin::change_account_request::Action;
use telegraph_proto::admin::{self, AccountPage, Done};
use tonic::Status;

use crate::api::Api;
use crate::api::error::ApiError;
use crate::clock::rfc3339;

pub(super) async fn list(api: &Api, after: &str) -> Result<AccountPage, Status> {
    let after = (!after.is_empty()).then(|| after.parse()).transpose();
    let after = after.map_err(|error| status(ApiError::from(error)))?;
    let (accounts, next) = api.accounts(after.as_ref()).await.map_err(status)?;
    let next = next.map(|name| name.to_string()).unwrap_or_default();
    Ok(AccountPage { accounts: accounts.iter().map(summary).collect(), next })
}

pub(super) async fn describe(api: &Api, name_or_id: &str) -> Result<admin::Account, Status> {
    let account = api.find_account(name_or_id).await.map_err(status)?;
    let sessions = api.live_sessions(&account.account_id).map_err(status)?;
    let sessions = sessions.into_iter().map(|session| admin::Session {
        session_id: hex::encode(session.session_id),
        device_name: session.device_name,
        created: rfc3339(session.created_unix_ms),
        expires: rfc3339(session.expires_unix_ms),
    });
    Ok(admin::Account { sessions: sessions.collect(), ..summary(&account) })
}

pub(super) async fn change(api: &Api, name_or_id: &str, action: Action) -> Result<Done, Status> {
    let action = match action {
        Action::Disable => AdminAction::Disable,
        Action::Enable => AdminAction::Enable,
        Action::EndSessions => AdminAction::EndSessions,
        Action::Delete => AdminAction::Delete,
        Action::Unspecified => {
            return Err(Status::invalid_argument(
                "the account action is unknown to this manager: use a `telegraph-manager` of \
                 the same version",
            ));
        }
    };
    let account = api.find_account(name_or_id).await.map_err(status)?;
    api.administer(action(account.account_id)).await.map_err(status)?;
    Ok(Done {})
}

/// Returns the name of an action in the audit log: that of its command.
pub(super) fn name(action: Action) -> &'static str {
    match action {
        Action::Disable => "account disable",
        Action::Enable => "account enable",
        Action::EndSessions => "account end-sessions",
        Action::Delete => "account delete",
        Action::Unspecified => "account",
    }
}

/// Converts an error for an operator, who may also see internal causes.
pub(super) fn status(error: ApiError) -> Status {
    match error {
        ApiError::OutcomeUnknown => Status::unknown(error.to_string()),
        ApiError::Unreadable(source) => Status::internal(source.to_string()),
        ApiError::Internal(source) => Status::internal(source.to_string()),
        _ => Status::failed_precondition(error.to_string()),
    }
}

fn summary(account: &Account) -> admin::Account {
    let last_seen = Some(account.last_seen_unix_ms).filter(|time| *time > 0);
    admin::Account {
        username: account.username.to_string(),
        account_id: account.account_id.to_string(),
        is_online: account.is_online(),
        is_disabled: account.is_disabled,
        created: rfc3339(account.created_unix_ms),
        last_seen: last_seen.map(rfc3339).unwrap_or_default(),
        sessions: Vec::new(),
    }
}
