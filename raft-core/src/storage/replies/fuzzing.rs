//! Entry point for `tests/fuzz`, which panics if a property is violated.

use bytes::Bytes;

use crate::storage::replies::record::{Author, ReplyRecord};

/// Reads a file of replies, and returns `true` if all of it is intact. Its records encode to the
/// bytes that they were read from, and a store with another salt takes none.
pub fn reply_file(salt: u32, file: &Bytes) -> bool {
    let mut rest = file.clone();
    let mut encoded = Vec::new();
    while let Some(record) = ReplyRecord::take(salt, &mut rest) {
        record.encode(salt, &mut encoded);
        if let Some(author) = Author::of(&record) {
            let mut again = Vec::new();
            author.encode(salt, &mut again);
            let first = ReplyRecord::take(salt, &mut again.into());
            assert_eq!(first.as_ref().and_then(Author::of), Some(author));
        }
    }
    assert_eq!(encoded[..], file[..file.len() - rest.len()]);
    assert!(ReplyRecord::take(!salt, &mut encoded.into()).is_none(), "the salt has no effect");
    rest.is_empty()
}
