//! Registration: binds a username to a key.

use prost::Message as _;
use telegraph_proto::account::{AccountId, DeviceId, PublicKey, Username};
use telegraph_proto::identity::{RegisterBody, SealedKeys, SignedStatement, StatementKind};
use telegraph_proto::statement;

use crate::apply::account_writer::AccountWriter;
use crate::apply::checks::{
    ApplyError, check_sealed_keys, parse_password_hash, rejected, stale_sequence,
};
use crate::apply::context::Context;
use crate::model::account::{Account, AccountRecord, Device, Presence};
use crate::model::reply::{RejectionReason, Reply};

/// Contents of a verified registration.
struct Registration {
    account_id: AccountId,
    username: Username,
    public_key: PublicKey,
    sealed_keys_hash: Vec<u8>,
}

/// Creates an account. Repeating a registration changes nothing and replies that the account
/// exists: a proposer that retries need not know whether the first attempt succeeded.
pub(super) fn register(
    context: Context<'_>,
    accounts: &mut AccountWriter<'_>,
    statement: SignedStatement,
    hash: &str,
    device_id: DeviceId,
    sealed_keys: SealedKeys,
) -> Result<Reply, ApplyError> {
    let password_hash = parse_password_hash(hash)?;
    let registration = verify_registration(&statement, context)?;
    check_sealed_keys(&registration.sealed_keys_hash, &sealed_keys)?;
    let account_id = registration.account_id;
    let owner_of_name = accounts.lookup().id_by_name(&registration.username)?;
    let named =
        owner_of_name.map(|id| accounts.lookup().account_record(&id)).transpose()?.flatten();
    match named {
        Some(AccountRecord::Tombstone(_)) => {
            return Err(rejected(
                RejectionReason::UsernameRetired,
                "the username is not given out again",
            ));
        }
        Some(AccountRecord::Account(other)) if other.account_id != account_id => {
            return Err(rejected(RejectionReason::UsernameTaken, "the username is taken"));
        }
        Some(AccountRecord::Account(_)) => {
            return Ok(Reply::Registered { account_id, repeated: true });
        }
        None => {}
    }
    if accounts.lookup().account_record(&account_id)?.is_some() {
        return Err(rejected(RejectionReason::KeyInUse, "the key belongs to another username"));
    }
    if statement.sequence == 0 {
        return Err(stale_sequence());
    }
    let now_unix_ms = context.now_unix_ms;
    accounts.log_key(context.cluster_id, &registration.username, &account_id)?;
    accounts.put_account(&Account {
        account_id,
        username: registration.username,
        public_key: registration.public_key,
        sequence: statement.sequence,
        register: statement,
        address: None,
        password_hash,
        credential_version: 1,
        sealed_keys,
        devices: vec![Device { device_id, name: String::new(), added_unix_ms: now_unix_ms }],
        active_device_id: None,
        presence: Presence::Offline,
        presence_version: 0,
        last_seen_unix_ms: 0,
        created_unix_ms: now_unix_ms,
        is_disabled: false,
    })?;
    Ok(Reply::Registered { account_id, repeated: false })
}

/// Verifies a registration with the key that it contains.
fn verify_registration(
    statement: &SignedStatement,
    context: Context<'_>,
) -> Result<Registration, ApplyError> {
    let bad = |detail| rejected(RejectionReason::BadStatement, detail);
    if statement.body.len() > statement::MAX_BODY {
        return Err(bad("the body is larger than 4,096 bytes"));
    }
    // Not verified yet: only used to find the key that verifies the statement.
    let claimed = RegisterBody::decode(statement.body.as_slice())
        .map_err(|_| bad("the body does not decode"))?;
    let public_key = PublicKey::from_slice(&claimed.public_key)
        .map_err(|_| bad("the key is not an Ed25519 public key"))?;
    let kind = StatementKind::Register;
    let body: RegisterBody = statement::verify(statement, context.cluster_id, kind, &public_key)?;
    let username = Username::parse(&body.username).ok();
    // Clients see the signed name as it is, so it must be in its normalized form.
    let username = username.filter(|username| username.as_str() == body.username);
    let username = username.ok_or_else(|| bad("the username is not one, or not lower case"))?;
    let account_id = public_key.account_id();
    let sealed_keys_hash = body.sealed_keys_hash;
    Ok(Registration { account_id, username, public_key, sealed_keys_hash })
}
