//! Gives equal commands equal bytes, whatever their seeds and the order of their maps and sets.
//!
//! Hashes of these bytes are stored with idempotency keys, so no release may change them.

use std::slice;

use crate::schema::layout::{DEPTH_MAX, JSON_NAME, Kind, Layout, Part};
use crate::schema::payload::{Reader, Stop};

/// First variants of the `Input` of raft-core-sqlite. The second has a seed before its command.
const SEEDED_INPUT: [&str; 3] = ["Command", "Seeded", "Migration"];
const SEED_BYTES: usize = 32;

/// Returns a payload with the elements of its maps and sets in order, and without a seed. Returns
/// `None` if it does not fit the layout, as when it has a variant of a later build.
pub(super) fn ordered(layout: &Layout, payload: &[u8]) -> Option<Vec<u8>> {
    let unseeded = without_seed(layout, payload);
    let payload = unseeded.as_deref().unwrap_or(payload);

    let mut reader = Reader::new(layout, payload);
    let mut bytes = Vec::with_capacity(payload.len());
    match copy(&mut reader, 0, 0, &mut bytes) {
        Ok(()) => reader.bytes.is_empty().then_some(bytes),
        Err(Stop::Rejected) => None,
        Err(Stop::Unknown | Stop::TooDeep) => Some(sorted(payload.iter().copied())),
    }
}

/// Returns the same command as the first variant, if it is a seeded input.
fn without_seed(layout: &Layout, payload: &[u8]) -> Option<Vec<u8>> {
    let variants = layout.nodes[0].parts.get(..SEEDED_INPUT.len())?;
    let is_input = variants.iter().zip(SEEDED_INPUT).all(|(part, name)| part.is_named(name));
    let command = payload.strip_prefix(&[1]).filter(|_| is_input)?.get(SEED_BYTES..)?;
    Some([&[0], command].concat())
}

/// Copies one value.
fn copy(reader: &mut Reader<'_>, id: usize, depth: usize, to: &mut Vec<u8>) -> Result<(), Stop> {
    let node = &reader.layout.nodes[id];
    reader.steps = reader.steps.checked_sub(1).ok_or(Stop::Unknown)?;

    let before = reader.bytes;
    let (parts, times): (&[Part], usize) = match node.kind {
        _ if depth > 4 * DEPTH_MAX => return Err(Stop::TooDeep),
        _ if node.name == JSON_NAME => return copy_json(reader, to),
        Kind::Any | Kind::Unchecked => return Err(Stop::Unknown),
        Kind::Primitive(name) => reader.primitive(name).map(|()| Default::default())?,
        Kind::List if reader.layout.is_bytes(node) => {
            reader.primitive("string").map(|()| Default::default())?
        }
        Kind::Enum => (slice::from_ref(node.parts.get(reader.length()?).ok_or(Stop::Rejected)?), 1),
        Kind::Struct => (&node.parts, 1),
        Kind::Array(length) => (&node.parts, length),
        Kind::Option | Kind::List | Kind::Set | Kind::Map => (&node.parts, reader.length()?),
    };
    to.extend_from_slice(&before[..before.len() - reader.bytes.len()]);

    let mut elements = Vec::new();
    for part in (0..times).flat_map(|_| parts) {
        if matches!(node.kind, Kind::Map | Kind::Set) {
            let mut element = Vec::new();
            copy(reader, part.node, depth + 1, &mut element)?;
            elements.push(element);
        } else {
            copy(reader, part.node, depth + 1, to)?;
        }
    }
    to.extend(sorted(elements).concat());
    Ok(())
}

/// Copies the members and elements of JSON text in order. It does not tell sets from lists.
fn copy_json(reader: &mut Reader<'_>, to: &mut Vec<u8>) -> Result<(), Stop> {
    let length = reader.length()?;
    let text = reader.bytes.split_off(..length).ok_or(Stop::Rejected)?;

    to.extend((length as u64).to_be_bytes());
    to.extend(sorted(text.split(|byte| b",{}[]".contains(byte))).join(&b','));
    Ok(())
}

pub(crate) fn sorted<T: Ord>(all: impl IntoIterator<Item = T>) -> Vec<T> {
    let mut all = Vec::from_iter(all);
    all.sort_unstable();
    all
}
