//! Fixed accounts, whose keys sign what the fuzzer has made up.

use std::sync::LazyLock;

use bytes::{Buf, BufMut};
use ed25519_dalek::SigningKey;
use peer_messaging::AccountKey;
use prost::encoding::{DecodeContext, WireType};
use prost::{DecodeError, Message};
use telegraph_proto::account::{AccountId, PublicKey};
use telegraph_proto::identity::{
    AddressBody, HandoverBody, RegisterBody, SealedKeys, SignedStatement, StatementKind,
};
use telegraph_proto::statement::{sealed_keys_hash, sign};
use telegraph_proto::verifier::with_verifier;

pub(crate) const CLUSTER: [u8; 16] = [0xc1; 16];
pub(crate) const DEVICE: [u8; 16] = [0xd1; 16];
/// Proof of each account's recovery code.
pub(crate) const PROOF: &str = "code";
pub(crate) static ALICE: LazyLock<Person> = LazyLock::new(|| Person::new("alice", 1));
pub(crate) static BOB: LazyLock<Person> = LazyLock::new(|| Person::new("bob", 2));
pub(crate) static CAROL: LazyLock<Person> = LazyLock::new(|| Person::new("carol", 3));

pub(crate) struct Person {
    pub(crate) name: &'static str,
    pub(crate) public_key: PublicKey,
    pub(crate) id: AccountId,
    key: SigningKey,
}

/// Any bytes as the body of a statement.
struct RawBody<'a>(&'a [u8]);

impl Person {
    fn new(name: &'static str, seed: u8) -> Person {
        let key = SigningKey::from_bytes(&[seed; 32]);
        let public_key = PublicKey::from(key.verifying_key());
        Person { name, public_key, id: public_key.account_id(), key }
    }

    pub(crate) fn account_key(&self) -> AccountKey {
        AccountKey::from_secret(self.key.as_bytes())
    }

    /// Returns a statement without a signature, which [`complete`] adds.
    pub(crate) fn states(
        &self,
        kind: StatementKind,
        sequence: u64,
        body: &impl Message,
    ) -> SignedStatement {
        let (cluster_id, account_id) = (CLUSTER.to_vec(), self.id.as_bytes().to_vec());
        let (kind, body) = (kind.into(), body.encode_to_vec());
        SignedStatement { cluster_id, kind, account_id, sequence, body, signature: Vec::new() }
    }

    pub(crate) fn registration(&self) -> SignedStatement {
        self.registration_as(self.name)
    }

    pub(crate) fn registration_as(&self, name: &str) -> SignedStatement {
        let body = RegisterBody {
            username: name.into(),
            public_key: self.public_key.as_bytes().to_vec(),
            sealed_keys_hash: sealed_keys_hash(&sealed_keys()).into(),
            issued_unix_ms: 1,
        };
        self.states(StatementKind::Register, 1, &body)
    }

    pub(crate) fn handover(&self, name: &str, to: &Person) -> SignedStatement {
        let body = HandoverBody {
            username: name.into(),
            old_public_key: self.public_key.as_bytes().to_vec(),
            new_public_key: to.public_key.as_bytes().to_vec(),
            sealed_old_key: vec![3; 7],
            issued_unix_ms: 5,
        };
        self.states(StatementKind::Key, 1, &body)
    }

    pub(crate) fn address(&self, sequence: u64) -> SignedStatement {
        let addresses = vec!["192.0.2.1:9000".into(), "[2001:db8::1]:9000".into()];
        let body = AddressBody { addresses, device_id: DEVICE.to_vec(), issued_unix_ms: 2 };
        self.states(StatementKind::Address, sequence, &body)
    }
}

pub(crate) fn sealed_keys() -> SealedKeys {
    SealedKeys { by_password: vec![1; 7], by_recovery_code: with_verifier(PROOF, &[2; 5]) }
}

/// Signs a statement that has no signature yet, if it names one of the accounts.
pub(crate) fn complete(statement: &mut SignedStatement) {
    let author =
        [&ALICE, &BOB, &CAROL].into_iter().find(|it| statement.account_id == it.id.as_bytes());
    if let Some(author) = author.filter(|_| statement.signature.is_empty()) {
        let body = RawBody(&statement.body);
        statement.signature =
            sign(&author.key, CLUSTER, statement.kind(), statement.sequence, &body).signature;
    }
}

impl Message for RawBody<'_> {
    fn encode_raw(&self, to: &mut impl BufMut) {
        to.put_slice(self.0);
    }

    fn merge_field(
        &mut self,
        _: u32,
        _: WireType,
        _: &mut impl Buf,
        _: DecodeContext,
    ) -> Result<(), DecodeError> {
        unreachable!("a raw body is only written")
    }

    fn encoded_len(&self) -> usize {
        self.0.len()
    }

    fn clear(&mut self) {}
}
