//! Idempotency keys that are bound to one request.

use sha2::{Digest as _, Sha256};

use crate::answer::Answer;
use crate::command::Command;
use crate::key::IdempotencyKey;
use crate::position::Position;
use crate::schema::Schema;
use crate::schema::ordered::sorted;

/// First two bytes of the hash of a command. They are followed by its [`Method`], the last byte of
/// its version, and four bytes of a SHA-256. Clusters store these hashes, so that must not change.
const COMMAND_MARK: u64 = 0xc0de;

/// The bytes from which the hash of a command is taken.
#[derive(Clone, Copy)]
enum Method {
    /// The payload of a service without types.
    Exact = 0,
    /// The payload with its maps and sets in order.
    Ordered = 1,
    /// The sorted bytes of a payload that may have maps and sets anywhere.
    Sorted = 2,
}

/// An idempotency key, and the hash of the request for which it stands.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct KeyedRequest {
    /// The key.
    pub key: IdempotencyKey,
    /// The first 8 bytes of the request's SHA-256, as a big-endian number.
    pub hash: u64,
}

impl KeyedRequest {
    /// Binds a key to what your caller has asked for, such as the body of its HTTP request. Each
    /// retry must give the same bytes, also after an upgrade of your service. An encoded command
    /// does not if it has a `HashMap`, a fresh id or a new field.
    pub fn new(key: impl Into<IdempotencyKey>, request: impl AsRef<[u8]>) -> KeyedRequest {
        let mut hash = [0; 8];
        hash.copy_from_slice(&Sha256::digest(request.as_ref())[..8]);
        KeyedRequest { key: key.into(), hash: u64::from_be_bytes(hash) }
    }

    fn marked(key: IdempotencyKey, method: Method, version: u32, bytes: &[u8]) -> KeyedRequest {
        let form = COMMAND_MARK << 16 | (method as u64) << 8 | u64::from(version.max(1) as u8);
        KeyedRequest { key, hash: form << 32 | KeyedRequest::new(key, bytes).hash >> 32 }
    }
}

/// Binds a key to a command of a service, which is typed if it has a schema.
#[must_use]
pub fn of_command(key: IdempotencyKey, command: &Command, schema: Option<&Schema>) -> KeyedRequest {
    match schema {
        Some(_) => of_typed_command(key, command, schema),
        None => KeyedRequest::marked(key, Method::Exact, command.version, &command.payload),
    }
}

/// Binds a key to a command that was encoded with `codec`.
#[must_use]
pub fn of_typed_command(
    key: IdempotencyKey,
    Command { payload, version }: &Command,
    schema: Option<&Schema>,
) -> KeyedRequest {
    let (method, bytes) = match schema.and_then(|it| it.ordered(1.max(*version), payload)) {
        Some(ordered) => (Method::Ordered, ordered),
        None => (Method::Sorted, sorted(payload.iter().copied())),
    };
    KeyedRequest::marked(key, method, *version, &bytes)
}

/// Returns whether two hashes stand for the same request. It is `None` for commands of
/// different versions or methods, which can be equal although their hashes are not.
#[must_use]
pub fn compare_hashes(first: u64, again: u64) -> Option<bool> {
    let are_commands = first >> 48 == COMMAND_MARK && again >> 48 == COMMAND_MARK;
    let have_same_form = first >> 32 == again >> 32;
    (!are_commands || have_same_form).then_some(first == again)
}

/// The typed reply to a [`KeyedRequest`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct KeyedAnswer<T> {
    /// Position at which the command was applied.
    pub position: Position,
    /// The reply.
    pub value: T,
    /// Whether an earlier attempt had applied the command. That can be an attempt of the same
    /// call, whose reply was lost.
    pub replayed: bool,
}

impl<T> KeyedAnswer<T> {
    /// Adds to an answer whether it was replayed.
    pub fn new(Answer { position, value }: Answer<T>, replayed: bool) -> KeyedAnswer<T> {
        KeyedAnswer { position, value, replayed }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};

    use serde::de::DeserializeOwned;
    use serde::{Deserialize, Serialize};

    use super::*;
    use crate::codec;
    use crate::schema::Types;

    fn key() -> IdempotencyKey {
        "any".into()
    }

    /// Returns the hash of a value, for a service whose commands are `C`.
    fn hash<C: DeserializeOwned + 'static>(value: impl Serialize) -> u64 {
        let schema = Types::new::<C, (), _>(1, |_, bytes| codec::decode(bytes)).describe(None);
        let command = Command::new(codec::encode(&value).unwrap());
        of_command(key(), &command, Some(&schema)).hash
    }

    /// Each ends with the first bytes of the SHA-256 of `02 01 02`, or of these bytes in order.
    #[test]
    fn hashes_of_commands_are_pinned_because_clusters_store_them() {
        let command = Command::new(vec![2, 1, 2]).with_version(7);
        assert_eq!(of_command(key(), &command, None).hash, 0xc0de_0007_36df_8eaa);
        assert_eq!(hash::<BTreeSet<u8>>(vec![2_u8, 1]), 0xc0de_0101_36df_8eaa);
        let undescribed = of_typed_command(key(), &command, None);
        assert_eq!(undescribed.hash, 0xc0de_0207_615e_3707);
    }

    #[test]
    fn order_counts_everywhere_but_within_maps_and_sets() {
        type Nested = (Vec<u32>, BTreeMap<String, BTreeSet<u32>>);
        let of = |list: [u32; 2], map: [(&str, [u32; 2]); 2]| {
            hash::<Nested>((list.to_vec(), map.map(|(name, set)| (name, set.to_vec())).to_vec()))
        };
        let first = of([1, 2], [("a", [3, 400]), ("b", [5, 6])]);

        assert_eq!(of([1, 2], [("b", [6, 5]), ("a", [400, 3])]), first);
        assert_ne!(of([2, 1], [("a", [3, 400]), ("b", [5, 6])]), first);
        assert_ne!(of([1, 2], [("b", [3, 400]), ("a", [5, 6])]), first);
        assert_ne!(hash::<String>("ab"), hash::<String>("ba"));
    }

    #[cfg(feature = "json")]
    #[test]
    fn the_order_within_json_does_not_count() {
        let of = hash::<codec::Json<BTreeMap<String, u8>>>;
        assert_eq!(of(r#"{"a":1,"b":2}"#), of(r#"{"b":2,"a":1}"#));
        assert_ne!(of(r#"{"a":1,"b":2}"#), of(r#"{"a":2,"b":1}"#));
        assert_eq!(of(r#"{"a":[1,{"x":2}],"b":3}"#), of(r#"{"b":3,"a":[{"x":2},1]}"#));
        assert_ne!(of(r#"{"a":{"id":1},"b":{"id":2}}"#), of(r#"{"a":{"id":2},"b":{"id":1}}"#));
        assert_ne!(of(r#"["\",a,b,"]"#), of(r#"["\",b,a,"]"#));
    }

    #[test]
    fn order_counts_before_a_part_that_is_not_described() {
        let of = hash::<(u8, u8, serde_json::Value)>;
        assert_ne!(of((1_u8, 2_u8, [3_u8, 4])), of((2, 1, [3, 4])));
        assert_eq!(of((1, 2, [3, 4])), of((1, 2, [4, 3])));
    }

    #[test]
    fn a_harmless_edit_keeps_the_hash_and_an_unknown_variant_is_not_compared() {
        #[derive(Serialize, Deserialize)]
        struct Amount(u64);
        #[derive(Serialize, Deserialize)]
        enum Old {
            Add(u32),
        }
        #[derive(Serialize, Deserialize)]
        enum New {
            Add(Amount),
            Sub(u64),
        }
        assert_eq!(hash::<Old>(Old::Add(300)), hash::<New>(New::Add(Amount(300))));

        let by_old_schema = hash::<Old>(New::Sub(0));
        assert_eq!(compare_hashes(by_old_schema, hash::<New>(New::Sub(0))), None);
    }
}
