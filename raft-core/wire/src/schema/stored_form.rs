//! The stored form of a type, for code that cannot name the type or its `Serialize`.

use serde::Deserialize;

use crate::schema::layout::{Kind, Layout};
use crate::schema::trace::layout_of;

/// Describes how the codec stores the values of a type.
#[derive(Clone, Debug)]
pub struct StoredForm {
    layout: Layout,
}

impl StoredForm {
    /// Traces a type.
    #[must_use]
    pub fn of<'de, T: Deserialize<'de>>() -> StoredForm {
        StoredForm { layout: layout_of::<T>() }
    }

    /// Returns the paths of the fields that are no structs themselves, such as `due.by_key`.
    #[must_use]
    pub fn fields(&self) -> Vec<String> {
        let mut found = Vec::new();
        let mut waiting = vec![(0, String::new())];
        while let Some((id, path)) = waiting.pop() {
            let node = &self.layout.nodes[id];
            let parts = match node.kind {
                Kind::Struct => Vec::from_iter(&node.parts),
                Kind::Array(length) => node.parts.iter().cycle().take(length).collect(),
                _ => {
                    found.push(path.trim_start_matches('.').to_owned());
                    continue;
                }
            };
            let parts = parts.into_iter().enumerate().rev();
            waiting.extend(parts.map(|(nth, it)| (it.node, it.path(&path, Kind::Struct, nth))));
        }
        found
    }

    /// Returns an encoded value as text for people, unless the bytes do not fit the type.
    #[must_use]
    pub fn show(&self, mut bytes: &[u8]) -> Option<String> {
        let mut text = Vec::new();
        crate::schema::json::write(&self.layout, &mut bytes, &mut text).ok()?;
        String::from_utf8(text).ok()
    }

    /// Takes one encoded value off `bytes`, and writes it as JSON. Lists of bytes become
    /// hexadecimal text, and maps become lists of pairs unless their keys are strings.
    ///
    /// Fails with `InvalidData` if the type could not be traced, or the bytes do not fit it.
    #[cfg(feature = "json")]
    pub fn write_json(
        &self,
        bytes: &mut &[u8],
        to: &mut dyn std::io::Write,
    ) -> std::io::Result<()> {
        crate::schema::json::write(&self.layout, bytes, to)
    }
}
