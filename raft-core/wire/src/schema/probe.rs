//! A deserializer that leads a type to one of its parts, notes the request there, and fails.
//!
//! A derived struct is offered a map with only the wanted field, so no value is made for the
//! others. A field is therefore reached even if the one before it rejects every sample.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use serde::de::value::{StrDeserializer, U32Deserializer};
use serde::de::{DeserializeSeed, EnumAccess, MapAccess, SeqAccess, VariantAccess, Visitor};

use crate::schema::request::{Answer, Asked, Ended, Form, Names, Request};
use crate::schema::sample::Samples;

/// Way from a type to one of its parts.
#[derive(Clone, Copy)]
pub(super) struct Step {
    /// Position of the part; `None` to only identify its name.
    pub(super) index: Option<usize>,
    pub(super) name: &'static str,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Found {
    Request(Request),
    /// A number that is equal for a name and its aliases.
    Identity(u64),
}

#[derive(Default)]
pub(super) struct Probe {
    pub(super) route: Vec<Step>,
    /// Number of steps taken.
    pub(super) depth: usize,
    pub(super) found: Option<Found>,
    pub(super) samples: Samples,
}

impl Probe {
    fn end<T>(&mut self, found: Found) -> Result<T, Ended> {
        self.found.get_or_insert(found);
        Err(Ended)
    }
}

impl Answer for &mut Probe {
    fn answer<'de, V: Visitor<'de>>(self, request: Request, visitor: V) -> Result<V::Value, Ended> {
        let Some(&step) = self.route.get(self.depth) else {
            return self.end(Found::Request(request));
        };
        self.depth += 1;
        let by_name = matches!(request.form, Form::Struct(_)) && request.is_derived();
        let parts = Parts { probe: self, step, by_name, next: 0 };
        match request.form {
            Form::Option => visitor.visit_some(Asked(parts.probe)),
            Form::Newtype => visitor.visit_newtype_struct(Asked(parts.probe)),
            Form::Enum(_) => visitor.visit_enum(parts),
            form if by_name || form == Form::Map => visitor.visit_map(parts),
            _ => visitor.visit_seq(parts),
        }
    }
}

/// The parts of a type, up to the wanted one.
struct Parts<'a> {
    probe: &'a mut Probe,
    step: Step,
    by_name: bool,
    next: usize,
}

impl Parts<'_> {
    fn name<'de, S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, Ended> {
        let identifier = seed.deserialize(StrDeserializer::new(self.step.name))?;
        if self.step.index.is_some() {
            return Ok(identifier);
        }
        // A derived identifier is an enum with one variant for each part.
        let mut hasher = DefaultHasher::new();
        std::mem::discriminant(&identifier).hash(&mut hasher);
        self.probe.end(Found::Identity(hasher.finish()))
    }
}

impl<'de> SeqAccess<'de> for Parts<'_> {
    type Error = Ended;

    fn next_element_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, Ended> {
        let index = self.next;
        self.next += 1;
        if Some(index) > self.step.index {
            return Ok(None);
        }
        if Some(index) == self.step.index {
            return seed.deserialize(Asked(&mut *self.probe)).and(Err(Ended));
        }
        let taken = self.probe.route.iter().take(self.probe.depth - 1);
        let place = taken.filter_map(|step| step.index).collect();
        // A visitor that ignores the error must not take the next element for the wanted one.
        self.probe
            .samples
            .make(place, index, seed)
            .map(Some)
            .inspect_err(|_| self.step.index = None)
    }
}

impl<'de> MapAccess<'de> for Parts<'_> {
    type Error = Ended;

    fn next_key_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, Ended> {
        if self.by_name { self.name(seed).map(Some) } else { self.next_element_seed(seed) }
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, Ended> {
        (self.by_name, self.step.index) = (false, None);
        seed.deserialize(Asked(&mut *self.probe)).and(Err(Ended))
    }

    fn next_entry_seed<K: DeserializeSeed<'de>, V: DeserializeSeed<'de>>(
        &mut self,
        key: K,
        value: V,
    ) -> Result<Option<(K::Value, V::Value)>, Ended> {
        match self.step.index {
            Some(0) => self.next_value_seed(key).and(Err(Ended)),
            Some(_) => self.next_value_seed(value).and(Err(Ended)),
            None => Ok(None),
        }
    }
}

impl<'de> EnumAccess<'de> for Parts<'_> {
    type Error = Ended;
    type Variant = Self;

    fn variant_seed<S: DeserializeSeed<'de>>(mut self, seed: S) -> Result<(S::Value, Self), Ended> {
        let identifier = match self.step.index.and_then(|index| u32::try_from(index).ok()) {
            Some(index) => seed.deserialize(U32Deserializer::new(index))?,
            None => self.name(seed)?,
        };
        Ok((identifier, self))
    }
}

impl<'de> VariantAccess<'de> for Parts<'_> {
    type Error = Ended;

    fn unit_variant(self) -> Result<(), Ended> {
        serde::Deserialize::deserialize(Asked(self.probe))
    }

    fn newtype_variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<S::Value, Ended> {
        seed.deserialize(Asked(self.probe)).and(Err(Ended))
    }

    fn tuple_variant<V: Visitor<'de>>(self, length: usize, visitor: V) -> Result<V::Value, Ended> {
        self.probe.answer(Request::new::<V>(Form::Tuple(length), ""), visitor)
    }

    fn struct_variant<V: Visitor<'de>>(self, fields: Names, visitor: V) -> Result<V::Value, Ended> {
        self.probe.answer(Request::new::<V>(Form::Struct(fields), ""), visitor)
    }
}
