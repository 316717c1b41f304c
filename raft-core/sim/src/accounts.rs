//! Translation between the model and the account directory of the managers.

use bytes::Bytes;
use ed25519_dalek::SigningKey;
use identity_store::{Command, IdentityReader, PresenceTransition, SessionSelector, StoreError};
use raft_core::testing::Random;
use telegraph_proto::account::{DeviceId, PublicKey, Username};
use telegraph_proto::identity::{
    AddressBody, DeleteBody, PasswordBody, RegisterBody, SealedKeys, StatementKind as Kind,
};
use telegraph_proto::statement::{sealed_keys_hash, sign};

use crate::model::{Account, Action, Request};

/// Lifetime of sessions: a year, because the model knows no time.
const LIFETIME_MS: u64 = 365 * 24 * 60 * 60 * 1000;

/// Returns an account as a member has it, and the version of its presence.
pub(crate) fn find(
    reader: &IdentityReader,
    name: u64,
) -> Result<Option<(Account, u64)>, StoreError> {
    let username = Username::parse(&username(name)).expect("a valid name");
    let Some(found) = reader.account_by_name(&username)? else { return Ok(None) };
    let sessions = reader.sessions_of(&found.account_id)?;
    let live = sessions.iter().filter(|session| session.is_live(reader.log_time_unix_ms()));
    let sessions =
        live.map(|it| (u128::from_le_bytes(it.session_id) as u64, it.device_id.as_bytes()[0]));
    let account = Account {
        key: found.sealed_keys.by_password[0],
        version: found.credential_version,
        sequence: found.sequence,
        sessions: sessions.collect(),
    };
    Ok(Some((account, found.presence_version)))
}

/// Draws the key and the action of a request. Like a manager's, it rests on what one member has
/// `found`, which may be outdated by the time it is applied.
pub(crate) fn draw(random: &mut Random, found: Option<(Account, u64)>, term: u64) -> (u8, Action) {
    let Some((account, presence_version)) = found else {
        return (random.coin().into(), Action::Register);
    };
    let (version, sequence) = (account.version, account.sequence + 1);
    let (token, device) = account.sessions.into_iter().next().unwrap_or_default();
    let action = match random.below(100) {
        0 => Action::Delete { sequence },
        1..10 => Action::Password { token, sequence, version },
        10..20 => Action::Move { token, sequence, device },
        20..40 => Action::Offline { term, presence_version },
        40..60 => Action::Logout { token },
        _ => Action::Login { version, device: random.coin().into() },
    };
    (account.key, action)
}

/// Returns the command for a request, signed for a cluster.
pub(crate) fn command(Request { id, name, key, action }: Request, cluster: [u8; 16]) -> Bytes {
    let sealed_keys = SealedKeys { by_password: vec![key], by_recovery_code: vec![key] };
    let sealed_keys_hash = sealed_keys_hash(&sealed_keys).into();
    let key = SigningKey::from_bytes(&padded(2 * name + u64::from(key)));
    let public_key = PublicKey::from(key.verifying_key());
    let (account_id, username, issued_unix_ms) = (public_key.account_id(), username(name), 1);
    let password_hash = format!("$2b$04${id:053}");
    let command = match action {
        Action::Register => {
            let public_key = public_key.as_bytes().to_vec();
            let body = RegisterBody { username, public_key, sealed_keys_hash, issued_unix_ms };
            let statement = sign(&key, cluster, Kind::Register, 1, &body);
            let device_id = DeviceId::new([0; 16]);
            Command::Register {
                invitation_hash: None,
                statement,
                password_hash,
                device_id,
                sealed_keys,
            }
        }
        Action::Login { version, device } => Command::CreateSession {
            account_id,
            credential_version: version,
            token_hash: padded(id),
            session_id: padded(id),
            device_id: DeviceId::new([device; 16]),
            device_name: String::new(),
            lifetime_ms: LIFETIME_MS,
            address: None,
            password_hash: None,
        },
        Action::Logout { token } => {
            Command::EndSession { account_id, sessions: SessionSelector::Token(padded(token)) }
        }
        Action::Move { token, sequence, device } => {
            let addresses = vec![format!("192.0.2.1:{}", id as u16)];
            let body = AddressBody { addresses, device_id: vec![device; 16], issued_unix_ms };
            let statement = sign(&key, cluster, Kind::Address, sequence, &body);
            Command::ChangeAddress { statement, token_hash: padded(token) }
        }
        Action::Password { token, sequence, version: credential_version } => {
            let body = PasswordBody { credential_version, sealed_keys_hash, issued_unix_ms };
            let statement = sign(&key, cluster, Kind::Password, sequence, &body);
            let token_hash = padded(token);
            Command::ChangePassword { statement, password_hash, token_hash, sealed_keys }
        }
        Action::Offline { term, presence_version } => {
            let (online, last_seen_unix_ms) = (false, 0);
            let one =
                PresenceTransition { account_id, online, presence_version, last_seen_unix_ms };
            Command::ChangePresence { term, transitions: vec![one] }
        }
        Action::Delete { sequence } => {
            let body = DeleteBody { username, issued_unix_ms };
            Command::DeleteAccount { statement: sign(&key, cluster, Kind::Delete, sequence, &body) }
        }
    };
    command.encode()
}

fn username(name: u64) -> String {
    format!("user-{name}")
}

fn padded<const BYTES: usize>(number: u64) -> [u8; BYTES] {
    std::array::from_fn(|at| number.to_le_bytes().get(at).copied().unwrap_or(0))
}
