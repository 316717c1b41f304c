//! Finds the unknown names that serde drops without telling its deserializer.
//!
//! A type with `tag`, `untagged` or `flatten` first copies its input, and then picks from the copy.
//! So the request is decoded again for each name, with a value there that no type accepts
//! (`probe.rs`). If nothing objects, nothing has looked at that value. This needs only
//! `Deserialize`, and holds for aliases and for fields that are never serialized.
//!
//! The elements of a list or map share their answers, unless their tags differ. The work thus grows
//! with the type, and hardly with the request.

mod probe;

#[cfg(test)]
mod tests;

use std::collections::{HashMap, HashSet};
use std::hash::{BuildHasher as _, Hash};

use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

use crate::gateway::hidden_names::probe::{Reader, hides_names, reader_of};

/// Bytes that all probes of a request may decode. Only a flattened map with very many keys needs
/// more, and that takes every name.
const PROBED_BYTES: usize = 16 << 20;

/// Number of probes that even the largest request gets.
const PROBES_MIN: usize = 64;

/// The first elements of an array are told apart, because it may be a tuple.
const TUPLE_LENGTH: usize = 4;

/// Identifies a place in the type, which many values of a request can share.
type Place = u64;

struct Search<'a> {
    request: &'a Value,
    probe: fn(&Value, &Value) -> Reader,
    probes_left: usize,
    readers: HashMap<Place, Reader>,
    /// Names whose values have chosen a variant.
    tags: HashSet<&'a str>,
    allowed: &'a [&'a str],
}

/// Returns the path of a name that `T` does not read, in a request of that many `bytes` which `T`
/// has accepted. Names that are `allowed` are passed over.
pub(super) fn unknown_name<T: DeserializeOwned>(
    request: &Value,
    bytes: usize,
    allowed: &[&str],
) -> Option<String> {
    if !hides_names::<T>(request) {
        return None;
    }
    let mut search = Search {
        request,
        probe: reader_of::<T>,
        probes_left: (PROBED_BYTES / bytes.max(1)).max(PROBES_MIN),
        readers: HashMap::new(),
        tags: HashSet::new(),
        allowed,
    };
    search.within(request, 0)
}

impl<'a> Search<'a> {
    fn within(&mut self, value: &'a Value, place: Place) -> Option<String> {
        if !value.is_array() && !value.is_object() {
            return None;
        }
        match (self.reader(value, place), value) {
            (Reader::AnyJson, _) => None,
            (_, Value::Array(elements)) => {
                elements.iter().enumerate().find_map(|(nth, element)| {
                    let path = self.within(element, self.below(place, nth.min(TUPLE_LENGTH)))?;
                    Some(format!("{nth}.{path}"))
                })
            }
            (Reader::Map, Value::Object(entries)) => entries.iter().find_map(|(key, value)| {
                let path = self.within(value, self.below(place, ()))?;
                Some(format!("{key}.{path}"))
            }),
            (_, other) => self.among(other.as_object()?, place),
        }
    }

    fn among(&mut self, fields: &'a Map<String, Value>, place: Place) -> Option<String> {
        let tags = fields.iter().filter(|(name, _)| self.tags.contains(name.as_str()));
        let variant = self.below(place, Vec::from_iter(tags));

        // All fields come before their content, so that the limit spares the outer ones.
        for (name, value) in fields {
            match self.reader(value, self.below(variant, name)) {
                Reader::Nobody if !self.allowed.contains(&name.as_str()) => {
                    return Some(name.clone());
                }
                Reader::Tag => _ = self.tags.insert(name),
                _ => {}
            }
        }
        fields.iter().find_map(|(name, value)| {
            let path = self.within(value, self.below(variant, name))?;
            Some(format!("{name}.{path}"))
        })
    }

    fn reader(&mut self, value: &Value, place: Place) -> Reader {
        *self.readers.entry(place).or_insert_with(|| {
            let Some(left) = self.probes_left.checked_sub(1) else { return Reader::AnyJson };
            self.probes_left = left;
            (self.probe)(self.request, value)
        })
    }

    fn below(&self, place: Place, step: impl Hash) -> Place {
        self.readers.hasher().hash_one((place, step))
    }
}
