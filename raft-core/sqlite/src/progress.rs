//! What the handles of a node know of its database.

use std::collections::BTreeMap;
use std::sync::Arc;

use raft_core::Position;

use crate::state::State;

/// Number of rejections whose texts are kept. Their proposers ask within milliseconds.
const TEXTS_KEPT: usize = 1024;

/// Longest text that is kept, in bytes. It may quote a caller's value.
const TEXT_BYTES_MAX: usize = 1024;

#[derive(Default)]
pub(crate) struct Progress {
    pub(crate) state: State,
    /// Names of the service's tables, including virtual ones.
    pub(crate) tables: Arc<[Arc<str>]>,
    /// Why the next migration cannot be applied, if that is known.
    pub(crate) obstacle: Option<String>,
    /// Why the latest rejected commands have failed.
    pub(crate) texts: BTreeMap<Position, String>,
}

impl Progress {
    pub(crate) fn keep_text(&mut self, position: Position, text: &str) {
        let text = &text[..text.floor_char_boundary(TEXT_BYTES_MAX)];
        tracing::debug!(%position, text, "a command was rejected");
        self.texts.insert(position, text.to_owned());
        if self.texts.len() > TEXTS_KEPT {
            self.texts.pop_first();
        }
    }
}
