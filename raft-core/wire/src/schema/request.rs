//! The calls that a type makes to its deserializer, as values.

use std::any::type_name;
use std::fmt;

use serde::de::{self, Deserializer, Visitor};

/// Names of fields or variants. Derived code also lists the aliases, next to their names.
pub(super) type Names = &'static [&'static str];

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Form {
    Primitive(&'static str),
    Bytes,
    Option,
    Unit,
    Newtype,
    List,
    Map,
    Tuple(usize),
    Struct(Names),
    Enum(Names),
    Any,
}

/// A call. Two uses of a generic type make different ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Request {
    pub(super) form: Form,
    /// Name of the type in serde; may be empty.
    pub(super) name: &'static str,
    /// Rust type of the visitor. Never stored, because it may depend on the compiler.
    pub(super) visitor: &'static str,
    /// Rust type that the visitor returns.
    pub(super) value: &'static str,
}

impl Request {
    pub(super) fn new<'de, V: Visitor<'de>>(form: Form, name: &'static str) -> Request {
        Request { form, name, visitor: type_name::<V>(), value: type_name::<V::Value>() }
    }

    pub(super) fn is_derived(&self) -> bool {
        self.visitor.contains("::__Visitor")
    }

    /// Returns whether the visitor is neither derived nor one of serde's.
    pub(super) fn is_custom(&self) -> bool {
        !self.is_derived() && !["serde", "serde_core"].contains(&crate_of(self.visitor))
    }
}

pub(super) fn crate_of(rust_type: &str) -> &str {
    rust_type.trim_start_matches('<').split("::").next().unwrap_or_default()
}

/// Error that ends a run of `Deserialize`.
#[derive(Debug, thiserror::Error)]
#[error(
    "raft-core only traces the type: it calls your decoding code with input that fails \
     on purpose, to learn the type's fields. No data is affected. Return this error \
     with `?` instead of unwrapping or logging it; it needs no other action"
)]
pub(super) struct Ended;

impl de::Error for Ended {
    fn custom<T: fmt::Display>(_: T) -> Ended {
        Ended
    }
}

/// A deserializer with a single method.
pub(super) trait Answer {
    fn answer<'de, V: Visitor<'de>>(self, request: Request, visitor: V) -> Result<V::Value, Ended>;
}

/// Presents an [`Answer`] to serde.
pub(super) struct Asked<A>(pub(super) A);

macro_rules! requests {
    ($($method:ident($($argument:ident: $type:ty),*) $form:expr, $name:expr;)*) => {$(
        fn $method<V: Visitor<'de>>(self, $($argument: $type,)* to: V) -> Result<V::Value, Ended> {
            self.0.answer(Request::new::<V>($form, $name), to)
        }
    )*};
}

impl<'de, A: Answer> Deserializer<'de> for Asked<A> {
    type Error = Ended;

    requests! {
        deserialize_bool() Form::Primitive("bool"), "";
        deserialize_u8() Form::Primitive("u8"), "";
        deserialize_u16() Form::Primitive("u16"), "";
        deserialize_u32() Form::Primitive("u32"), "";
        deserialize_u64() Form::Primitive("u64"), "";
        deserialize_u128() Form::Primitive("u128"), "";
        deserialize_i8() Form::Primitive("i8"), "";
        deserialize_i16() Form::Primitive("i16"), "";
        deserialize_i32() Form::Primitive("i32"), "";
        deserialize_i64() Form::Primitive("i64"), "";
        deserialize_i128() Form::Primitive("i128"), "";
        deserialize_f32() Form::Primitive("f32"), "";
        deserialize_f64() Form::Primitive("f64"), "";
        deserialize_char() Form::Primitive("char"), "";
        deserialize_str() Form::Primitive("string"), "";
        deserialize_string() Form::Primitive("string"), "";
        deserialize_bytes() Form::Bytes, "";
        deserialize_byte_buf() Form::Bytes, "";
        deserialize_option() Form::Option, "";
        deserialize_unit() Form::Unit, "";
        deserialize_unit_struct(name: &'static str) Form::Unit, name;
        deserialize_newtype_struct(name: &'static str) Form::Newtype, name;
        deserialize_seq() Form::List, "";
        deserialize_map() Form::Map, "";
        deserialize_tuple(length: usize) Form::Tuple(length), "";
        deserialize_tuple_struct(name: &'static str, length: usize) Form::Tuple(length), name;
        deserialize_struct(name: &'static str, fields: Names) Form::Struct(fields), name;
        deserialize_enum(name: &'static str, variants: Names) Form::Enum(variants), name;
        deserialize_any() Form::Any, "";
        deserialize_identifier() Form::Any, "";
        deserialize_ignored_any() Form::Any, "";
    }

    fn is_human_readable(&self) -> bool {
        false
    }
}
