//! Parsers for what people type into the messenger: those of `raft-core-input`, and its own.

pub use raft_core_input::*;

use raft_core_input::pasted::{Pasted, trim};

/// Returns a username or an account id without the `@` of a mention. It is not checked.
pub fn name(text: &str) -> &str {
    let text = trim(text);
    text.strip_prefix('@').map_or(text, trim)
}

/// Finds an operator's invitation code, which has 32 hexadecimal digits, in a [`Pasted`] text.
pub fn invitation_code(text: &str) -> Option<String> {
    Pasted::new(text).find(32, |it| hex::decode(it).is_ok().then(|| it.to_owned()))
}
