//! What a manager adds to the admin service of `raft-core-ops`: the calls about its accounts.

use std::sync::Arc;

use identity_store::{Account, AdminAction};
use raft_core_ops::internal::life::Life;
use raft_core_ops::internal::life::service::{Accounts, Answer, Served, refused};
use telegraph_proto::admin::change_account_request::Action;
use telegraph_proto::admin::{
    self, AccountPage, ChangeAccountRequest, CompactReply, CompactRequest, DescribeAccountRequest,
    Done, Invitation, InviteRequest, ListAccountsRequest, ManagerStatus, OpenInvitation,
    OpenInvitations,
};
use tonic::{Request, Response, Status};

use crate::admin::observations;
use crate::api::administration::{invitation_hash, invitation_id};
use crate::api::error::ApiError;
use crate::api::{Api, token};
use crate::clock::rfc3339;
use crate::edge::state::Edge;
use crate::storage::compaction::Compactor;

pub(crate) type Admin = Arc<raft_core_ops::internal::life::service::Admin<Administration>>;

#[derive(Debug)]
pub(crate) struct Administration {
    pub(crate) edge: Edge,
    pub(crate) compactor: Compactor,
}

impl Served for Administration {
    fn life(&self) -> &Arc<Life> {
        &self.edge.life
    }

    fn describe(&self) -> ManagerStatus {
        observations::describe(&self.edge)
    }

    fn accounts(&self) -> Result<&dyn Accounts, Status> {
        Ok(self)
    }
}

#[tonic::async_trait]
impl Accounts for Administration {
    async fn list(&self, request: Request<ListAccountsRequest>) -> Answer<AccountPage> {
        let after = &request.get_ref().after;
        let after = (!after.is_empty()).then(|| after.parse()).transpose();
        let after = after.map_err(|error| status(ApiError::from(error)))?;
        let (accounts, next) = self.edge.api.accounts(after.as_ref()).await.map_err(status)?;
        let next = next.map(|name| name.to_string()).unwrap_or_default();
        Ok(Response::new(AccountPage { accounts: accounts.iter().map(summary).collect(), next }))
    }

    async fn show(&self, request: Request<DescribeAccountRequest>) -> Answer<admin::Account> {
        let api = &self.edge.api;
        let account = api.find_account(&request.get_ref().account).await.map_err(status)?;
        let sessions = api.live_sessions(&account.account_id).map_err(status)?;
        let sessions = sessions.into_iter().map(|session| admin::Session {
            session_id: hex::encode(session.session_id),
            device_name: session.device_name,
            created: rfc3339(session.created_unix_ms),
            expires: rfc3339(session.expires_unix_ms),
        });
        Ok(Response::new(admin::Account { sessions: sessions.collect(), ..summary(&account) }))
    }

    async fn change(&self, request: Request<ChangeAccountRequest>) -> Answer<Done> {
        let wanted = request.get_ref();
        let act = self.life().act(&request, name(wanted.action()), &wanted.account);
        let changing = change(&self.edge.api, &wanted.account, wanted.action());
        act.because(&wanted.reason).run(changing).await
    }

    async fn invite(&self, request: Request<InviteRequest>) -> Answer<Invitation> {
        let (api, wanted) = (&self.edge.api, request.get_ref());
        let code = hex::encode(token::random::<16>().map_err(refused)?);
        let id = invitation_id(&invitation_hash(&code));
        let act = self.life().act(&request, "account invite", &id);
        let inviting = async {
            api.invite(&code, wanted.lifetime_ms).await.map_err(status)?;
            Ok(Invitation { link: api.link(&code).map_err(status)?, code })
        };
        act.because(&wanted.reason).run(inviting).await
    }

    async fn invitations(&self) -> Answer<OpenInvitations> {
        let open = self.edge.api.invitations().await.map_err(status)?;
        let invitations = open.iter().map(|(hash, expires_unix_ms)| OpenInvitation {
            id: invitation_id(hash),
            expires: rfc3339(*expires_unix_ms),
        });
        Ok(Response::new(OpenInvitations { invitations: invitations.collect() }))
    }

    async fn revoke_invitation(&self, request: Request<Invitation>) -> Answer<Done> {
        let api = &self.edge.api;
        let hash = api.find_invitation(&request.get_ref().code).await.map_err(status)?;
        let act = self.life().act(&request, "account revoke-invitation", &invitation_id(&hash));
        act.run(async { api.revoke_invitation(hash).await.map(|()| Done {}).map_err(status) }).await
    }

    async fn compact(&self, request: Request<CompactRequest>) -> Answer<CompactReply> {
        let compacting = async {
            let (before_bytes, after_bytes) = self.compactor.compact().await.map_err(refused)?;
            Ok(CompactReply { before_bytes, after_bytes })
        };
        self.life().act(&request, "compact", "").run(compacting).await
    }
}

async fn change(api: &Api, name_or_id: &str, action: Action) -> Result<Done, Status> {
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
fn name(action: Action) -> &'static str {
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
