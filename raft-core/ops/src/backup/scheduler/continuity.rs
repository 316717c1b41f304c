//! Finds the history of a running node, and makes sure that its log continues that history.
//!
//! A server that was set back to a copy of its disk has the marks of its history, and gives out the
//! same positions again. Its pieces would join the old ones into a state that never existed. So it
//! closes that history, and begins another one.
//!
//! Only committed entries are compared, so neither a lagging node nor a deposed leader differs.

use std::path::Path;

use anyhow::Result;
use raft_core::{Node, Position, ReadLevel};

use crate::backup::layout::history::History;
use crate::backup::layout::listing::list_end;
use crate::backup::layout::names::{ABANDONED, CLOSED, Inventory, marks};
use crate::backup::scheduler::findings::{Findings, Shared};
use crate::backup::scheduler::plain_backups::READ_TIMEOUT;
use crate::backup::store::Store;

/// Notes where the log ends, before new writes can take it beyond the archive.
pub(super) fn note_start(shared: &Shared, node: &Node) {
    shared.findings().sole_start = is_alone(node).then(|| node.internal().last_log_index());
}

/// Tells the operator what to do about a closed history.
pub(super) fn advice(folder: &Path) -> String {
    let folder = folder.display();
    format!(
        "{folder} has writes that this cluster lacks, because its data was set back, as to a copy \
         of a disk, or because a clone of this server uses the same location. Stop such a clone \
         first: each of the two closes the other's histories. Backups now go to a new history, \
         and a restore chooses neither. To keep the present state, create the empty file \
         {folder}/{ABANDONED} and run `backup --scheduled`. To get the other writes back, restore \
         {folder}"
    )
}

/// Returns the history to which this node may add, which is empty if there is none yet. The result
/// is `None` if only a quorum can tell, and there is none. `wants_end` asks for the last pieces.
pub(super) async fn own_history(
    store: &Store,
    inventory: &mut Inventory,
    shared: &Shared,
    node: &Node,
    wants_end: bool,
) -> Result<Option<History>> {
    loop {
        let mut history = History::default();
        if let Some(id) = inventory.history_of(&marks(node)) {
            history = History::in_folder(inventory, &format!("{id}/"), id);
            let is_first = !shared.findings().is_checked;
            if wants_end || is_first {
                list_end(store, &mut history).await?;
            }
            history.backups.retain(|it| inventory.0.get(&it.to_string()) > Some(&0));
            history.pieces.retain(|it| it.bytes > 0);
        }

        let Some(differs) = differs(&history, shared, node).await else { return Ok(None) };
        if settle(&mut shared.findings(), inventory, &history.id, differs, node) {
            return Ok(Some(history));
        }

        // After a restart, the log may have overtaken the archive, and no longer reach back to it.
        let marker = format!("{}/{CLOSED}", history.id);
        store.put(&marker, 0, |_| Ok(())).await?;
        inventory.0.insert(marker, 0);
    }
}

/// Records a comparison, and returns whether the history may be continued. Two tasks compare at
/// once, and one of them may know more, so this is one step.
fn settle(
    findings: &mut Findings,
    inventory: &Inventory,
    id: &str,
    differs: bool,
    node: &Node,
) -> bool {
    let mut closed = inventory.histories_of(&marks(node));
    closed.retain(|it| inventory.has(it, CLOSED));
    findings.closed.extend(closed.iter().copied().chain(differs.then_some(id)).map(String::from));
    findings.begun.take_if(|it| findings.closed.contains(&it.history));
    findings.stored.take_if(|it| findings.closed.contains(&it.history));
    if findings.closed.contains(id) {
        findings.history = None;
        return false;
    }

    findings.is_checked = true;
    findings.history = (!id.is_empty()).then(|| id.into());
    findings.undecided =
        closed.into_iter().find(|it| !inventory.has(it, ABANDONED)).map(String::from);
    true
}

/// Returns whether a history has another past than the log, or `None` without a quorum to ask.
async fn differs(history: &History, shared: &Shared, node: &Node) -> Option<bool> {
    let end = history.end();
    if end == Position::default() {
        return Some(false);
    }

    // Until the first check, a sole member has stored nothing in this start, and nobody else has.
    let start = {
        let findings = shared.findings();
        findings.sole_start.filter(|_| !findings.is_checked)
    };
    if start.is_some_and(|start| end.index > start) && is_alone(node) {
        return Some(true);
    }

    // All that was listed is committed, so a read that begins after the listing includes it.
    let mut committed = node.status().applied;
    if end.index > committed.index {
        committed = node.wait_for_read(ReadLevel::Linearizable, READ_TIMEOUT).await.ok()?;
    }
    if end.index > committed.index {
        return Some(true);
    }

    // New writes have perhaps overtaken the archive. They may repeat its terms, but not its times.
    let backup = history.backups.last().map(|it| (it.last, it.last, 0));
    let piece = history.pieces.iter().max_by_key(|it| (it.last, it.time_unix_ms));
    let piece = piece.map(|it| (it.after, it.last, it.time_unix_ms));
    Some(backup.into_iter().chain(piece).any(|(after, last, time_unix_ms)| {
        node.internal().end_of_range(after, last, committed).is_some_and(|(own, own_unix_ms)| {
            own != last || own_unix_ms.is_some_and(|own| own / 1000 != time_unix_ms / 1000)
        })
    }))
}

fn is_alone(node: &Node) -> bool {
    let members = node.members();
    members.iter().map(|it| it.member.id).eq([node.status().node_id])
}
