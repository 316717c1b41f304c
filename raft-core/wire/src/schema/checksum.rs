//! Checksums of encoded values that do not depend on the order within maps and sets.
//!
//! They are never stored. Different programs can compare them only if they have the same
//! [`Checksum::form`].

use serde::Deserialize;

use crate::schema::layout::{DEPTH_MAX, JSON_NAME, Kind, Layout, Node};
use crate::schema::payload::Reader;
use crate::schema::trace::layout_of;

/// Raise it with any change to a checksum, or to what the engine makes of it. Members of two
/// releases would otherwise report that their replies differ.
const METHOD: u64 = 1;

/// Computes the checksums of the values of one type.
#[derive(Clone, Debug)]
pub struct Checksum {
    layout: Layout,
    /// Whether equal values have equal bytes, unless they contain JSON text.
    is_ordered: bool,
    counts_json: bool,
}

impl Checksum {
    /// Traces a type.
    #[must_use]
    pub fn for_type<'de, T: Deserialize<'de>>() -> Checksum {
        let layout = layout_of::<T>();
        let is_ordered = |node: &Node| {
            !is_unordered(node) && node.kind != Kind::Unchecked && node.name != JSON_NAME
        };
        Checksum { is_ordered: layout.nodes.iter().all(is_ordered), layout, counts_json: true }
    }

    /// Traces a pair of key and value.
    #[must_use]
    pub fn for_rows<'de, K: Deserialize<'de>, V: Deserialize<'de>>() -> Checksum {
        /// Unlike the elements of a tuple, named fields are traced without sample values.
        #[derive(Deserialize)]
        struct Row<K, V> {
            _key: K,
            _value: V,
        }
        Checksum::for_type::<Row<K, V>>()
    }

    /// Knows nothing about the type, and so ignores the order of all bytes.
    #[must_use]
    pub fn unchecked() -> Checksum {
        Checksum { layout: Layout::unchecked(), is_ordered: false, counts_json: true }
    }

    /// Leaves JSON text out. Two builds may have stored equal values as different texts, as when
    /// one has a further optional field.
    #[must_use]
    pub fn without_json(self) -> Checksum {
        Checksum { counts_json: false, ..self }
    }

    /// Returns a number that is equal in two programs if they give equal values the same checksum.
    /// Names do not count. Returns `None` if a part of the type is unknown.
    #[must_use]
    pub fn form(&self) -> Option<u64> {
        let mut form = mix(METHOD, self.counts_json.into());
        for node in &self.layout.nodes {
            if matches!(node.kind, Kind::Any | Kind::Unchecked) {
                return None;
            }
            let flags = u64::from(node.is_custom) << 1 | u64::from(node.name == JSON_NAME);
            form = mix(mix(form, in_order(node.kind.word().as_bytes())), flags);
            form = node.parts.iter().fold(form, |form, part| mix(form, part.node as u64));
        }
        Some(form)
    }

    /// Returns the checksum of an encoded value.
    #[must_use]
    pub fn of(&self, bytes: &[u8]) -> u64 {
        if self.is_ordered && !bytes.contains(&b'{') && !bytes.contains(&b'[') {
            return in_order(bytes);
        }
        let mut reader = Reader::new(&self.layout, bytes);
        match sum(&mut reader, 0, 0, self.counts_json) {
            Some(sum) if reader.bytes.is_empty() => sum,
            _ => in_any_order(bytes.chunks(1)),
        }
    }
}

/// A list that a hand-written visitor reads may be the hash set of another crate.
fn is_unordered(node: &Node) -> bool {
    matches!(node.kind, Kind::Map | Kind::Set) || (node.kind == Kind::List && node.is_custom)
}

/// Reads one value. Returns `None` if the layout does not describe it.
fn sum(reader: &mut Reader<'_>, id: usize, depth: usize, counts_json: bool) -> Option<u64> {
    let node = &reader.layout.nodes[id];
    reader.steps = reader.steps.checked_sub(1)?;
    let times = match node.kind {
        _ if depth > 4 * DEPTH_MAX => return None,
        Kind::Any | Kind::Unchecked => return None,
        _ if !counts_json && node.name == JSON_NAME => return text(reader, false).and(Some(0)),
        Kind::Primitive("string") => return text(reader, counts_json),
        Kind::List if !node.is_custom && reader.layout.is_bytes(node) => {
            return text(reader, counts_json);
        }
        Kind::Primitive(name) => {
            let before = reader.bytes;
            reader.primitive(name).ok()?;
            return Some(in_order(&before[..before.len() - reader.bytes.len()]));
        }
        Kind::Enum => {
            let index = reader.length().ok()?;
            return Some(mix(
                index as u64,
                sum(reader, node.parts.get(index)?.node, depth + 1, counts_json)?,
            ));
        }
        Kind::Struct => 1,
        Kind::Array(length) => length,
        Kind::Option | Kind::List | Kind::Set | Kind::Map => reader.length().ok()?,
    };
    let combine = if is_unordered(node) { u64::wrapping_add } else { mix };
    let mut all = 0;
    for part in (0..times).flat_map(|_| &node.parts) {
        all = combine(all, sum(reader, part.node, depth + 1, counts_json)?);
    }
    Some(mix(times as u64, all))
}

/// Reads a string. JSON text may list a hash map, so its members count in any order.
fn text(reader: &mut Reader<'_>, counts_json: bool) -> Option<u64> {
    let length = reader.length().ok()?;
    Some(match reader.bytes.split_off(..length)? {
        [b'{' | b'[', .., b'}' | b']'] if !counts_json => 0,
        json @ [b'{' | b'[', .., b'}' | b']'] => {
            in_any_order(json.split(|byte| b",{}[]".contains(byte)).map(<[u8]>::trim_ascii))
        }
        other => in_order(other),
    })
}

fn in_any_order<'a>(pieces: impl Iterator<Item = &'a [u8]>) -> u64 {
    pieces.map(in_order).fold(0, u64::wrapping_add)
}

fn in_order(bytes: &[u8]) -> u64 {
    let (words, rest) = bytes.as_chunks();
    let sum = words.iter().map(|word| u64::from_le_bytes(*word)).fold(bytes.len() as u64, mix);
    mix(sum, rest.iter().fold(0, |word, byte| word << 8 | u64::from(*byte)))
}

/// Folds a product with 2⁶⁴ divided by the golden ratio, which spreads a change over all bits.
fn mix(sum: u64, next: u64) -> u64 {
    const SPREAD: u64 = 0x9e37_79b9_7f4a_7c15;
    let both = sum.wrapping_add(1).wrapping_mul(SPREAD) ^ next;
    let product = u128::from(both) * u128::from(SPREAD);
    (product ^ (product >> 64)) as u64
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::codec;

    #[derive(serde::Serialize, Deserialize)]
    enum Reply {
        Count(u64),
        Rows(BTreeMap<String, Option<Vec<u8>>>),
    }

    /// If this fails, raise `METHOD`, and then correct the numbers.
    #[test]
    fn sums_are_pinned_to_their_form_because_releases_compare_them() {
        let checksum = Checksum::for_type::<Reply>().without_json();
        let rows = [("a".into(), Some(vec![1, 2])), ("{\"b\":1}".into(), None)];
        let sums = [Reply::Count(300), Reply::Rows(rows.into())]
            .map(|reply| checksum.of(&codec::encode(&reply).unwrap()));
        let plain = Checksum::for_type::<u64>().without_json().of(&[5]);
        assert_eq!(checksum.form(), Some(0xd8f2_6df6_ae00_4a87));
        assert_eq!(sums, [0x0958_de8f_4b9a_79e0, 0xfa2f_0873_0664_b95d]);
        assert_eq!(plain, 0xf0c4_2836_9b25_9464);
    }

    #[test]
    fn another_layout_has_another_form_and_an_unknown_one_has_none() {
        assert_ne!(Checksum::for_type::<u32>().form(), Checksum::for_type::<i32>().form());
        assert_eq!(Checksum::unchecked().form(), None);
    }
}
