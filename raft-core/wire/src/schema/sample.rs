//! Sample values, for the elements of a tuple that precede the one being traced.
//!
//! Each place in a type has a number of candidates. If a run fails, the innermost open place takes
//! its next one; if it has none left, its parent does.

use std::any::type_name;
use std::collections::BTreeMap;
use std::marker::PhantomData;

use serde::de::value::{MapDeserializer, U32Deserializer};
use serde::de::{
    DeserializeOwned, DeserializeSeed, EnumAccess, MapAccess, SeqAccess, VariantAccess, Visitor,
};

use crate::schema::layout::DEPTH_MAX;
use crate::schema::request::{Answer, Asked, Ended, Form, Names, Request, crate_of};

const NUMBERS: [u8; 3] = [1, 0, 100];
const LENGTHS: [usize; 8] = [16, 32, 0, 64, 4, 8, 12, 20];
const TEXTS: [&str; 13] = [
    "1",
    "sample",
    "",
    "a@example.org",
    "https://example.org/",
    "2000-01-01T00:00:00Z",
    "2000-01-01T00:00:00",
    "2000-01-01",
    "00:00:00",
    "00000000-0000-4000-8000-000000000001",
    "1.0.0",
    "192.0.2.1",
    "PT1S",
];

/// Crates whose types reject a value with an error, not with a panic.
const TRUSTED: [&str; 9] =
    ["core", "alloc", "std", "bytes", "uuid", "chrono", "jiff", "time", "url"];

/// Maximum number of values in one run, which ends a visitor that never has enough.
const VALUES_MAX: usize = 1 << 16;

#[derive(Default)]
pub(crate) struct Samples {
    /// Whether a panic would end the process. Code of unknown origin then gets no samples.
    pub(crate) is_cautious: bool,
    /// Number of the candidate for each place; the first if absent.
    choices: BTreeMap<Vec<usize>, usize>,
    /// Current place. An error leaves it at the value that failed.
    place: Vec<usize>,
    /// Length of the place of the tuple.
    base: usize,
    /// Enums around the current place.
    enums: Vec<Request>,
    /// Rust type that is being made.
    wanted: &'static str,
    values: usize,
    /// Place that the value must have: options, lists and maps on the way get one element.
    route: Vec<usize>,
    /// Whether zero and the empty text are the first candidates.
    prefers_empty: bool,
}

impl Samples {
    /// Prepares a whole value that has the part at the end of a route.
    pub(super) fn along(route: &[usize], prefers_empty: bool) -> Samples {
        Samples { route: [&[0], route].concat(), prefers_empty, ..Samples::default() }
    }

    /// Makes a whole value.
    pub(crate) fn value<T: DeserializeOwned>(&mut self) -> Option<T> {
        self.make(Vec::new(), 0, PhantomData).ok()
    }

    /// Returns the part of the current place through which the route goes on.
    fn next_on_route(&self) -> Option<usize> {
        self.route.strip_prefix(&self.place[..])?.first().copied()
    }

    /// Makes element `index` of the tuple at `place`.
    pub(super) fn make<'de, S: DeserializeSeed<'de>>(
        &mut self,
        place: Vec<usize>,
        index: usize,
        seed: S,
    ) -> Result<S::Value, Ended> {
        (self.base, self.place, self.values) = (place.len(), place, 0);
        self.enums.clear();
        self.part(index, seed)
    }

    /// Chooses other candidates after a failed run; returns `false` if that cannot help. A place
    /// that panicked gets no further ones, because each panic prints a message.
    pub(super) fn retry(&mut self, panicked: bool) -> bool {
        let place = std::mem::take(&mut self.place);
        if place.len() <= self.base {
            return false;
        }
        let choice = self.choices.entry(place).or_default();
        *choice = if panicked { usize::MAX } else { choice.saturating_add(1) };
        true
    }

    fn part<'de, S: DeserializeSeed<'de>>(
        &mut self,
        index: usize,
        seed: S,
    ) -> Result<S::Value, Ended> {
        self.wanted = type_name::<S::Value>();
        self.within(index, |samples| seed.deserialize(Asked(samples)))
    }

    fn within<T>(
        &mut self,
        index: usize,
        make: impl FnOnce(&mut Samples) -> Result<T, Ended>,
    ) -> Result<T, Ended> {
        let length = self.place.len();
        self.enter(index)?;
        let value = make(self)?;
        self.place.truncate(length);
        Ok(value)
    }

    /// Moves to a part. It has no type parameter, so that it is not compiled again for each type.
    fn enter(&mut self, index: usize) -> Result<(), Ended> {
        self.values += 1;
        if self.place.len() > 2 * DEPTH_MAX || self.values > VALUES_MAX {
            return Err(Ended);
        }
        self.place.push(index);
        if self.choices.get(&self.place) == Some(&usize::MAX) {
            // This part has panicked before.
            self.place.pop();
            return Err(Ended);
        }
        Ok(())
    }

    /// Returns the number of the candidate for the current place.
    fn choose(&mut self, request: Request) -> Result<usize, Ended> {
        let candidates = match request.form {
            _ if self.is_cautious && !self.is_trusted(request) => 0,
            Form::Any => 0,
            _ if self.next_on_route().is_some() => 1,
            Form::Enum(_) if self.enums.contains(&request) => 0,
            Form::Enum(variants) => variants.len(),
            Form::Primitive("string") => TEXTS.len(),
            Form::Primitive(_) => NUMBERS.len(),
            Form::Bytes => LENGTHS.len(),
            Form::List => 2,
            _ => 1,
        };
        let choice = self.choices.get(&self.place).copied().unwrap_or_default();
        if choice >= candidates {
            self.place.pop();
            return Err(Ended);
        }
        Ok(match request.form {
            Form::Enum(_) => self.next_on_route().unwrap_or(choice),
            Form::List | Form::Option | Form::Map if self.next_on_route().is_some() => 1,
            Form::Primitive("string") if self.prefers_empty => (choice + 2) % candidates,
            Form::Primitive(_) if self.prefers_empty => (choice + 1) % candidates,
            _ => choice,
        })
    }

    /// Returns whether only derived code and trusted crates get to see the value.
    fn is_trusted(&self, request: Request) -> bool {
        let pointers = ["alloc::boxed::Box<", "alloc::sync::Arc<"];
        let wanted = pointers.iter().fold(self.wanted, |name, it| name.trim_start_matches(it));
        let wanted = wanted.trim_end_matches('>');
        let is_unconverted = wanted == request.value.trim_end_matches('>');
        (is_unconverted && !request.is_custom())
            || wanted
                .split(['<', ' '])
                .all(|name| !name.contains("::") || TRUSTED.contains(&crate_of(name)))
    }
}

impl Answer for &mut Samples {
    fn answer<'de, V: Visitor<'de>>(self, request: Request, visitor: V) -> Result<V::Value, Ended> {
        let choice = self.choose(request)?;
        let length = match request.form {
            Form::Primitive("string") => return visitor.visit_borrowed_str(TEXTS[choice]),
            Form::Primitive(name) => return primitive(name, NUMBERS[choice], visitor),
            Form::Bytes => return visitor.visit_borrowed_bytes(&[1; 64][..LENGTHS[choice]]),
            Form::Option if choice == 0 => return visitor.visit_none(),
            Form::Option => {
                self.wanted =
                    self.wanted.strip_prefix("core::option::Option<").unwrap_or(self.wanted);
                return self.within(0, |samples| visitor.visit_some(Asked(samples)));
            }
            Form::Map if choice > 0 => {
                return self.within(0, |samples| visitor.visit_map(Elements(samples, 0..2)));
            }
            Form::Unit | Form::Any => return visitor.visit_unit(),
            Form::Map => {
                return visitor.visit_map(MapDeserializer::new(std::iter::empty::<((), ())>()));
            }
            Form::Enum(_) => {
                self.enums.push(request);
                let value = visitor.visit_enum(Variant(self, choice))?;
                self.enums.pop();
                return Ok(value);
            }
            Form::Newtype if !request.is_derived() => {
                return self.within(0, |samples| visitor.visit_newtype_struct(Asked(samples)));
            }
            Form::Newtype => 1,
            Form::List => choice,
            Form::Tuple(length) => length,
            Form::Struct(fields) => fields.len(),
        };
        visitor.visit_seq(Elements(self, 0..length))
    }
}

fn primitive<'de, V: Visitor<'de>>(name: &str, number: u8, visitor: V) -> Result<V::Value, Ended> {
    match name {
        "bool" => visitor.visit_bool(number > 0),
        "char" => visitor.visit_char(number.into()),
        "f32" | "f64" => visitor.visit_f32(number.into()),
        "u8" => visitor.visit_u8(number),
        "u16" => visitor.visit_u16(number.into()),
        "u32" => visitor.visit_u32(number.into()),
        "u64" => visitor.visit_u64(number.into()),
        "u128" => visitor.visit_u128(number.into()),
        "i8" => visitor.visit_i8(number.cast_signed()),
        "i16" => visitor.visit_i16(number.into()),
        "i32" => visitor.visit_i32(number.into()),
        "i64" => visitor.visit_i64(number.into()),
        _ => visitor.visit_i128(number.into()),
    }
}

struct Elements<'a>(&'a mut Samples, std::ops::Range<usize>);

impl<'de> SeqAccess<'de> for Elements<'_> {
    type Error = Ended;

    fn next_element_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, Ended> {
        self.1.next().map(|index| self.0.part(index, seed)).transpose()
    }
}

/// The key and the value of a map's only entry.
impl<'de> MapAccess<'de> for Elements<'_> {
    type Error = Ended;

    fn next_key_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, Ended> {
        self.next_element_seed(seed)
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, Ended> {
        self.next_element_seed(seed)?.ok_or(Ended)
    }
}

struct Variant<'a>(&'a mut Samples, usize);

impl<'de> EnumAccess<'de> for Variant<'_> {
    type Error = Ended;
    type Variant = Self;

    fn variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<(S::Value, Self), Ended> {
        let index = u32::try_from(self.1).map_err(|_| Ended)?;
        Ok((seed.deserialize(U32Deserializer::new(index))?, self))
    }
}

impl<'de> VariantAccess<'de> for Variant<'_> {
    type Error = Ended;

    fn unit_variant(self) -> Result<(), Ended> {
        Ok(())
    }

    fn newtype_variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<S::Value, Ended> {
        self.0.part(self.1, seed)
    }

    fn tuple_variant<V: Visitor<'de>>(self, length: usize, visitor: V) -> Result<V::Value, Ended> {
        let request = Request::new::<V>(Form::Tuple(length), "");
        self.0.within(self.1, |samples| samples.answer(request, visitor))
    }

    fn struct_variant<V: Visitor<'de>>(self, fields: Names, visitor: V) -> Result<V::Value, Ended> {
        self.tuple_variant(fields.len(), visitor)
    }
}
