//! Mutations that keep the structure of protobuf and JSON, without a schema. Changes of single
//! bytes rarely survive nested lengths, and rarely turn a small varint into the largest one.

use prost::encoding::{decode_varint, encode_varint};
use raft_core::testing::Random;
use serde_json::Value;

/// Number of bytes by which libFuzzer's own mutations may lengthen a value.
const GROWTH_BYTES: usize = 64;
const MAX_DEPTH: u32 = 12;
/// A message with a higher field is only mutated as plain bytes.
const MAX_FIELD_NUMBER: u64 = 40;

#[derive(Clone)]
enum Field {
    Varint(u64, u64),
    Fixed(u64, Vec<u8>),
    Bytes(u64, Vec<u8>),
}

pub(crate) fn mutate(bytes: &[u8], seed: u32) -> Vec<u8> {
    nested(bytes, &mut Random::new(seed.into()), 0)
}

fn nested(bytes: &[u8], random: &mut Random, depth: u32) -> Vec<u8> {
    if depth < MAX_DEPTH && random.below(12) > 0 {
        if bytes.starts_with(b"{")
            && random.below(3) > 0
            && let Ok(mut value) = serde_json::from_slice(bytes)
        {
            change_json(&mut value, random);
            return value.to_string().into_bytes();
        }
        if let Some(mut fields) = parse(bytes) {
            change_fields(&mut fields, random, depth);
            return encode(&fields);
        }
    }
    plain(bytes)
}

fn plain(bytes: &[u8]) -> Vec<u8> {
    let (mut buffer, room) = (bytes.to_vec(), bytes.len() + GROWTH_BYTES);
    buffer.resize(room, 0);
    let size = libfuzzer_sys::fuzzer_mutate(&mut buffer, bytes.len(), room);
    buffer.truncate(size);
    buffer
}

fn number(old: u64, random: &mut Random) -> u64 {
    match random.below(6) {
        0 | 1 => random.below(12),
        2 => old.wrapping_add(random.below(5)).wrapping_sub(2),
        3 => u64::MAX - random.below(4),
        4 => (1_u64 << random.below(64)).wrapping_sub(random.below(2)),
        _ => old ^ (1 << random.below(64)),
    }
}

fn change_fields(fields: &mut Vec<Field>, random: &mut Random, depth: u32) {
    let count = fields.len() as u64;
    let (at, other) = (random.below(count) as usize, random.below(count) as usize);
    let key = (1 + random.below(MAX_FIELD_NUMBER)) << 3;
    match (random.below(24), &mut fields[at]) {
        (0, _) => drop(fields.remove(at)),
        (1 | 2, field) => {
            let copy = field.clone();
            fields.insert(other, copy);
        }
        (3, _) => fields.swap(at, other),
        (4, _) => fields.push(Field::Varint(key, number(0, random))),
        (5, _) => fields.push(Field::Bytes(key | 2, plain(&[]))),
        (_, Field::Varint(_, value)) => *value = number(*value, random),
        (_, Field::Fixed(_, bytes)) => {
            let new = number(0, random).to_le_bytes();
            *bytes = new[..bytes.len()].to_vec();
        }
        (_, Field::Bytes(_, bytes)) => *bytes = nested(bytes, random, depth + 1),
    }
}

/// Splits a message into at least one field, each with its key.
fn parse(mut bytes: &[u8]) -> Option<Vec<Field>> {
    let mut fields = Vec::new();
    while !bytes.is_empty() {
        let key = decode_varint(&mut bytes).ok()?;
        if !(1..=MAX_FIELD_NUMBER).contains(&(key >> 3)) {
            return None;
        }
        fields.push(match key & 7 {
            0 => Field::Varint(key, decode_varint(&mut bytes).ok()?),
            1 => Field::Fixed(key, bytes.split_off(..8)?.to_vec()),
            5 => Field::Fixed(key, bytes.split_off(..4)?.to_vec()),
            2 => {
                let length = usize::try_from(decode_varint(&mut bytes).ok()?).ok()?;
                Field::Bytes(key, bytes.split_off(..length)?.to_vec())
            }
            _ => return None,
        });
    }
    (!fields.is_empty()).then_some(fields)
}

fn encode(fields: &[Field]) -> Vec<u8> {
    let mut encoded = Vec::new();
    for field in fields {
        let (Field::Varint(key, _) | Field::Fixed(key, _) | Field::Bytes(key, _)) = field;
        encode_varint(*key, &mut encoded);
        match field {
            Field::Varint(_, value) => encode_varint(*value, &mut encoded),
            Field::Fixed(_, bytes) => encoded.extend(bytes),
            Field::Bytes(_, bytes) => {
                encode_varint(bytes.len() as u64, &mut encoded);
                encoded.extend(bytes);
            }
        }
    }
    encoded
}

fn change_json(value: &mut Value, random: &mut Random) {
    let choice = random.below(16);
    match value {
        Value::Object(members) if !members.is_empty() => {
            let at = random.below(members.len() as u64) as usize;
            let name = members.keys().nth(at).cloned().unwrap_or_default();
            match choice {
                0 => drop(members.remove(&name)),
                _ => change_json(&mut members[&name], random),
            }
        }
        Value::Array(items) if !items.is_empty() => {
            let at = random.below(items.len() as u64) as usize;
            match choice {
                0 | 1 => drop(items.remove(at)),
                2 | 3 => items.push(items[at].clone()),
                _ => change_json(&mut items[at], random),
            }
        }
        _ if choice == 0 => *value = Value::Null,
        Value::String(text) => *text = String::from_utf8_lossy(&plain(text.as_bytes())).into(),
        Value::Bool(flag) => *flag = !*flag,
        Value::Null if choice < 8 => *value = "".into(),
        _ => *value = number(value.as_u64().unwrap_or(0), random).into(),
    }
}
