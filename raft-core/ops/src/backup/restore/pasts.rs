//! Keeps apart the pasts in one folder.
//!
//! A server that is set back together with its archive gives out the same positions again, and no
//! node can notice that. A copy that was made before and afterwards then has both pasts in one
//! folder. Their terms are equal too, so only the entries of overlapping pieces show it.
//!
//! One past was stored after the other, which tells to which a piece belongs. A backup has no
//! entries to compare, so each past is restored from one that precedes them all.

use std::collections::BTreeMap;
use std::mem;
use std::num::NonZeroUsize;

use anyhow::{Context as _, Result, bail, ensure};
use raft_core::internal::digest::{EntryDigest, PieceDigest};
use raft_core::internal::join::Moment;
use tokio::task::spawn_blocking;

use crate::backup::layout::names::BackupName;
use crate::backup::layout::piece_names::PieceName;
use crate::backup::restore::search::Route;
use crate::backup::store::encryption::Identity;
use crate::clock::stamp;

/// The pieces that may be joined to a backup.
pub(super) enum Joinable {
    All,
    Only(Vec<PieceName>),
    /// An earlier backup is needed, for this reason.
    None(String),
}

/// The first place at which two pieces differ.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Fork {
    index: u64,
    /// Log time of the earlier of the two entries.
    time_unix_ms: u64,
}

#[derive(Default)]
struct Past {
    /// Where it has left the past before it.
    fork: Option<Fork>,
    pieces: Vec<PieceName>,
}

/// Compares the pieces that lead from `base` to a moment. If they are of several pasts, it fails
/// unless the operator has given the number of the `wanted` one.
pub(super) async fn joinable(
    route: &mut Route,
    base: &BackupName,
    moment: Moment,
    wanted: Option<NonZeroUsize>,
    identity: Option<&Identity>,
) -> Result<Joinable> {
    if wanted.is_none() && !moment.includes(base.last.index.saturating_add(1), 0) {
        return Ok(Joinable::All);
    }

    let folder = route.folder();
    let folder = folder.display();
    let concerned = concerned(route, base).await?;
    let Some(fork) = find_fork(route, &concerned, identity).await? else {
        return Ok(match wanted {
            Some(_) => Joinable::None(format!("{folder} has only one past, so leave out --past")),
            None => Joinable::All,
        });
    };
    if wanted.is_none() && !moment.includes(fork.index, fork.time_unix_ms) {
        return Ok(Joinable::All);
    }

    let index = fork.index;
    let found = format!("{folder} has several pasts, whose entries differ at index {index}");
    if index <= base.last.index {
        return Ok(Joinable::None(format!(
            "{found}, and a later backup does not show to which it belongs. Name a backup from \
             before that index. To restore a later one alone, give its position to --until"
        )));
    }

    let mut all = Vec::new();
    for piece in concerned {
        let unread =
            || format!("{found}. To do without this archive segment, move it out of that folder");
        let digest = read(route, &piece, identity).await?.with_context(unread)?;
        all.push((piece, digest));
    }
    choose(split(all), wanted, &found).map(Joinable::Only)
}

/// Returns the backup that [`joinable`] may need in place of `base`, judging by the names alone.
pub(super) async fn before_overlaps(route: &mut Route, base: &BackupName) -> Result<BackupName> {
    let pieces = concerned(route, base).await?;
    let overlap = pieces.windows(2).find(|it| it[1].after.index < it[0].last.index);
    let start = overlap.map_or(u64::MAX, |it| it[1].after.index);

    let earlier = route.bases.iter().find(|it| *it <= base && it.last.index <= start);
    Ok(earlier.or(route.bases.last()).unwrap_or(base).clone())
}

/// `found` begins a refusal.
fn choose(
    mut pasts: Vec<Past>,
    wanted: Option<NonZeroUsize>,
    found: &str,
) -> Result<Vec<PieceName>> {
    // Two servers that take turns differ again and again, each time further on.
    let forks = pasts.iter().filter_map(|it| Some(it.fork?.index));
    ensure!(
        forks.rev().is_sorted(),
        "{found}. They may have been written at the same time, so they cannot be told apart. \
         Restore from the original of this folder, or give --until an earlier position"
    );

    if let Some(number) = wanted.filter(|it| it.get() <= pasts.len()) {
        return Ok(pasts.swap_remove(number.get() - 1).pieces);
    }
    let mut offers = String::new();
    for (number, past) in (1..).zip(&pasts) {
        let Some(end) = past.pieces.iter().max_by_key(|it| it.last) else { continue };
        offers += &format!("\n  --past {number}  to {} ({})", stamp(end.time_unix_ms), end.last);
    }
    bail!(
        "{found}, as in a copy of the backups of a server that was set back. Add the flag of the \
         one that you want, which is usually the last:{offers}"
    )
}

fn goes_back_in_time(pieces: &[PieceName]) -> bool {
    pieces.windows(2).any(|it| it[0].last < it[1].last && it[0].time_unix_ms > it[1].time_unix_ms)
}

/// Returns the pieces that reach a backup or are newer, and all that could contradict those.
pub(super) async fn concerned(route: &mut Route, base: &BackupName) -> Result<Vec<PieceName>> {
    // The listing has begun at a time, and may lack most of an earlier past.
    if goes_back_in_time(&route.history.pieces) {
        route.list_all().await?;
    }

    let pieces = &route.history.pieces;
    let follows =
        |it: &&PieceName| it.last.index >= base.last.index || it.time_unix_ms > base.time_unix_ms;
    let start = pieces.iter().filter(follows).map(|it| it.after.index).min().unwrap_or(u64::MAX);
    Ok(pieces.iter().filter(|it| it.last.index > start).cloned().collect())
}

/// Reads only those of the `pieces` that overlap, which must be ordered by their beginnings.
async fn find_fork(
    route: &Route,
    pieces: &[PieceName],
    identity: Option<&Identity>,
) -> Result<Option<Fork>> {
    let mut overlapping = Vec::new();
    let mut end = 0;
    for (at, piece) in pieces.iter().enumerate() {
        let meets_next = pieces.get(at + 1).is_some_and(|next| next.after.index < piece.last.index);
        // A piece that cannot be read cannot be joined either, and another may stand in for it.
        if (meets_next || piece.after.index < end)
            && let Ok(digest) = read(route, piece, identity).await?
        {
            overlapping.push((piece.clone(), digest));
        }
        end = end.max(piece.last.index);
    }
    Ok(split(overlapping).iter().filter_map(|it| it.fork).min())
}

/// The outer error is that of the store, and the inner one that of the content or the key.
async fn read(
    route: &Route,
    piece: &PieceName,
    identity: Option<&Identity>,
) -> Result<Result<PieceDigest>> {
    let input = route.shelf.open(route.history.name_of(piece)).await?;
    let identity = identity.cloned();
    let reading = spawn_blocking(move || {
        let name = input.name.clone();
        Ok(PieceDigest::read(&mut input.decrypted(identity.as_ref())?, &name)?)
    });
    Ok(reading.await?)
}

/// Goes through the pieces as they were stored. Each that contradicts the others begins a past.
fn split(mut pieces: Vec<(PieceName, PieceDigest)>) -> Vec<Past> {
    pieces.sort_by_key(|(name, digest)| (digest.stored_unix_ms, name.last));

    let mut pasts = Vec::new();
    let mut present = Past::default();
    let mut log = BTreeMap::<u64, EntryDigest>::new();
    for (name, digest) in pieces {
        let fork = digest.entries.iter().find_map(|entry| {
            let other = log.get(&entry.index).filter(|it| it.hash != entry.hash)?;
            let time_unix_ms = entry.time_unix_ms.min(other.time_unix_ms);
            Some(Fork { index: entry.index, time_unix_ms })
        });
        if let Some(Fork { index, .. }) = fork {
            log.retain(|at, _| *at < index);
            let common = present.pieces.iter().filter(|it| it.last.index < index);
            let next = Past { fork, pieces: common.cloned().collect() };
            pasts.push(mem::replace(&mut present, next));
        }

        log.extend(digest.entries.into_iter().map(|it| (it.index, it)));
        present.pieces.push(name);
    }
    pasts.push(present);
    pasts
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::backup::layout::names::NO_ID;

    /// Splits pieces that were stored in this order. Each is the index that it follows, and a
    /// letter for each of its entries.
    fn pasts(pieces: &[(u64, &str)]) -> Vec<Past> {
        let piece = |(stored_unix_ms, &(after, letters)): (u64, &(u64, &str))| {
            let last = after + letters.len() as u64;
            let file = format!("20270101T000000Z_T1-I{after}_T1-I{last}.piece");
            let entry = |(index, letter)| EntryDigest { index, time_unix_ms: 0, hash: [letter; 8] };
            let entries = (after + 1..).zip(letters.bytes()).map(entry).collect();
            (PieceName::of_file(NO_ID, &file).unwrap(), PieceDigest { stored_unix_ms, entries })
        };
        split((0..).zip(pieces).map(piece).collect())
    }

    fn ends(pieces: &[(u64, &str)], number: usize) -> Result<Vec<u64>> {
        let chosen = choose(pasts(pieces), NonZeroUsize::new(number), "found")?;
        Ok(chosen.iter().map(|it| it.last.index).collect())
    }

    #[test]
    fn pieces_that_agree_where_they_overlap_are_one_past() {
        assert_eq!(pasts(&[(0, "abc"), (1, "bcd"), (4, "e"), (0, "a")]).len(), 1);
    }

    #[test]
    fn a_shorter_past_gets_no_piece_of_a_longer_one() {
        let pieces = [(0, "a"), (1, "bX"), (3, "YZ"), (1, "b"), (2, "cd"), (1, "Q")];
        assert_eq!(ends(&pieces, 1).unwrap(), [1, 3, 5, 2]);
        assert_eq!(ends(&pieces, 2).unwrap(), [1, 2, 4]);
        assert_eq!(ends(&pieces, 3).unwrap(), [1, 2]);
        assert!(ends(&pieces, 4).unwrap_err().to_string().contains("--past 3"));
    }

    #[test]
    fn the_pieces_of_two_servers_that_take_turns_are_not_offered() {
        let pieces = [(0, "a"), (0, "A"), (1, "b"), (1, "B")];
        assert!(ends(&pieces, 2).unwrap_err().to_string().contains("cannot be told apart"));
    }
}
