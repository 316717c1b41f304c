//! Conversions between the types of the REST interface and internal types, in both directions.

use std::net::{IpAddr, SocketAddr};

use identity_store::{Account, IdentityReader, MAX_DEVICE_NAME, Session};
use telegraph_proto::account::{DeviceId, PublicKey};
use telegraph_proto::identity::{SealedKeys, SignedStatement};
use telegraph_proto::rest::{self, Base64, Secret};

use crate::api::accounts::{PasswordChange, Registration};
use crate::api::addresses::SignedAddress;
use crate::api::authentication::AuthenticatedUser;
use crate::api::passwords::Password;
use crate::api::recovery::Recovery;
use crate::api::sessions::{Login, LoginDevice, NewSession};
use crate::clock;
use crate::edge::extract::parse;
use crate::edge::problem::{Failure, ProblemKind};

/// Parses a registration request.
pub(super) fn registration(request: rest::RegisterRequest) -> Result<Registration, Failure> {
    let public_key = PublicKey::from_slice(&request.public_key.0)
        .map_err(|error| Failure::new(ProblemKind::Malformed, format!("public_key: {error}")))?;
    Ok(Registration {
        username: parse("username", &request.username)?,
        password: password("password", request.password)?,
        public_key,
        sealed_keys: sealed_keys(request.sealed_by_password, request.sealed_by_recovery_code),
        statement: statement("statement", &request.statement)?,
        device_id: parse("device_id", &request.device_id)?,
        invitation: request.invitation,
    })
}

fn sealed_keys(by_password: Base64, by_recovery_code: Base64) -> SealedKeys {
    SealedKeys { by_password: by_password.0, by_recovery_code: by_recovery_code.0 }
}

/// Parses a login request.
pub(super) fn login(
    request: rest::LoginRequest,
    from: IpAddr,
    key: Option<String>,
) -> Result<Login, Failure> {
    let address = match (&request.ip, request.port, &request.address_statement) {
        (None, None, None) => None,
        (Some(ip), Some(port), Some(text)) => Some(address(ip, port, text)?),
        _ => {
            let detail = "ip, port and address_statement must be given together, or not at all";
            return Err(Failure::new(ProblemKind::Malformed, detail));
        }
    };
    Ok(Login {
        username: parse("username", &request.username)?,
        password: password("password", request.password)?,
        from,
        resumes: None,
        device: LoginDevice {
            id: parse::<DeviceId>("device_id", &request.device_id)?,
            name: device_name(request.device_name)?,
            address,
            key,
        },
    })
}

fn device_name(name: String) -> Result<String, Failure> {
    if name.len() > MAX_DEVICE_NAME || name.chars().any(char::is_control) {
        let detail = format!(
            "device_name: must have at most {MAX_DEVICE_NAME} bytes and no control characters"
        );
        return Err(Failure::new(ProblemKind::Malformed, detail));
    }
    Ok(name)
}

/// Parses an address and its statement, without checking that the statement names the address.
pub(super) fn address(ip: &str, port: u16, text: &Base64) -> Result<SignedAddress, Failure> {
    let ip: IpAddr = parse("ip", ip)?;
    if port == 0 || ip.is_unspecified() || ip.is_multicast() {
        let detail = "invalid address: ip must name a single host, and port must be above 0";
        return Err(Failure::new(ProblemKind::Malformed, detail));
    }
    let statement = statement("address_statement", text)?;
    Ok(SignedAddress { address: SocketAddr::new(ip, port), statement })
}

/// Parses a request for a password change.
pub(super) fn password_change(request: rest::PasswordRequest) -> Result<PasswordChange, Failure> {
    Ok(PasswordChange {
        old: password("old_password", request.old_password)?,
        new: password("new_password", request.new_password)?,
        sealed_keys: sealed_keys(request.sealed_by_password, request.sealed_by_recovery_code),
        statement: statement("statement", &request.statement)?,
    })
}

/// Parses a request for a recovery.
pub(super) fn recovery(request: rest::RecoveryRequest) -> Result<Recovery, Failure> {
    Ok(Recovery {
        proof: request.proof,
        password: password("new_password", request.new_password)?,
        sealed_keys: sealed_keys(request.sealed_by_password, request.sealed_by_recovery_code),
        statement: statement("statement", &request.statement)?,
    })
}

/// Checks the bounds of a password.
pub(super) fn password(what: &str, secret: Secret) -> Result<Password, Failure> {
    Password::parse(secret)
        .map_err(|error| Failure::new(ProblemKind::Malformed, format!("{what}: {error}")))
}

/// Parses a signed statement, without verifying it.
pub(super) fn statement(what: &str, text: &Base64) -> Result<SignedStatement, Failure> {
    text.to_statement().ok_or_else(|| {
        Failure::new(
            ProblemKind::BadStatement,
            format!("{what}: the bytes are not a signed statement"),
        )
    })
}

/// Parses the 16 bytes of a session id.
pub(super) fn session_id(text: &str) -> Result<[u8; 16], Failure> {
    let bytes = hex::decode(text).ok().and_then(|bytes| bytes.try_into().ok());
    bytes.ok_or_else(|| {
        Failure::new(
            ProblemKind::Malformed,
            "invalid session id: it must have 32 hexadecimal digits",
        )
    })
}

/// Returns an account as all users see it. The address of a user who is offline is withheld: a
/// hidden user may still be there, and must look like any other who is offline.
pub(super) fn peer(account: &Account, reader: &IdentityReader) -> rest::Peer {
    let peer = with_address(account, reader);
    match account.is_online() {
        true => peer,
        false => rest::Peer { ip: None, port: None, address_statement: None, ..peer },
    }
}

fn with_address(account: &Account, reader: &IdentityReader) -> rest::Peer {
    let position = reader.position();
    let first = account.addresses().into_iter().next();
    rest::Peer {
        username: account.username.to_string(),
        account_id: account.account_id.to_string(),
        public_key: Base64(account.public_key.as_bytes().to_vec()),
        register_statement: Base64::statement(&account.register),
        ip: first.map(|address| address.ip().to_string()),
        port: first.map(|address| address.port()),
        address_statement: account.address.as_ref().map(Base64::statement),
        status: match account.is_online() {
            true => rest::Status::Online,
            false => rest::Status::Offline,
        },
        last_seen: match account.last_seen_unix_ms {
            0 => None,
            seen => Some(clock::rfc3339(seen)),
        },
        term: position.term,
        index: position.index,
    }
}

/// Returns an account as its owner sees it, including the private part.
pub(super) fn own_account(account: &Account, reader: &IdentityReader) -> rest::OwnAccount {
    let devices = account.devices.iter().map(|it| rest::Device {
        device_id: it.device_id.to_string(),
        name: it.name.clone(),
        added_unix_ms: it.added_unix_ms,
    });
    rest::OwnAccount {
        devices: devices.collect(),
        sole_device_id: account.sole_device().map(|it| it.to_string()),
        public: with_address(account, reader),
        sealed_by_password: Base64(account.sealed_keys.by_password.clone()),
        sealed_by_recovery_code: Base64(account.sealed_keys.by_recovery_code.clone()),
        sequence: account.sequence,
        credential_version: account.credential_version,
    }
}

/// Returns the response to a login.
pub(super) fn logged_in(
    text: &str,
    new_session: NewSession,
    reader: &IdentityReader,
) -> rest::LoggedIn {
    rest::LoggedIn {
        text: text.into(),
        account: own_account(&new_session.account, reader),
        token: new_session.token,
        session_id: hex::encode(new_session.session_id),
        expires_unix_ms: new_session.expires_unix_ms,
    }
}

/// Returns one of the caller's sessions, as listed in a response.
pub(super) fn session(session: &Session, user: &AuthenticatedUser) -> rest::Session {
    rest::Session {
        session_id: hex::encode(session.session_id),
        device_id: session.device_id.to_string(),
        device_name: session.device_name.clone(),
        created_unix_ms: session.created_unix_ms,
        expires_unix_ms: session.expires_unix_ms,
        current: session.token_hash == user.token_hash,
    }
}
