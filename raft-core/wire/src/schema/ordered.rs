//! Gives equal commands equal bytes, whatever their seeds and the order of their maps and sets.
//!
//! Hashes of these bytes are stored with idempotency keys, so no release may change them.

use std::{mem, slice};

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
        Err(Stop::Unknown | Stop::TooDeep) => {
            // A copy is as long as its original. The rest may have maps and sets anywhere.
            bytes.extend(sorted(payload[bytes.len()..].iter().copied()));
            Some(bytes)
        }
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

fn copy_json(reader: &mut Reader<'_>, to: &mut Vec<u8>) -> Result<(), Stop> {
    let before = reader.bytes;
    let length = reader.length()?;
    to.extend_from_slice(&before[..before.len() - reader.bytes.len()]);

    let text = reader.bytes.split_off(..length).ok_or(Stop::Rejected)?;
    to.extend(ordered_json(text).ok_or(Stop::Rejected)?);
    Ok(())
}

/// Sorts the members of each object and the elements of each array, which may be a set. It uses no
/// parser, because a client that lacks the feature `json` must get the same bytes.
fn ordered_json(text: &[u8]) -> Option<Vec<u8>> {
    // For each open bracket, the text of its part up to there, and the parts within it.
    let mut open: Vec<(Vec<u8>, Vec<Vec<u8>>)> = Vec::new();
    let mut part = Vec::new();
    let mut is_in_string = false;

    let mut bytes = text.iter().copied();
    while let Some(byte) = bytes.next() {
        match (byte, is_in_string) {
            (b'\\', true) => part.extend([byte, bytes.next()?]),
            (b'{' | b'[', false) => {
                part.push(byte);
                open.push((mem::take(&mut part), Vec::new()));
            }
            (b',', false) => open.last_mut()?.1.push(mem::take(&mut part)),
            (b'}' | b']', false) => {
                let (start, mut within) = open.pop()?;
                within.push(part);
                part = [start, sorted(within).join(&b','), vec![byte]].concat();
            }
            _ => {
                is_in_string ^= byte == b'"';
                part.push(byte);
            }
        }
    }
    open.is_empty().then_some(part)
}

pub(crate) fn sorted<T: Ord>(all: impl IntoIterator<Item = T>) -> Vec<T> {
    let mut all = Vec::from_iter(all);
    all.sort_unstable();
    all
}
