//! What a member says about tables that lack strict mode, so that the leader can switch them.
//!
//! ```text
//! DATA/strict-refused   the build whose attempt was refused, and the reason
//! ```

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use telegraph_proto::raft as proto;

use crate::consensus::Engine;
use crate::identity::text_file::{DataFiles, TextFile};
use crate::runtime::tasks::blocking;
use crate::types::typed_support::TypedSupport;

/// Cheap to clone.
#[derive(Clone, Debug)]
pub(crate) struct LaxTables {
    engine: Engine,
    typed: Option<Arc<TypedSupport>>,
    refused: TextFile,
}

impl LaxTables {
    pub(crate) fn new(
        engine: Engine,
        typed: Option<Arc<TypedSupport>>,
        files: &DataFiles,
    ) -> LaxTables {
        LaxTables { engine, typed, refused: files.file("strict-refused") }
    }

    /// Returns whether this member has tables that have had commands and are not in strict mode.
    pub(crate) fn exist(&self) -> bool {
        let tables = self.typed.as_ref().filter(|typed| typed.has_strict_mode);
        let is_lax = tables.is_some_and(|typed| !typed.is_strict.load(Ordering::Relaxed));
        is_lax && !self.engine.has_no_history()
    }

    /// Returns `None` if there are no such tables, or if this build has no id.
    pub(crate) async fn describe(&self) -> Option<proto::LaxTables> {
        let typed = self.typed.clone().filter(|_| self.exist())?;
        let build = self.engine.build()?;
        let spare_bytes = self.engine.observer().low_disk.mark_bytes();
        let refused = self.refused.clone();

        let description = blocking(move || {
            // A damaged record costs one more attempt.
            let refusal = match refused.read().ok().flatten().as_deref() {
                Some([by, why]) if *by == build.to_string() => Some(why.clone()),
                _ => None,
            };
            let has_room = typed.has_room_to_sort.as_ref().is_some_and(|it| it(spare_bytes));
            proto::LaxTables { build: build.0, has_room, refusal }
        });
        Some(description.await)
    }

    /// Records that this build has tried strict mode in vain.
    pub(crate) async fn record_refusal(&self, why: String) -> io::Result<()> {
        let Some(build) = self.engine.build() else { return Ok(()) };
        let refused = self.refused.clone();
        blocking(move || refused.write(&[build.to_string(), why])).await
    }
}
