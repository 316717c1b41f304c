//! Entry points for `bins/fuzz`. Each panics if a property is violated, and returns `true` if the
//! input was accepted.

use prost::Message as _;
use telegraph_proto::account::AccountId;

pub use crate::store::fuzzing::{MemoryStore, log_record};
use crate::{content, envelope};

/// Checks an envelope. Its spans lie within its text, and its content can be stored anew.
pub fn envelope(encoded: &[u8], caller: &AccountId, own: &AccountId) -> bool {
    let Ok(checked) = envelope::check(encoded.to_vec(), caller, own) else { return false };
    if let Some(found) = checked.content {
        let mut ends = found.spans.iter().flat_map(|span| [span.start, span.end]);
        assert!(ends.all(|at| found.text.is_char_boundary(at as usize)), "a span is outside");
        assert_eq!(content::parse(&found.encode_to_vec()), Ok(Some(found)));
    }
    true
}
