//! Receivers of an encoding: memory, and a writer.

use std::io::Write;

use postcard::ser_flavors::Flavor;
use postcard::{Error, Result};

use crate::codec::encoder::Sink;

/// Odd number whose multiples spread over all bits: 2⁶⁴ divided by the golden ratio.
const SPREAD: u64 = 0x9e37_79b9_7f4a_7c15;

/// Summary of an encoded value.
#[derive(Clone, Copy, Debug, Default)]
#[non_exhaustive]
pub struct Outline {
    /// Length of the encoding.
    pub bytes: u64,
    /// Checksum of the integers, lengths and variants in each field, in any order: equal hash maps
    /// have the same. Comparable only within one process.
    pub sum: u64,
}

pub(super) struct InMemory(pub(super) Vec<u8>);

impl Flavor for InMemory {
    type Output = Vec<u8>;

    #[inline]
    fn try_push(&mut self, byte: u8) -> Result<()> {
        self.0.push(byte);
        Ok(())
    }

    #[inline]
    fn try_extend(&mut self, bytes: &[u8]) -> Result<()> {
        self.0.extend_from_slice(bytes);
        Ok(())
    }

    fn finalize(self) -> Result<Vec<u8>> {
        Ok(self.0)
    }
}

impl Sink for InMemory {
    fn bytes(&self) -> u64 {
        self.0.len() as u64
    }
}

pub(super) struct Outlined<W> {
    pub(super) to: W,
    pub(super) outline: Outline,
}

impl<W: Write> Flavor for Outlined<W> {
    type Output = Outline;

    #[inline]
    fn try_push(&mut self, byte: u8) -> Result<()> {
        self.try_extend(&[byte])
    }

    #[inline]
    fn try_extend(&mut self, bytes: &[u8]) -> Result<()> {
        self.outline.bytes += bytes.len() as u64;
        self.to.write_all(bytes).map_err(|_| Error::SerializeBufferFull)
    }

    fn finalize(mut self) -> Result<Outline> {
        self.to.flush().map_err(|_| Error::SerializeBufferFull)?;
        Ok(self.outline)
    }
}

impl<W: Write> Sink for Outlined<W> {
    fn bytes(&self) -> u64 {
        self.outline.bytes
    }

    #[inline]
    fn note(&mut self, field: u64, number: u64) {
        self.outline.sum = self.outline.sum.wrapping_add(mix(field, number));
    }

    #[inline]
    fn field(name: &str) -> u64 {
        name.bytes().fold(0, |sum, byte| mix(sum, byte.into()))
    }
}

#[inline]
fn mix(one: u64, other: u64) -> u64 {
    let both = one ^ other ^ SPREAD;
    let product = u128::from(both) * u128::from(both.wrapping_mul(SPREAD));
    (product ^ (product >> 64)) as u64
}
