//! Signed statements. One without a signature gets a valid one.

use prost::Message;
use telegraph_proto::identity::{
    AddressBody, DeleteBody, PasswordBody, RegisterBody, SignedStatement, StatementKind,
};
use telegraph_proto::statement::verify;

use crate::people::{ALICE, CLUSTER, complete};

/// A statement verifies only with the signature that its account has made for exactly its fields.
pub(crate) fn run(bytes: &[u8]) -> bool {
    let Ok(mut statement) = SignedStatement::decode(bytes) else { return false };
    let is_signed = !statement.signature.is_empty();
    complete(&mut statement);
    let is_valid = match statement.kind() {
        StatementKind::Address => is_valid::<AddressBody>(&statement),
        StatementKind::Password => is_valid::<PasswordBody>(&statement),
        StatementKind::Delete => is_valid::<DeleteBody>(&statement),
        _ => is_valid::<RegisterBody>(&statement),
    };
    if is_valid && is_signed {
        assert!(signed().contains(&statement), "a forged statement verifies");
    }
    is_valid
}

fn is_valid<B: Message + Default>(statement: &SignedStatement) -> bool {
    verify::<B>(statement, &CLUSTER, statement.kind(), &ALICE.public_key).is_ok()
}

fn unsigned() -> [SignedStatement; 4] {
    let password =
        PasswordBody { credential_version: 1, sealed_keys_hash: vec![1; 32], issued_unix_ms: 3 };
    let delete = DeleteBody { username: ALICE.name.into(), issued_unix_ms: 4 };
    [
        ALICE.registration(),
        ALICE.address(2),
        ALICE.states(StatementKind::Password, 3, &password),
        ALICE.states(StatementKind::Delete, 4, &delete),
    ]
}

fn signed() -> [SignedStatement; 4] {
    let mut statements = unsigned();
    statements.iter_mut().for_each(complete);
    statements
}

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    unsigned().iter().chain(&signed()).map(Message::encode_to_vec).collect()
}
