//! The form of inputs with several parts. It is a protobuf message, so that the mutator can change
//! one part and keep the others in place.

use std::sync::atomic::AtomicBool;

use bytes::Bytes;
use prost::Message;

/// Whether the input that runs is a seed, which must be accepted even on a busy machine.
pub(crate) static IS_SEED: AtomicBool = AtomicBool::new(true);

#[derive(Clone, PartialEq, Message)]
pub(crate) struct Input {
    /// Selects a decoder or a way to build the bytes; each target says how.
    #[prost(uint32, tag = "1")]
    pub(crate) kind: u32,
    #[prost(bytes = "bytes", repeated, tag = "2")]
    pub(crate) parts: Vec<Bytes>,
    #[prost(message, repeated, tag = "3")]
    pub(crate) damage: Vec<Damage>,
}

/// A change to a file after its checksums were computed.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct Damage {
    #[prost(uint32, tag = "1")]
    at: u32,
    /// Bytes that are written at the offset. Without any, the file ends there.
    #[prost(bytes = "vec", tag = "2")]
    bytes: Vec<u8>,
}

impl Input {
    /// Decodes an input; bytes that are none become its only part.
    pub(crate) fn read(bytes: &[u8]) -> Input {
        Input::decode(bytes).unwrap_or_else(|_| Input::of(0, [bytes]))
    }

    pub(crate) fn of(kind: u32, parts: impl IntoIterator<Item: AsRef<[u8]>>) -> Input {
        let parts = parts.into_iter().map(|part| Bytes::copy_from_slice(part.as_ref()));
        Input { kind, parts: parts.collect(), damage: Vec::new() }
    }

    /// Returns a part, or no bytes if it is missing.
    pub(crate) fn part(&self, number: usize) -> Bytes {
        self.parts.get(number).cloned().unwrap_or_default()
    }

    /// Returns the parts from `number` on.
    pub(crate) fn parts_from(&self, number: usize) -> &[Bytes] {
        self.parts.get(number..).unwrap_or_default()
    }

    /// Encodes the input with damage that changes nothing yet, for the mutator to start from.
    pub(crate) fn damageable(mut self, first_byte: u8) -> Vec<u8> {
        self.damage.push(Damage { at: 1 << 16, bytes: vec![first_byte] });
        self.encode_to_vec()
    }

    /// Applies the damage; offsets wrap around at 65,536.
    pub(crate) fn damaged(&self, mut file: Vec<u8>) -> Vec<u8> {
        for Damage { at, bytes } in &self.damage {
            let at = usize::from(*at as u16).min(file.len());
            match bytes.len() {
                0 => file.truncate(at),
                length => drop(file.splice(at..file.len().min(at + length), bytes.clone())),
            }
        }
        file
    }
}

/// Encodes an input without damage.
pub(crate) fn seed(kind: u32, parts: impl IntoIterator<Item: AsRef<[u8]>>) -> Vec<u8> {
    Input::of(kind, parts).encode_to_vec()
}
