//! Converts commands between [`Command`] and `identity.proto`.

use bytes::Bytes;
use prost::Message as _;
use telegraph_proto::account::{AccountId, DeviceId};
use telegraph_proto::identity as proto;
use telegraph_proto::identity::administer::Action;
use telegraph_proto::identity::command::Command as Wire;

use crate::model::account::is_device_name;
use crate::model::command::{
    AdminAction, Command, MAX_TRANSITIONS, MalformedCommand, PresenceTransition, SessionSelector,
};

impl Command {
    /// Encodes the command as the payload of an entry.
    pub fn encode(&self) -> Bytes {
        proto::Command { command: Some(to_wire(self)) }.encode_to_vec().into()
    }

    /// Decodes the output of [`encode`](Command::encode). Fails on anything that does not have the
    /// form of a command. Whether the command is allowed is up to the rules.
    pub fn decode(bytes: &[u8]) -> Result<Command, MalformedCommand> {
        let wire = proto::Command::decode(bytes);
        let wire = wire.map_err(|_| MalformedCommand("it does not decode"))?;
        from_wire(wire.command.ok_or(MalformedCommand("it is empty"))?)
    }
}

/// Converts a command to its wire format.
fn to_wire(command: &Command) -> Wire {
    match command.clone() {
        Command::Register { statement, password_hash, device_id, sealed_keys, invitation_hash } => {
            Wire::Register(proto::Register {
                statement: Some(statement),
                password_hash,
                device_id: device_id.as_bytes().to_vec(),
                sealed_keys: Some(sealed_keys),
                invitation_hash: invitation_hash.map(Vec::from).unwrap_or_default(),
            })
        }
        Command::CreateSession {
            account_id,
            credential_version,
            token_hash,
            session_id,
            device_id,
            device_name,
            lifetime_ms,
            address,
            password_hash,
        } => Wire::CreateSession(proto::CreateSession {
            account_id: account_id.as_bytes().to_vec(),
            credential_version,
            token_hash: token_hash.to_vec(),
            session_id: session_id.to_vec(),
            device_id: device_id.as_bytes().to_vec(),
            device_name,
            lifetime_ms,
            address,
            password_hash: password_hash.unwrap_or_default(),
        }),
        Command::EndSession { account_id, sessions } => Wire::EndSession(proto::EndSession {
            account_id: account_id.as_bytes().to_vec(),
            which: Some(selector_to_wire(sessions)),
        }),
        Command::ChangeAddress { statement, token_hash } => {
            let (statement, token_hash) = (Some(statement), token_hash.to_vec());
            Wire::ChangeAddress(proto::ChangeAddress { statement, token_hash })
        }
        Command::ChangePresence { term, transitions } => {
            let transitions = transitions.into_iter().map(transition_to_wire).collect();
            Wire::ChangePresence(proto::ChangePresence { term, transitions })
        }
        Command::ChangePassword { statement, password_hash, token_hash, sealed_keys } => {
            Wire::ChangePassword(proto::ChangePassword {
                statement: Some(statement),
                password_hash,
                token_hash: token_hash.to_vec(),
                sealed_keys: Some(sealed_keys),
            })
        }
        Command::ResetPassword { statement, password_hash, sealed_keys } => {
            let (statement, sealed_keys) = (Some(statement), Some(sealed_keys));
            Wire::ResetPassword(proto::ResetPassword { statement, password_hash, sealed_keys })
        }
        Command::Administer(action) => Wire::Administer(action_to_wire(action)),
        Command::DeleteAccount { statement } => {
            Wire::DeleteAccount(proto::DeleteAccount { statement: Some(statement) })
        }
        Command::ExtendSession { account_id, token_hash, lifetime_ms } => {
            let (account_id, token_hash) = (account_id.as_bytes().to_vec(), token_hash.to_vec());
            Wire::ExtendSession(proto::ExtendSession { account_id, token_hash, lifetime_ms })
        }
    }
}

fn action_to_wire(action: AdminAction) -> proto::Administer {
    let action = match action {
        AdminAction::Disable(id) => Action::Disable(id.as_bytes().into()),
        AdminAction::Enable(id) => Action::Enable(id.as_bytes().into()),
        AdminAction::EndSessions(id) => Action::EndSessions(id.as_bytes().into()),
        AdminAction::Delete(id) => Action::Delete(id.as_bytes().into()),
        AdminAction::Invite { code_hash, lifetime_ms } => {
            Action::Invite(proto::Invite { code_hash: code_hash.into(), lifetime_ms })
        }
        AdminAction::RevokeInvitation(hash) => Action::RevokeInvitation(hash.into()),
        AdminAction::SetTokenKey(key) => Action::SetTokenKey(key.into()),
    };
    proto::Administer { action: Some(action) }
}

fn selector_to_wire(selector: SessionSelector) -> proto::end_session::Which {
    match selector {
        SessionSelector::Token(hash) => proto::end_session::Which::TokenHash(hash.to_vec()),
        SessionSelector::Id(id) => proto::end_session::Which::SessionId(id.to_vec()),
        SessionSelector::AllExcept(id) => proto::end_session::Which::AllButSessionId(id.to_vec()),
    }
}

fn transition_to_wire(transition: PresenceTransition) -> proto::PresenceTransition {
    proto::PresenceTransition {
        account_id: transition.account_id.as_bytes().to_vec(),
        to: match transition.online {
            true => proto::Presence::Online.into(),
            false => proto::Presence::Offline.into(),
        },
        presence_version: transition.presence_version,
        last_seen_unix_ms: transition.last_seen_unix_ms,
    }
}

/// Converts a command from its wire format, if it is well-formed.
fn from_wire(wire: Wire) -> Result<Command, MalformedCommand> {
    Ok(match wire {
        Wire::Register(wire) => Command::Register {
            statement: statement(wire.statement)?,
            password_hash: wire.password_hash,
            device_id: device(&wire.device_id)?,
            sealed_keys: sealed_keys(wire.sealed_keys)?,
            invitation_hash: Some(wire.invitation_hash)
                .filter(|it| !it.is_empty())
                .map(secret)
                .transpose()?,
        },
        Wire::CreateSession(wire) => create_session(wire)?,
        Wire::EndSession(wire) => Command::EndSession {
            account_id: account(&wire.account_id)?,
            sessions: selector(wire.which)?,
        },
        Wire::ChangeAddress(wire) => Command::ChangeAddress {
            statement: statement(wire.statement)?,
            token_hash: token_hash(wire.token_hash)?,
        },
        Wire::ChangePresence(wire) => {
            if wire.transitions.len() > MAX_TRANSITIONS {
                return Err(MalformedCommand("more than 4,096 transitions"));
            }
            let transitions = wire.transitions.into_iter().map(transition);
            let transitions = transitions.collect::<Result<_, _>>()?;
            Command::ChangePresence { term: wire.term, transitions }
        }
        Wire::ChangePassword(wire) => Command::ChangePassword {
            statement: statement(wire.statement)?,
            password_hash: wire.password_hash,
            token_hash: token_hash(wire.token_hash)?,
            sealed_keys: sealed_keys(wire.sealed_keys)?,
        },
        Wire::ResetPassword(wire) => Command::ResetPassword {
            statement: statement(wire.statement)?,
            password_hash: wire.password_hash,
            sealed_keys: sealed_keys(wire.sealed_keys)?,
        },
        Wire::Administer(wire) => Command::Administer(action(wire)?),
        Wire::DeleteAccount(wire) => {
            Command::DeleteAccount { statement: statement(wire.statement)? }
        }
        Wire::ExtendSession(wire) => Command::ExtendSession {
            account_id: account(&wire.account_id)?,
            token_hash: token_hash(wire.token_hash)?,
            lifetime_ms: wire.lifetime_ms,
        },
    })
}

fn create_session(wire: proto::CreateSession) -> Result<Command, MalformedCommand> {
    if !is_device_name(&wire.device_name) {
        return Err(MalformedCommand("a device's name has at most 64 bytes, none for control"));
    }
    Ok(Command::CreateSession {
        account_id: account(&wire.account_id)?,
        credential_version: wire.credential_version,
        token_hash: token_hash(wire.token_hash)?,
        session_id: session_id(wire.session_id)?,
        device_id: device(&wire.device_id)?,
        device_name: wire.device_name,
        lifetime_ms: wire.lifetime_ms,
        address: wire.address,
        password_hash: Some(wire.password_hash).filter(|hash| !hash.is_empty()),
    })
}

fn action(wire: proto::Administer) -> Result<AdminAction, MalformedCommand> {
    Ok(match wire.action.ok_or(MalformedCommand("the action is missing"))? {
        Action::Disable(id) => AdminAction::Disable(account(&id)?),
        Action::Enable(id) => AdminAction::Enable(account(&id)?),
        Action::EndSessions(id) => AdminAction::EndSessions(account(&id)?),
        Action::Delete(id) => AdminAction::Delete(account(&id)?),
        Action::Invite(proto::Invite { code_hash, lifetime_ms }) => {
            AdminAction::Invite { code_hash: secret(code_hash)?, lifetime_ms }
        }
        Action::RevokeInvitation(hash) => AdminAction::RevokeInvitation(secret(hash)?),
        Action::SetTokenKey(key) => AdminAction::SetTokenKey(secret(key)?),
    })
}

fn secret(bytes: Vec<u8>) -> Result<[u8; 32], MalformedCommand> {
    bytes.try_into().map_err(|_| MalformedCommand("a key or an invitation's hash has 32 bytes"))
}

fn selector(wire: Option<proto::end_session::Which>) -> Result<SessionSelector, MalformedCommand> {
    Ok(match wire.ok_or(MalformedCommand("no session is named"))? {
        proto::end_session::Which::TokenHash(hash) => SessionSelector::Token(token_hash(hash)?),
        proto::end_session::Which::SessionId(id) => SessionSelector::Id(session_id(id)?),
        proto::end_session::Which::AllButSessionId(id) => {
            SessionSelector::AllExcept(session_id(id)?)
        }
    })
}

fn transition(wire: proto::PresenceTransition) -> Result<PresenceTransition, MalformedCommand> {
    let online = match proto::Presence::try_from(wire.to) {
        Ok(proto::Presence::Online) => true,
        Ok(proto::Presence::Offline) => false,
        Ok(proto::Presence::Unspecified) | Err(_) => {
            return Err(MalformedCommand("somebody neither came nor went"));
        }
    };
    Ok(PresenceTransition {
        account_id: account(&wire.account_id)?,
        online,
        presence_version: wire.presence_version,
        last_seen_unix_ms: wire.last_seen_unix_ms,
    })
}

fn statement(
    wire: Option<proto::SignedStatement>,
) -> Result<proto::SignedStatement, MalformedCommand> {
    wire.ok_or(MalformedCommand("the statement is missing"))
}

fn sealed_keys(wire: Option<proto::SealedKeys>) -> Result<proto::SealedKeys, MalformedCommand> {
    wire.ok_or(MalformedCommand("the sealed keys are missing"))
}

fn account(bytes: &[u8]) -> Result<AccountId, MalformedCommand> {
    AccountId::from_slice(bytes).map_err(|_| MalformedCommand("an account id has 32 bytes"))
}

fn device(bytes: &[u8]) -> Result<DeviceId, MalformedCommand> {
    DeviceId::from_slice(bytes).map_err(|_| MalformedCommand("a device id has 16 bytes"))
}

fn token_hash(bytes: Vec<u8>) -> Result<[u8; 32], MalformedCommand> {
    bytes.try_into().map_err(|_| MalformedCommand("a token's hash has 32 bytes"))
}

fn session_id(bytes: Vec<u8>) -> Result<[u8; 16], MalformedCommand> {
    bytes.try_into().map_err(|_| MalformedCommand("a session's name has 16 bytes"))
}
