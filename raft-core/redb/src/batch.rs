//! Applies a batch of commands in one transaction, in which each can fail alone.

use bytes::Bytes;
use raft_core::error::MachineError;
use raft_core::internal::TypedSupport;
use raft_core::state_machine::Entry;
use raft_core::{Context, Position};
use raft_core_wire::typed_reply::TypedReply;

use crate::binding::numbers_of;
use crate::file::{File, View};
use crate::machine::RedbMachine;
use crate::strict;
use crate::types::check_version;

/// Commands that are applied, and not yet committed.
pub(crate) struct Batch {
    pub(crate) view: View,
    pub(crate) replies: Vec<Bytes>,
    /// Checksum of all rows before the batch, and after each entry.
    pub(crate) checksums: Vec<u64>,
}

impl Batch {
    pub(crate) fn apply<M: RedbMachine>(
        file: &File,
        support: &TypedSupport,
        entries: &[Entry],
    ) -> Result<Batch, MachineError> {
        // Commands that have failed, and were too large to undo.
        let mut left_out: Vec<Position> = Vec::new();
        'attempt: loop {
            let mut view = file.write()?;
            let end = |view: &View| view.transaction.journal().end_command(&view.head.tables);
            let (mut tables, mut checksums) = (view.tables::<M>()?, vec![end(&view)]);
            let mut replies = Vec::with_capacity(entries.len());
            for entry in entries {
                let reply = if entry.enables_strict_mode() {
                    let refusal = strict::enable(&mut view, &file.row_types)?;
                    tables = view.tables()?;
                    Some(refusal.unwrap_or_default().into())
                } else if left_out.contains(&entry.position) {
                    Some(TypedReply::<()>::Undecodable.encode())
                } else {
                    entry.applying(|| apply_one(&mut tables, &mut view, support, entry))?
                };
                let Some(reply) = reply else {
                    left_out.push(entry.position);
                    continue 'attempt;
                };
                view.head.position = entry.position;
                replies.push(reply);
                checksums.push(end(&view));
            }
            return Ok(Batch { view, replies, checksums });
        }
    }
}

/// Returns the reply, or `None` if the command has failed and the transaction must be given up.
fn apply_one<M: RedbMachine>(
    tables: &mut M,
    view: &mut View,
    support: &TypedSupport,
    entry: &Entry,
) -> Result<Option<Bytes>, MachineError> {
    let &Entry { position, time_unix_ms, version, .. } = entry;
    check_version::<M>(version, "command")?;
    let refused = || TypedReply::<()>::Undecodable.encode();
    let reply = match entry.decode(M::decode_command)? {
        Ok(command) => tables.apply(command, &Context::new(position, time_unix_ms, version)),
        Err(error) => {
            tracing::warn!(
                %position,
                version,
                %error,
                "refused a command that cannot be decoded; check that its sender uses the \
                 members' command type"
            );
            return Ok(Some(refused()));
        }
    };
    let refusal = view.transaction.journal().refusal.take();
    // After an error of the disk, the command may have gone another way than on other members.
    if let Some(why) = refusal.filter(|_| view.transaction.failure.get().is_none()) {
        tracing::warn!(
            %position, why,
            "refused a command: failed to store a row, so nothing changed. Correct the row's type \
             as `why` says, raise VERSION and propose it again. Keep refusing such commands of the \
             old version, or a replay of the log would apply them; see \"Your types\" in \
             raft-core's guide"
        );
        let _ = support.flaw.set(why);
        *tables = view.tables()?;
        return Ok(view.transaction.undo()?.then(refused));
    }
    let reply = reply.inspect_err(|error| {
        tracing::error!(
            %position,
            %error,
            "failed to apply a command, so this node stops; keep its data, correct the cause and \
             restart it"
        );
    })?;
    // The command may have swapped two tables.
    view.head.tables = numbers_of(tables)?;
    Ok(Some(support.encode_reply(&TypedReply::Reply(reply))))
}
