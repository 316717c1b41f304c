//! Stores a value as JSON text within the compact encoding.

use std::fmt;
use std::ops::{Deref, DerefMut};

use serde::de::{self, DeserializeOwned, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer, ser};

use crate::schema::layout::JSON_NAME;

/// Stores a value as JSON text. Use it for `serde_json::Value`, and for types with `untagged`,
/// `tag`, `flatten` or `skip_serializing_if`. It needs the cargo feature `json`.
///
/// **Edits of `T` are not checked**, and a node lists it as unchecked. For example, renaming an
/// optional field without `#[serde(alias)]` silently turns its stored values into `None`.
///
/// JSON has no NaN or infinity, and at most 127 levels can be read back. In human-readable formats,
/// such as the JSON of your own API, the wrapper leaves no trace.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[cfg_attr(feature = "schemars", schemars(transparent, inline, description = ""))]
pub struct Json<T>(pub T);

impl<T> Deref for Json<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0
    }
}

impl<T> DerefMut for Json<T> {
    fn deref_mut(&mut self) -> &mut T {
        &mut self.0
    }
}

impl<T: Serialize> Serialize for Json<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if serializer.is_human_readable() {
            return self.0.serialize(serializer);
        }
        let text = serde_json::to_string(&self.0).map_err(ser::Error::custom)?;
        serializer.serialize_newtype_struct(JSON_NAME, &text)
    }
}

impl<'de, T: DeserializeOwned> Deserialize<'de> for Json<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Json<T>, D::Error> {
        if deserializer.is_human_readable() {
            return T::deserialize(deserializer).map(Json);
        }
        let text = deserializer.deserialize_newtype_struct(JSON_NAME, Text)?;
        serde_json::from_str(&text).map(Json).map_err(de::Error::custom)
    }
}

struct Text;

impl<'de> Visitor<'de> for Text {
    type Value = String;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("JSON text")
    }

    fn visit_newtype_struct<D: Deserializer<'de>>(self, text: D) -> Result<String, D::Error> {
        String::deserialize(text)
    }
}
