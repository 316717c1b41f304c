//! Handovers: statements by which a key passes its name to another.

use prost::Message as _;

use crate::account::{AccountId, PublicKey, Username};
use crate::identity::{HandoverBody, Handovers, SignedStatement, StatementKind};
use crate::statement::{self, StatementError};

/// Number of times that a name can change its key.
pub const MAX_HANDOVERS: usize = 16;

/// Maximum size of a handover's body, in bytes: twice what it needs.
const MAX_BODY: usize = 512;

/// Handover that its old key has signed. A thief of that key can sign one too: only the managers
/// check the recovery code, and the key log shows what they have accepted.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Handover {
    /// Name that passes.
    pub username: Username,
    /// Key that ends.
    pub old_key: PublicKey,
    /// Key that takes the name.
    pub new_key: PublicKey,
    /// The old secret key, sealed under the new one.
    pub sealed_old_key: Vec<u8>,
    /// Time on the owner's clock, in milliseconds since 1970.
    pub issued_unix_ms: u64,
}

impl Handover {
    /// Verifies a statement with the old key that it contains.
    pub fn verify(signed: &SignedStatement, cluster_id: &[u8]) -> Result<Self, StatementError> {
        let read = || {
            let body = Some(&signed.body[..]).filter(|it| it.len() <= MAX_BODY)?;
            let body = HandoverBody::decode(body).ok()?;
            Some(Self {
                username: Username::parse(&body.username).ok()?,
                old_key: PublicKey::from_slice(&body.old_public_key).ok()?,
                new_key: PublicKey::from_slice(&body.new_public_key).ok()?,
                sealed_old_key: body.sealed_old_key,
                issued_unix_ms: body.issued_unix_ms,
            })
        };
        let claimed = read().ok_or(StatementError::Malformed("it is no handover"))?;
        statement::verify::<()>(signed, cluster_id, StatementKind::Key, &claimed.old_key)?;
        Ok(claimed)
    }

    /// Reads encoded `Handovers`, oldest first; `None` unless they lead a name to `account_id`
    /// without a gap. An empty list leads to any account.
    pub fn verify_chain(
        encoded: &[u8],
        cluster_id: &[u8],
        username: &Username,
        account_id: &AccountId,
    ) -> Option<Vec<Self>> {
        let all = Handovers::decode(encoded).ok()?.statements;
        (all.len() <= MAX_HANDOVERS).then_some(())?;
        let chain = all.iter().map(|it| Self::verify(it, cluster_id).ok());
        let chain: Vec<Self> = chain.collect::<Option<_>>()?;
        let is_own = |it: &Self| it.username == *username && it.old_key.account_id() != *account_id;
        let is_whole = chain.iter().all(is_own)
            && chain.is_sorted_by(|one, next| one.new_key == next.old_key)
            && chain.last().is_none_or(|last| last.new_key.account_id() == *account_id);
        is_whole.then_some(chain)
    }
}
