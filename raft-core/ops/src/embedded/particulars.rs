//! A service's part in the commands of `raft-core-ops`.

use raft_core::command::schema::Types;
use raft_core::internal::contents::BackupContents;

use crate::backup::restore::contents::{Content, ReadContent};
use crate::commands::particulars::Particulars;
use crate::program::Program;

/// Describes a backup for the operator of a service with these types.
pub fn content_of(backup: BackupContents, types: Option<Types>) -> anyhow::Result<Content> {
    if types.is_some_and(|types| !backup.fits(&types)) {
        return Ok(Content::Foreign("it does not have the types of this program".into()));
    }
    Content::of_any_service(backup)
}

pub fn of(program: Program, content: ReadContent) -> Particulars {
    Particulars {
        program,
        content,
        audit_log: None,
        clock_consequence: "All leases and timers that would have expired meanwhile expire at \
            once. So do idempotency keys that a release before 0.1.2 has stored.",
        after_new_voters: None,
        after_restore: None,
        after_new_authority: "Give it to all clients too.",
        voters_label: "voters: ",
        applied_column: 2,
        status_lines: |_| Vec::new(),
        status_json: |_, _| {},
    }
}
