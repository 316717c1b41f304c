//! Encodes a key so that its bytes sort as a derived `Ord` does.
//!
//! No encoding is the beginning of another one of the same type. These bytes are never decoded and
//! never leave the file, because each row also holds its key.

use raft_core::error::MachineError;
use serde::de::value::Error;
use serde::{Serialize, Serializer, ser};

/// Ends a list or map, and stands for `None`.
const END: u8 = 0;

/// Precedes each element, and the value in a `Some`.
const MORE: u8 = 1;

/// Returns the bytes under which the row of a key lies. Fails if its `Serialize` does.
pub(crate) fn sort_key(key: &impl Serialize) -> Result<Vec<u8>, MachineError> {
    let mut sorted = SortKey(Vec::new());
    key.serialize(&mut sorted).map_err(MachineError::new)?;
    Ok(sorted.0)
}

struct SortKey(Vec<u8>);

type Done = Result<(), Error>;
type Name = &'static str;

macro_rules! numbers {
    ($($method:ident($value:ident: $type:ty) $sorted:expr;)*) => {$(
        fn $method(self, $value: $type) -> Done {
            self.0.extend($sorted.to_be_bytes());
            Ok(())
        }
    )*};
}

macro_rules! beginnings {
    ($($method:ident($($argument:tt: $type:ty),*) $($variant:ident)?;)*) => {$(
        fn $method(self, $($argument: $type),*) -> Result<Self, Error> {
            $(self.serialize_u32($variant)?;)?
            Ok(self)
        }
    )*};
}

impl Serializer for &mut SortKey {
    type Ok = ();
    type Error = Error;
    type SerializeSeq = Self;
    type SerializeTuple = Self;
    type SerializeTupleStruct = Self;
    type SerializeTupleVariant = Self;
    type SerializeMap = Self;
    type SerializeStruct = Self;
    type SerializeStructVariant = Self;

    numbers! {
        serialize_bool(it: bool) u8::from(it);
        serialize_char(it: char) u32::from(it);
        serialize_u8(it: u8) it;
        serialize_u16(it: u16) it;
        serialize_u32(it: u32) it;
        serialize_u64(it: u64) it;
        serialize_u128(it: u128) it;
        serialize_i8(it: i8) it ^ i8::MIN;
        serialize_i16(it: i16) it ^ i16::MIN;
        serialize_i32(it: i32) it ^ i32::MIN;
        serialize_i64(it: i64) it ^ i64::MIN;
        serialize_i128(it: i128) it ^ i128::MIN;
        serialize_f32(it: f32) if it.is_sign_negative() { !it.to_bits() } else { (-it).to_bits() };
        serialize_f64(it: f64) if it.is_sign_negative() { !it.to_bits() } else { (-it).to_bits() };
    }

    beginnings! {
        serialize_seq(_: Option<usize>);
        serialize_map(_: Option<usize>);
        serialize_tuple(_: usize);
        serialize_tuple_struct(_: Name, _: usize);
        serialize_struct(_: Name, _: usize);
        serialize_tuple_variant(_: Name, variant: u32, _: Name, _: usize) variant;
        serialize_struct_variant(_: Name, variant: u32, _: Name, _: usize) variant;
    }

    fn serialize_str(self, text: &str) -> Done {
        self.serialize_bytes(text.as_bytes())
    }

    fn serialize_bytes(self, bytes: &[u8]) -> Done {
        for &byte in bytes {
            // The two lowest bytes are escaped, so that the end sorts before all of them.
            if byte <= MORE {
                self.0.push(MORE);
            }
            self.0.push(byte);
        }
        self.serialize_u8(END)
    }

    fn serialize_none(self) -> Done {
        self.serialize_u8(END)
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Done {
        self.0.push(MORE);
        value.serialize(self)
    }

    fn serialize_unit(self) -> Done {
        Ok(())
    }

    fn serialize_unit_struct(self, _: Name) -> Done {
        Ok(())
    }

    fn serialize_unit_variant(self, _: Name, variant: u32, _: Name) -> Done {
        self.serialize_u32(variant)
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(self, _: Name, value: &T) -> Done {
        value.serialize(self)
    }

    fn serialize_newtype_variant<T>(self, _: Name, variant: u32, _: Name, value: &T) -> Done
    where
        T: Serialize + ?Sized,
    {
        self.serialize_u32(variant)?;
        value.serialize(self)
    }

    fn is_human_readable(&self) -> bool {
        false
    }
}

/// Implements the traits for parts, with the byte before each part and the byte after the last.
macro_rules! parts {
    ($($trait:ident { $($method:ident($($name:ty)?) $($before:ident)?),* } $($end:ident)?;)*) => {$(
        impl ser::$trait for &mut SortKey {
            type Ok = ();
            type Error = Error;

            $(fn $method<T: Serialize + ?Sized>(&mut self, $(_: $name,)? value: &T) -> Done {
                $(self.0.push($before);)?
                value.serialize(&mut **self)
            })*

            fn end(self) -> Done {
                $(self.0.push($end);)?
                Ok(())
            }
        }
    )*};
}

parts! {
    SerializeSeq { serialize_element() MORE } END;
    SerializeMap { serialize_key() MORE, serialize_value() } END;
    SerializeTuple { serialize_element() };
    SerializeTupleStruct { serialize_field() };
    SerializeTupleVariant { serialize_field() };
    SerializeStruct { serialize_field(Name) };
    SerializeStructVariant { serialize_field(Name) };
}
