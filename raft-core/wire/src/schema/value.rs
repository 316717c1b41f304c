//! Checks a value against the layout in which it will be read. The commands of a client have only
//! `Serialize`, so their type cannot be traced.

use std::fmt;

use serde::ser::{self, Serialize, Serializer};

use crate::schema::compare::{Effect, primitives};
use crate::schema::layout::{Kind, Layout, NODES_MAX, Node, Part};

type Name = &'static str;

/// Returns the first difference that could make the value be read wrong, beginning with its path.
/// The check ends at the first part that the layout does not describe.
pub(crate) fn difference<T: Serialize + ?Sized>(layout: &Layout, value: &T) -> Option<String> {
    let root = Part::unnamed(0);
    let mut check = Check { layout, expected: Vec::with_capacity(16), floor: 0 };
    check.whole(&root, value).err()?.0
}

/// End of a check, with the difference if there is one.
#[derive(Debug, thiserror::Error)]
#[error(
    "raft-core only checks the value; this is an internal signal of its schema check and needs no \
     action"
)]
struct Stop(Option<String>);

impl Stop {
    fn differs(written: &str, read: &Node) -> Stop {
        Stop(Some(format!(": {written} is read as {}", read.kind.word())))
    }

    fn below(self, separator: &str, name: &str) -> Stop {
        let separator = if name.is_empty() { "" } else { separator };
        Stop(self.0.map(|rest| format!("{separator}{name}{rest}")))
    }
}

impl ser::Error for Stop {
    fn custom<T: fmt::Display>(_: T) -> Stop {
        Stop(None)
    }
}

struct Check<'a> {
    layout: &'a Layout,
    /// Parts that the reader still expects, the next one last.
    expected: Vec<&'a Part>,
    /// Number of them that lie outside the current variant or element.
    floor: usize,
}

impl<'a> Check<'a> {
    /// Takes the next part that is no struct or array.
    fn take(&mut self) -> Result<Option<&'a Part>, Stop> {
        for _ in 0..NODES_MAX {
            let is_inside = self.expected.len() > self.floor;
            let Some(part) = self.expected.pop_if(|_| is_inside) else { return Ok(None) };
            let node = &self.layout.nodes[part.node];
            match node.kind {
                _ if node.is_custom || self.expected.len() > NODES_MAX => break,
                Kind::Any | Kind::Unchecked | Kind::Array(NODES_MAX..) => break,
                Kind::Struct => self.expected.extend(node.parts.iter().rev()),
                Kind::Array(length) => self.expected.extend(node.parts.iter().cycle().take(length)),
                _ => return Ok(Some(part)),
            }
        }
        Err(Stop(None))
    }

    fn next(&mut self) -> Result<&'a Node, Stop> {
        let part = self.take()?.ok_or_else(|| Stop(Some(": is not expected".into())))?;
        Ok(&self.layout.nodes[part.node])
    }

    /// Expects exactly this part until [`Check::close`], which takes the result.
    fn open(&mut self, part: &'a Part) -> usize {
        self.expected.push(part);
        std::mem::replace(&mut self.floor, self.expected.len() - 1)
    }

    fn close(&mut self, floor: usize) -> Result<(), Stop> {
        if let Some(part) = self.take()? {
            let name = part.names.last().map_or("", String::as_str);
            return Err(Stop(Some(": a value is missing".into())).below(".", name));
        }
        self.floor = floor;
        Ok(())
    }

    fn whole<T: Serialize + ?Sized>(&mut self, part: &'a Part, value: &T) -> Result<(), Stop> {
        let floor = self.open(part);
        value.serialize(&mut *self)?;
        self.close(floor)
    }

    fn primitive(&mut self, written: Name) -> Result<(), Stop> {
        let node = self.next()?;
        let read = match node.kind {
            Kind::Primitive(name) => name,
            _ if self.layout.is_bytes(node) => "bytes",
            _ => "",
        };
        match primitives(written, read) {
            Some(Effect::Misread) => Err(Stop::differs(written, node)),
            _ => Ok(()),
        }
    }

    fn element(&mut self, written: Kind) -> Result<&'a Part, Stop> {
        let node = self.next()?;
        match (written, node.kind) {
            (Kind::Option, Kind::Option)
            | (Kind::List, Kind::List | Kind::Set | Kind::Map | Kind::Primitive("string")) => {
                node.parts.first().ok_or(Stop(None))
            }
            _ => Err(Stop::differs(&written.word(), node)),
        }
    }

    fn variant(&mut self, index: u32, name: Name) -> Result<&'a Part, Stop> {
        let node = self.next()?;
        if node.kind != Kind::Enum {
            return Err(Stop::differs("enum", node));
        }
        in_place(&node.parts, index as usize, name).map_err(|stop| stop.below("::", name))?;
        // The leader decides on a variant that was appended.
        node.parts.get(index as usize).ok_or(Stop(None))
    }

    fn fields(
        &mut self,
        length: usize,
        variant: Option<(u32, Name)>,
    ) -> Result<Fields<'_, 'a>, Stop> {
        let part = variant.map(|(index, name)| self.variant(index, name)).transpose()?;
        let floor = part.map(|part| self.open(part));
        let mut parts: &[Part] = &[];
        if let Some(next) = self.expected[self.floor..].last() {
            let nodes = [next.node, self.layout.unwrapped(next.node)];
            let same = nodes.map(|id| &self.layout.nodes[id]).into_iter().find(|node| {
                node.kind == Kind::Array(length)
                    || (node.kind == Kind::Struct && node.parts.len() == length)
            });
            if let Some(node) = same.filter(|node| !node.is_custom) {
                parts = &node.parts;
                self.expected.pop();
                self.expected.extend(parts.iter().rev().cycle().take(length));
            }
        }
        let variant = variant.map_or("", |(_, name)| name);
        Ok(Fields { check: self, parts, index: 0, variant, floor })
    }
}

/// Fails if the reader has this name at another position.
fn in_place(parts: &[Part], index: usize, name: &str) -> Result<(), Stop> {
    if parts.get(index).is_some_and(|part| part.is_named(name)) {
        return Ok(());
    }
    match parts.iter().position(|part| part.is_named(name)) {
        Some(read) => Err(Stop(Some(format!(": is at position {index} instead of {read}")))),
        None => Ok(()),
    }
}

macro_rules! primitives {
    ($($method:ident($type:ty) $name:literal)*) => {$(
        fn $method(self, _: $type) -> Result<(), Stop> {
            self.primitive($name)
        }
    )*};
}

impl<'c, 'a> Serializer for &'c mut Check<'a> {
    type Ok = ();
    type Error = Stop;
    type SerializeSeq = Elements<'c, 'a>;
    type SerializeMap = Elements<'c, 'a>;
    type SerializeTuple = Fields<'c, 'a>;
    type SerializeTupleStruct = Fields<'c, 'a>;
    type SerializeTupleVariant = Fields<'c, 'a>;
    type SerializeStruct = Fields<'c, 'a>;
    type SerializeStructVariant = Fields<'c, 'a>;

    primitives! {
        serialize_u8(u8) "u8" serialize_u16(u16) "u16" serialize_u32(u32) "u32"
        serialize_i8(i8) "i8" serialize_i16(i16) "i16" serialize_i32(i32) "i32"
        serialize_u64(u64) "u64" serialize_u128(u128) "u128" serialize_f32(f32) "f32"
        serialize_i64(i64) "i64" serialize_i128(i128) "i128" serialize_f64(f64) "f64"
        serialize_bool(bool) "bool" serialize_char(char) "char"
        serialize_str(&str) "string" serialize_bytes(&[u8]) "bytes"
    }

    fn serialize_none(self) -> Result<(), Stop> {
        self.element(Kind::Option).map(drop)
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Result<(), Stop> {
        let part = self.element(Kind::Option)?;
        self.whole(part, value)
    }

    fn serialize_unit(self) -> Result<(), Stop> {
        self.fields(0, None).map(drop)
    }

    fn serialize_unit_struct(self, _: Name) -> Result<(), Stop> {
        self.serialize_unit()
    }

    fn serialize_unit_variant(self, _: Name, index: u32, name: Name) -> Result<(), Stop> {
        self.fields(0, Some((index, name)))?.finish()
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(self, _: Name, it: &T) -> Result<(), Stop> {
        it.serialize(self)
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        _: Name,
        index: u32,
        name: Name,
        value: &T,
    ) -> Result<(), Stop> {
        let part = self.variant(index, name)?;
        self.whole(part, value).map_err(|stop| stop.below("::", name))
    }

    fn serialize_seq(self, _: Option<usize>) -> Result<Elements<'c, 'a>, Stop> {
        let part = self.element(Kind::List)?;
        Ok(Elements { floor: self.floor, check: self, part, is_settled: false })
    }

    fn serialize_map(self, length: Option<usize>) -> Result<Elements<'c, 'a>, Stop> {
        self.serialize_seq(length)
    }

    fn serialize_tuple(self, length: usize) -> Result<Fields<'c, 'a>, Stop> {
        self.fields(length, None)
    }

    fn serialize_tuple_struct(self, _: Name, length: usize) -> Result<Fields<'c, 'a>, Stop> {
        self.fields(length, None)
    }

    fn serialize_struct(self, _: Name, length: usize) -> Result<Fields<'c, 'a>, Stop> {
        self.fields(length, None)
    }

    fn serialize_tuple_variant(
        self,
        _: Name,
        index: u32,
        name: Name,
        length: usize,
    ) -> Result<Fields<'c, 'a>, Stop> {
        self.fields(length, Some((index, name)))
    }

    fn serialize_struct_variant(
        self,
        _: Name,
        index: u32,
        name: Name,
        length: usize,
    ) -> Result<Fields<'c, 'a>, Stop> {
        self.fields(length, Some((index, name)))
    }

    fn is_human_readable(&self) -> bool {
        false
    }
}

struct Elements<'c, 'a> {
    check: &'c mut Check<'a>,
    part: &'a Part,
    floor: usize,
    /// Whether the elements are primitives, and one was checked.
    is_settled: bool,
}

impl ser::SerializeSeq for Elements<'_, '_> {
    type Ok = ();
    type Error = Stop;

    fn serialize_element<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), Stop> {
        if self.is_settled {
            return Ok(());
        }
        let kind = self.check.layout.nodes[self.part.node].kind;
        self.is_settled = matches!(kind, Kind::Primitive(_));
        self.check.whole(self.part, value).map_err(|stop| stop.below("", "[]"))
    }

    fn end(self) -> Result<(), Stop> {
        Ok(())
    }
}

impl ser::SerializeMap for Elements<'_, '_> {
    type Ok = ();
    type Error = Stop;

    fn serialize_key<T: Serialize + ?Sized>(&mut self, key: &T) -> Result<(), Stop> {
        self.check.open(self.part);
        self.check.fields(2, None)?.field("", key).map_err(|stop| stop.below("", "[].0"))
    }

    fn serialize_value<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), Stop> {
        let checked = value.serialize(&mut *self.check).and_then(|()| self.check.close(self.floor));
        checked.map_err(|stop| stop.below("", "[].1"))
    }

    fn end(self) -> Result<(), Stop> {
        Ok(())
    }
}

struct Fields<'c, 'a> {
    check: &'c mut Check<'a>,
    /// Fields of the reader; empty if it groups its values in another way.
    parts: &'a [Part],
    index: usize,
    variant: Name,
    /// Floor outside the variant, if these are the fields of one.
    floor: Option<usize>,
}

impl Fields<'_, '_> {
    fn field<T: Serialize + ?Sized>(&mut self, name: Name, value: &T) -> Result<(), Stop> {
        self.index += 1;
        in_place(self.parts, self.index - 1, name)
            .and_then(|()| value.serialize(&mut *self.check))
            .map_err(|stop| stop.below(".", name).below("::", self.variant))
    }

    fn finish(self) -> Result<(), Stop> {
        let Some(floor) = self.floor else { return Ok(()) };
        self.check.close(floor).map_err(|stop| stop.below("::", self.variant))
    }
}

macro_rules! fields {
    ($($trait:ident::$method:ident($($key:ident)?) $name:expr;)*) => {$(
        impl ser::$trait for Fields<'_, '_> {
            type Ok = ();
            type Error = Stop;

            fn $method<T>(&mut self, $($key: Name,)? value: &T) -> Result<(), Stop>
            where
                T: Serialize + ?Sized,
            {
                self.field($name, value)
            }

            fn end(self) -> Result<(), Stop> {
                self.finish()
            }
        }
    )*};
}

fields! {
    SerializeTuple::serialize_element() "";
    SerializeTupleStruct::serialize_field() "";
    SerializeTupleVariant::serialize_field() "";
    SerializeStruct::serialize_field(name) name;
    SerializeStructVariant::serialize_field(name) name;
}
