//! The canonical form of a request, whose hash is kept with its idempotency key. Stored hashes
//! depend on it, so it must never change, and [`mod@crate::reference`] specifies it.
//!
//! It is made from the JSON text and not from the command, so that it outlasts a change of the
//! command's type.

use std::collections::BTreeMap;

use serde_json::value::RawValue;

/// Number of levels that are rewritten. Each one reads its text again, so deeper ones stay as is.
const LEVELS: u32 = 16;

/// Returns JSON text without white space, with sorted members and the shortest escapes. Numbers
/// stay as they were written, because a parser would round the long ones.
pub(super) fn canonical(body: &[u8]) -> Vec<u8> {
    let mut text = Vec::with_capacity(body.len());
    match serde_json::from_slice(body).and_then(|json| write(json, LEVELS, &mut text)) {
        Ok(()) => text,
        // A field that the command ignores can hold what is not Unicode.
        Err(_) => body.to_vec(),
    }
}

fn write(json: &RawValue, levels: u32, to: &mut Vec<u8>) -> serde_json::Result<()> {
    let text = json.get();
    match text.as_bytes().first().filter(|_| levels > 0) {
        Some(b'{') => {
            let members: BTreeMap<String, &RawValue> = serde_json::from_str(text)?;
            to.push(b'{');
            for (nth, (name, value)) in members.into_iter().enumerate() {
                to.extend((nth > 0).then_some(b','));
                serde_json::to_writer(&mut *to, &name)?;
                to.push(b':');
                write(value, levels - 1, to)?;
            }
            to.push(b'}');
        }
        Some(b'[') => {
            to.push(b'[');
            for (nth, item) in serde_json::from_str::<Vec<&RawValue>>(text)?.iter().enumerate() {
                to.extend((nth > 0).then_some(b','));
                write(item, levels - 1, to)?;
            }
            to.push(b']');
        }
        Some(b'"') if text.contains('\\') => {
            serde_json::to_writer(to, &serde_json::from_str::<String>(text)?)?;
        }
        _ => to.extend_from_slice(text.as_bytes()),
    }
    Ok(())
}
