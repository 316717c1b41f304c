//! Checks and copies a table of keys without building it, which would double its memory.

use std::collections::VecDeque;
use std::io::{self, Read, Write};

use crate::consensus::sessions::keys::{HEAD, Key, Keys, PAGE, check};

/// A table on its way from the engine's records into a snapshot.
#[derive(Debug)]
pub(crate) struct EncodedKeys {
    /// The values of the head and of all pages. One after the other, they are what
    /// [`Keys::write`] writes.
    parts: Vec<Vec<u8>>,
}

/// Reads several slices as one.
struct Parts<'a>(VecDeque<&'a [u8]>);

impl EncodedKeys {
    /// Takes the table out of the records; `None` if no limits were ever set.
    pub(crate) fn take(records: &mut Vec<(Vec<u8>, Vec<u8>)>) -> io::Result<Option<EncodedKeys>> {
        let Some(head) = records.iter().position(|(key, _)| key == HEAD) else { return Ok(None) };
        let (_, head) = records.remove(head);
        let mut pages = Vec::from_iter(records.extract_if(.., |(key, _)| key.starts_with(PAGE)));
        pages.sort_unstable();

        let mut parts = vec![head];
        parts.extend(pages.into_iter().map(|(_, value)| value));
        let keys = EncodedKeys { parts };
        let length = verify(&mut Parts(keys.parts.iter().map(Vec::as_slice).collect()))?;
        check(length == keys.encoded_len())?;
        Ok(Some(keys))
    }

    pub(crate) fn encoded_len(&self) -> u64 {
        self.parts.iter().map(|part| part.len() as u64).sum()
    }

    pub(crate) fn write(&self, to: &mut dyn Write) -> io::Result<()> {
        self.parts.iter().try_for_each(|part| to.write_all(part))
    }
}

impl Read for Parts<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.0.pop_front_if(|part| part.is_empty()).is_some() {}
        self.0.front_mut().map_or(Ok(0), |part| part.read(buffer))
    }
}

/// Fails if [`Keys::load`] would. Returns the length of the table in bytes.
pub(crate) fn verify(from: &mut impl Read) -> io::Result<u64> {
    let (empty, count) = Keys::decode_head(from)?;
    let mut length = empty.encoded_len();
    let mut ids = Vec::new();
    for _ in 0..count {
        let key = Key::decode(from)?;
        length += key.encoded_len();
        ids.push(key.id);
    }

    ids.sort_unstable();
    check(ids.is_sorted_by(|one, next| one < next))?;
    Ok(length)
}
