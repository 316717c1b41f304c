//! Writes an encoded value as JSON, from its layout alone.

use std::fmt::Debug;
use std::io::{self, Write};

use serde::Serialize;

use crate::schema::layout::{DEPTH_MAX, JSON_NAME, Kind, Layout, Node, Part};
use crate::schema::payload::Reader;

struct Transcript<'a, 'w> {
    from: Reader<'a>,
    to: &'w mut dyn Write,
}

pub(super) fn write(layout: &Layout, bytes: &mut &[u8], to: &mut dyn Write) -> io::Result<()> {
    let mut transcript = Transcript { from: Reader::new(layout, bytes), to };
    transcript.value(0, 0)?;
    *bytes = &bytes[bytes.len() - transcript.from.bytes.len()..];
    Ok(())
}

impl<'a> Transcript<'a, '_> {
    fn value(&mut self, id: usize, depth: usize) -> io::Result<()> {
        let layout = self.from.layout;
        let node = &layout.nodes[id];
        let depth = depth + 1;
        match (node.kind, &node.parts[..]) {
            _ if depth > 8 * DEPTH_MAX => Err(misfit()),
            _ if node.name == JSON_NAME => {
                let json = self.text()?.replace(['\n', '\r'], " ");
                self.to.write_all(json.as_bytes())
            }
            _ if layout.is_bytes(node) => self.bytes().and_then(|it| self.put(hex::encode(it))),
            (Kind::Primitive(name), _) => self.primitive(name),
            (Kind::Option, [inner]) => match self.length()? {
                0 => self.to.write_all(b"null"),
                _ => self.value(inner.node, depth),
            },
            (Kind::Struct, []) => self.to.write_all(b"null"),
            (Kind::Struct, [only]) if only.names.is_empty() => self.value(only.node, depth),
            (Kind::Struct, parts) => self.parts(parts, depth),
            (Kind::Enum, variants) => {
                let variant = variants.get(self.length()?).ok_or_else(misfit)?;
                match &layout.nodes[variant.node] {
                    Node { kind: Kind::Struct, parts, .. } if parts.is_empty() => {
                        self.put(variant.names.last().ok_or_else(misfit)?)
                    }
                    _ => self.parts(std::slice::from_ref(variant), depth),
                }
            }
            (Kind::Map, [pair])
                if let [key, value] = &layout.nodes[pair.node].parts[..]
                    && layout.nodes[key.node].kind == Kind::Primitive("string") =>
            {
                let length = self.length()?;
                self.list(*b"{}", length, &|it, _| {
                    it.value(key.node, depth)?;
                    it.to.write_all(b":")?;
                    it.value(value.node, depth)
                })
            }
            (Kind::Array(_) | Kind::List | Kind::Set | Kind::Map, [item]) => {
                let length = if let Kind::Array(all) = node.kind { all } else { self.length()? };
                self.list(*b"[]", length, &|it, _| it.value(item.node, depth))
            }
            _ => Err(misfit()),
        }
    }

    fn parts(&mut self, parts: &[Part], depth: usize) -> io::Result<()> {
        let brackets = if parts.iter().all(|it| it.names.is_empty()) { b"[]" } else { b"{}" };
        self.list(*brackets, parts.len(), &|it, nth| {
            if let Some(name) = parts[nth].names.last() {
                it.put(name)?;
                it.to.write_all(b":")?;
            }
            it.value(parts[nth].node, depth)
        })
    }

    fn list(
        &mut self,
        [open, close]: [u8; 2],
        length: usize,
        item: &dyn Fn(&mut Self, usize) -> io::Result<()>,
    ) -> io::Result<()> {
        self.from.steps = self.from.steps.checked_sub(length).ok_or_else(misfit)?;
        self.to.write_all(&[open])?;
        for nth in 0..length {
            self.to.write_all(if nth == 0 { b"" } else { b"," })?;
            item(self, nth)?;
        }
        self.to.write_all(&[close])
    }

    fn primitive(&mut self, name: &str) -> io::Result<()> {
        match name {
            "bool" => self.copy::<bool>(),
            "u8" => self.copy::<u8>(),
            "i8" => self.copy::<i8>(),
            "f32" => self.copy::<f32>(),
            "f64" => self.copy::<f64>(),
            "char" | "string" => self.copy::<&str>(),
            // The other integers are varints, whose bytes do not depend on their width.
            _ if name.starts_with('u') => self.copy::<u128>(),
            _ => self.copy::<i128>(),
        }
    }

    fn copy<T: Serialize + Debug + serde::Deserialize<'a>>(&mut self) -> io::Result<()> {
        self.take::<T>().and_then(|value| self.put(value))
    }

    fn length(&mut self) -> io::Result<usize> {
        self.take()
    }

    fn text(&mut self) -> io::Result<&'a str> {
        self.take()
    }

    fn bytes(&mut self) -> io::Result<&'a [u8]> {
        self.take()
    }

    fn take<T: serde::Deserialize<'a>>(&mut self) -> io::Result<T> {
        let (value, rest) = postcard::take_from_bytes(self.from.bytes).map_err(|_| misfit())?;
        self.from.bytes = rest;
        Ok(value)
    }

    /// Rust's notation is close enough to JSON for an error message.
    #[cfg(not(any(feature = "json", test)))]
    fn put(&mut self, value: impl Debug) -> io::Result<()> {
        write!(self.to, "{value:?}")
    }

    #[cfg(any(feature = "json", test))]
    fn put(&mut self, value: impl Serialize) -> io::Result<()> {
        Ok(serde_json::to_writer(&mut *self.to, &value)?)
    }
}

fn misfit() -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, "the stored form of a type could not be traced")
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use serde::Deserialize;
    use serde_json::json;

    use super::*;
    use crate::codec::{Json, encode};
    use crate::schema::trace::layout_of;

    #[derive(Serialize, Deserialize)]
    enum Shape {
        Unit,
        Newtype(Option<i16>),
        Tuple(f32, f64, char, bool, i8, u8),
        Fields { inner: Vec<Shape>, names: BTreeMap<String, [u64; 2]> },
        Text(Json<serde_json::Value>),
    }

    fn transcribed<T: Serialize + for<'de> Deserialize<'de>>(value: &T) -> String {
        let bytes = encode(value).unwrap();
        let mut rest = &bytes[..];
        let mut text = Vec::new();
        write(&layout_of::<T>(), &mut rest, &mut text).unwrap();
        assert!(rest.is_empty());
        assert!(write(&layout_of::<T>(), &mut &bytes[..bytes.len() - 1], &mut io::sink()).is_err());
        String::from_utf8(text).unwrap()
    }

    #[test]
    fn derived_types_are_written_as_serde_writes_them() {
        let inner = vec![
            Shape::Unit,
            Shape::Newtype(None),
            Shape::Newtype(Some(i16::MIN)),
            Shape::Tuple(0.1, 51.248_178_375_505_404, 'é', true, -3, 200),
            Shape::Text(Json(json!({"a": [1, "\n"]}))),
        ];
        let all = Shape::Fields { inner, names: [("\"\n".into(), [0, u64::MAX])].into() };
        assert_eq!(transcribed(&all), serde_json::to_string(&all).unwrap());
    }

    #[test]
    fn compound_keys_make_pairs_and_bytes_are_hexadecimal() {
        let map = BTreeMap::from([((1_u32, 2_u32), vec![0_u8, 255])]);
        assert_eq!(transcribed(&map), r#"[[[1,2],"00ff"]]"#);
    }
}
