//! Decodes a request with a poison in place of one of its values, and listens for objections.

use std::any::type_name;
use std::cell::Cell;
use std::fmt::Display;
use std::ptr;

use serde::de::value::{
    BorrowedStrDeserializer, MapAccessDeserializer, MapDeserializer, SeqDeserializer,
};
use serde::de::{
    self, DeserializeOwned, Deserializer, Expected, IntoDeserializer, MapAccess, Unexpected,
    Visitor,
};
use serde_json::{Map, Value};

/// The poison is this many nested newtypes. serde can copy that, but JSON has none, so an objection
/// to a newtype is always one to the poison.
const POISON_DEPTH: u8 = 8;

/// What reads a value of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Reader {
    Nobody,
    /// The value chooses a variant.
    Tag,
    /// A map, which takes any key.
    Map,
    AnyJson,
    Other,
}

thread_local! {
    /// Who has objected to the poison. The result of the decoding does not show that, because an
    /// untagged enum or a flattened option swallows the error.
    static OBJECTOR: Cell<Option<Reader>> = const { Cell::new(None) };
    /// Whether a value was copied or skipped.
    static IS_HIDING: Cell<bool> = const { Cell::new(false) };
}

/// Returns whether `T` may drop a name of this request.
pub(super) fn hides_names<T: DeserializeOwned>(request: &Value) -> bool {
    IS_HIDING.set(false);
    let _ = T::deserialize(Node::of(request, None));
    IS_HIDING.get()
}

/// Returns what reads `value`, which is a part of `request`.
pub(super) fn reader_of<T: DeserializeOwned>(request: &Value, value: &Value) -> Reader {
    OBJECTOR.set(None);
    let is_accepted = T::deserialize(Node::of(request, Some(value))).is_ok();
    OBJECTOR.get().unwrap_or(if is_accepted { Reader::Nobody } else { Reader::Other })
}

#[derive(Debug, thiserror::Error)]
#[error("the probe was refused")]
struct Objection;

impl de::Error for Objection {
    fn custom<T: Display>(_: T) -> Objection {
        Objection
    }

    fn invalid_type(found: Unexpected<'_>, expected: &dyn Expected) -> Objection {
        if found == Unexpected::NewtypeStruct {
            let reader = match expected.to_string().as_str() {
                "a map" => Reader::Map,
                "any valid JSON value" => Reader::AnyJson,
                words if words.starts_with("variant") => Reader::Tag,
                _ => Reader::Other,
            };
            // The variants of an untagged enum object in turn.
            let agree = OBJECTOR.get().is_none_or(|earlier| earlier == reader);
            OBJECTOR.set(Some(if agree { reader } else { Reader::Other }));
        }
        Objection
    }
}

#[derive(Clone, Copy)]
struct Node<'a> {
    part: Part<'a>,
    poisoned: Option<&'a Value>,
}

#[derive(Clone, Copy)]
enum Part<'a> {
    /// A string or a key. In a key or a URL, it also stands for a number.
    Text(&'a str),
    Json(&'a Value),
    Poison {
        depth: u8,
    },
}

impl<'a> Node<'a> {
    fn of(value: &'a Value, poisoned: Option<&'a Value>) -> Node<'a> {
        let part = match value {
            _ if poisoned.is_some_and(|it| ptr::eq(it, value)) => {
                Part::Poison { depth: POISON_DEPTH }
            }
            Value::String(text) => Part::Text(text),
            _ => Part::Json(value),
        };
        Node { part, poisoned }
    }

    fn visit<V: Visitor<'a>>(self, visitor: V) -> Result<V::Value, Objection> {
        match self.part {
            Part::Poison { depth: 0 } => visitor.visit_unit(),
            Part::Poison { depth } => visitor
                .visit_newtype_struct(Node { part: Part::Poison { depth: depth - 1 }, ..self }),
            Part::Text(text) => visitor.visit_borrowed_str(text),
            Part::Json(Value::Array(elements)) => {
                let nodes = elements.iter().map(|it| Node::of(it, self.poisoned));
                visitor.visit_seq(SeqDeserializer::new(nodes))
            }
            Part::Json(Value::Object(fields)) => visitor.visit_map(self.entries(fields)),
            Part::Json(plain) => plain.deserialize_any(visitor).map_err(|_| Objection),
        }
    }

    fn visit_parsed<V: Visitor<'a>>(self, visitor: V) -> Result<V::Value, Objection> {
        match self.part {
            Part::Text(text) if let Ok(number) = text.parse() => visitor.visit_u64(number),
            Part::Text(text) if let Ok(number) = text.parse() => visitor.visit_i64(number),
            Part::Text(text) if let Ok(number) = text.parse() => visitor.visit_f64(number),
            // `Value` has rounded an integer of more than 64 bits.
            Part::Json(number) if number.as_f64().is_some_and(|it| it.abs() >= u64::MAX as f64) => {
                visitor.visit_u64(u64::MAX)
            }
            Part::Text(text) if let Ok(flag) = text.parse() => visitor.visit_bool(flag),
            _ => self.visit(visitor),
        }
    }

    fn entries(self, fields: &'a Map<String, Value>) -> impl MapAccess<'a, Error = Objection> {
        MapDeserializer::new(fields.iter().map(move |(key, value)| {
            (Node { part: Part::Text(key), ..self }, Node::of(value, self.poisoned))
        }))
    }
}

/// Writes methods of a deserializer that differ only in their names and further arguments.
macro_rules! forward {
    ($to:ident: $($method:ident($($argument:ty),*))*) => {$(
        fn $method<V: Visitor<'a>>(
            self,
            $(_: $argument,)*
            visitor: V,
        ) -> Result<V::Value, Objection> {
            self.$to(visitor)
        }
    )*};
}

impl<'a> Deserializer<'a> for Node<'a> {
    type Error = Objection;

    fn deserialize_any<V: Visitor<'a>>(self, visitor: V) -> Result<V::Value, Objection> {
        // serde_json's `Value` keeps every name, so it need not cost any probe.
        IS_HIDING.set(IS_HIDING.get() || !type_name::<V>().starts_with("serde_json::value"));
        self.visit(visitor)
    }

    fn deserialize_option<V: Visitor<'a>>(self, visitor: V) -> Result<V::Value, Objection> {
        match self.part {
            Part::Json(Value::Null) => visitor.visit_none(),
            _ => visitor.visit_some(self),
        }
    }

    fn deserialize_newtype_struct<V: Visitor<'a>>(
        self,
        name: &'static str,
        visitor: V,
    ) -> Result<V::Value, Objection> {
        // Only serde_json itself can make a `RawValue`.
        if name.starts_with("$serde_json") && !matches!(self.part, Part::Poison { .. }) {
            return Value::Null.deserialize_newtype_struct(name, visitor).map_err(|_| Objection);
        }
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_enum<V: Visitor<'a>>(
        self,
        _: &'static str,
        _: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Objection> {
        match self.part {
            Part::Text(text) => visitor.visit_enum(BorrowedStrDeserializer::new(text)),
            Part::Json(Value::Object(variant)) => {
                visitor.visit_enum(MapAccessDeserializer::new(self.entries(variant)))
            }
            _ => self.visit(visitor),
        }
    }

    forward! { deserialize_any: deserialize_ignored_any() }

    forward! { visit_parsed:
        deserialize_bool() deserialize_f32() deserialize_f64()
        deserialize_i8() deserialize_i16() deserialize_i32() deserialize_i64() deserialize_i128()
        deserialize_u8() deserialize_u16() deserialize_u32() deserialize_u64() deserialize_u128()
    }

    forward! { visit:
        deserialize_char() deserialize_str() deserialize_string() deserialize_identifier()
        deserialize_bytes() deserialize_byte_buf() deserialize_unit() deserialize_seq()
        deserialize_map() deserialize_tuple(usize) deserialize_unit_struct(&'static str)
        deserialize_tuple_struct(&'static str, usize)
        deserialize_struct(&'static str, &'static [&'static str])
    }
}

impl<'a> IntoDeserializer<'a, Objection> for Node<'a> {
    type Deserializer = Node<'a>;

    fn into_deserializer(self) -> Node<'a> {
        self
    }
}
