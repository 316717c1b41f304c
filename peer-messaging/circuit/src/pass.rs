//! Passes, and the only code that verifies them.

use ed25519_dalek::{Signature, Signer as _, SigningKey, VerifyingKey};
use prost::Message as _;
use telegraph_proto::account::{AccountId, DeviceId, PublicKey};
use telegraph_proto::handover::MAX_HANDOVERS;
use telegraph_proto::relay::{PassBody, SignedPass};

use crate::error::Error;

/// Prefix of the signed bytes. It makes the signature invalid in TLS, which uses the same key.
const DOMAIN: &[u8] = b"telegraph/relay-pass/v1\0";

/// Permission for one login to use the relays.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Pass {
    /// Account whose key the holder must prove.
    pub account_id: AccountId,
    /// Device that has logged in.
    pub device_id: DeviceId,
    /// Time of the login, in milliseconds since 1970.
    pub login_unix_ms: u64,
    /// Time from which relays refuse the pass, in milliseconds since 1970.
    pub expires_unix_ms: u64,
    /// Accounts that had the name before a change of key. Relays refuse them from then on.
    pub predecessors: Vec<AccountId>,
}

impl Pass {
    /// Creates an unsigned pass.
    pub fn new(
        account_id: AccountId,
        device_id: DeviceId,
        login_unix_ms: u64,
        expires_unix_ms: u64,
    ) -> Self {
        Self { account_id, device_id, login_unix_ms, expires_unix_ms, predecessors: Vec::new() }
    }

    /// Reads a pass that was signed with `key`, or fails with [`Error::BadPass`]. The caller must
    /// check its account and its expiry.
    pub fn verify(signed: &[u8], key: &PublicKey) -> Result<Self, Error> {
        let verified = || {
            let SignedPass { body, signature } = SignedPass::decode(signed).ok()?;
            let signature = Signature::from_slice(&signature).ok()?;
            let key = VerifyingKey::from_bytes(key.as_bytes()).ok()?;
            key.verify_strict(&[DOMAIN, &body].concat(), &signature).ok()?;
            let body = PassBody::decode(body.as_slice()).ok()?;
            let account_id = AccountId::from_slice(&body.account_id).ok()?;
            let device_id = DeviceId::from_slice(&body.device_id).ok()?;
            let former = body.predecessors.iter().take(MAX_HANDOVERS);
            Some(Self {
                predecessors: former
                    .map(|it| AccountId::from_slice(it).ok())
                    .collect::<Option<_>>()?,
                ..Self::new(account_id, device_id, body.login_unix_ms, body.expires_unix_ms)
            })
        };
        verified().ok_or(Error::BadPass)
    }

    pub(crate) fn encode(&self) -> Vec<u8> {
        let body = PassBody {
            account_id: self.account_id.as_bytes().to_vec(),
            device_id: self.device_id.as_bytes().to_vec(),
            login_unix_ms: self.login_unix_ms,
            expires_unix_ms: self.expires_unix_ms,
            predecessors: self.predecessors.iter().map(|it| it.as_bytes().into()).collect(),
        };
        body.encode_to_vec()
    }
}

/// Returns an encoded `SignedPass`.
pub(crate) fn sign(body: Vec<u8>, key: &SigningKey) -> Vec<u8> {
    let signature = key.sign(&[DOMAIN, &body].concat()).to_bytes().to_vec();
    SignedPass { body, signature }.encode_to_vec()
}
