//! Finds out from a layout alone whether another build can decode a payload.

use crate::limits::{NESTING_LEVELS, NESTING_STACK_BYTES};
use crate::schema::layout::{Kind, Layout, NODES_MAX};

pub(super) enum Stop {
    Rejected,
    TooDeep,
    Unknown,
}

/// Returns `true` if a type of this layout certainly has no value for these bytes.
pub(super) fn rejects(layout: &Layout, bytes: &[u8]) -> bool {
    matches!(read(layout, bytes, NESTING_LEVELS), Err(Stop::Rejected))
}

/// Returns `true` if the value certainly has more levels, or so many that it endangers the stack.
pub(super) fn is_too_deep(layout: &Layout, bytes: &[u8], levels: u32) -> bool {
    matches!(read(layout, bytes, levels), Err(Stop::TooDeep))
}

fn read(layout: &Layout, bytes: &[u8], levels: u32) -> Result<(), Stop> {
    Reader::new(layout, bytes).skip(0, 0, &levels)
}

pub(super) struct Reader<'a> {
    pub(super) layout: &'a Layout,
    pub(super) bytes: &'a [u8],
    /// Remaining steps. Values without bytes could otherwise be claimed without end.
    pub(super) steps: usize,
}

impl<'a> Reader<'a> {
    pub(super) fn new(layout: &'a Layout, bytes: &'a [u8]) -> Reader<'a> {
        Reader { layout, bytes, steps: bytes.len().saturating_mul(8).saturating_add(NODES_MAX) }
    }

    /// The address of `levels` marks where the stack stood at the beginning.
    fn skip(&mut self, id: usize, depth: u32, levels: &u32) -> Result<(), Stop> {
        let stack = (&raw const depth).addr().abs_diff(std::ptr::from_ref(levels).addr());
        let node = &self.layout.nodes[id];
        self.steps = self.steps.checked_sub(1).ok_or(Stop::Unknown)?;
        let times = match node.kind {
            _ if depth > *levels || stack > NESTING_STACK_BYTES => return Err(Stop::TooDeep),
            _ if node.is_custom => return Err(Stop::Unknown),
            Kind::Unchecked => return Err(Stop::Unknown),
            Kind::Any => return Err(Stop::Rejected),
            Kind::Primitive(name) => return self.primitive(name),
            Kind::List if self.layout.is_bytes(node) => return self.primitive("string"),
            Kind::Enum => {
                let variant = node.parts.get(self.length()?).ok_or(Stop::Rejected)?;
                return self.skip(variant.node, depth + 1, levels);
            }
            Kind::Struct => 1,
            Kind::Array(length) => length,
            Kind::Option | Kind::List | Kind::Set | Kind::Map => self.length()?,
        };
        (0..times)
            .flat_map(|_| &node.parts)
            .try_for_each(|part| self.skip(part.node, depth + 1, levels))
    }

    pub(super) fn primitive(&mut self, name: &str) -> Result<(), Stop> {
        let length = match name {
            "bool" | "u8" | "i8" => 1,
            "f32" => 4,
            "f64" => 8,
            "char" | "string" => self.length()?,
            _ => {
                let bits = u128::BITS - self.varint()?.leading_zeros();
                let fits = name[1..].parse().is_ok_and(|limit: u32| bits <= limit);
                return if fits { Ok(()) } else { Err(Stop::Rejected) };
            }
        };
        self.bytes.split_off(..length).map(drop).ok_or(Stop::Rejected)
    }

    pub(super) fn length(&mut self) -> Result<usize, Stop> {
        usize::try_from(self.varint()?).map_err(|_| Stop::Rejected)
    }

    fn varint(&mut self) -> Result<u128, Stop> {
        let mut value = 0;
        for shift in (0..u128::BITS).step_by(7) {
            let byte = self.bytes.split_off_first().ok_or(Stop::Rejected)?;
            value |= u128::from(byte & 0x7f) << shift;
            if byte & 0x80 == 0 {
                return Ok(value);
            }
        }
        Err(Stop::Rejected)
    }
}
