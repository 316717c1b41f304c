//! Makes one ordinary backup of a moment, from a backup and the archived log after it.
//!
//! It never settles for less than was asked for. If the moment cannot be reached, the error names
//! the last position that can.

use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, bail, ensure};
use futures_util::stream::{self, StreamExt as _};
use raft_core::Position;
use raft_core::internal::join::{Join, Moment, Point, Reached};
use tokio::task::spawn_blocking;
use tokio_util::task::AbortOnDropHandle;

use crate::backup::layout::names::{BackupName, NO_ID};
use crate::backup::restore::moment::{MomentFlags, flag};
use crate::backup::restore::pasts::{Joinable, joinable};
use crate::backup::restore::search::{Route, doubt, or_newest};
use crate::backup::store::encryption::Identity;
use crate::backup::store::input::{Input, PlainFile, is_damage};
use crate::cli::output::warning;
use crate::clock::stamp;

/// Number of pieces that are requested ahead. Most are small, so round trips take the time.
const AHEAD: usize = 8;

/// A plain backup of the moment that an operator has chosen.
#[derive(Debug)]
pub struct Rewound {
    pub plain: PlainFile,
    /// The backup with which it begins.
    pub base: PathBuf,
    /// Present if a moment was given.
    pub(crate) reached: Option<Reached>,
    /// Time up to which the log of its history is archived, if that was looked at.
    pub(crate) archived_unix_ms: Option<u64>,
}

impl Rewound {
    /// Without a moment, a location stands for its newest state, and a file only for itself. Copies
    /// lie on the file system of `near`. It warns if the operator may have meant another history.
    pub async fn of(
        source: &Path,
        flags: MomentFlags,
        identity: Option<Identity>,
        near: &Path,
    ) -> Result<Rewound> {
        let (source, moment) = Box::pin(or_newest(source, flags.get(), identity.clone())).await?;
        Box::pin(doubt(&source, identity.clone())).await.iter().for_each(|it| warning(it));
        if let Some(moment) = moment {
            let rewind = Rewind { moment, past: flags.past, identity, near };
            return Box::pin(rewind.run(&source)).await;
        }

        let plain = PlainFile::of(&source, identity, near).await?;
        Ok(Rewound { plain, base: source, reached: None, archived_unix_ms: None })
    }

    /// Returns the time in the name of the base, if a schedule has made it.
    pub(crate) fn made_unix_ms(&self) -> Option<u64> {
        Some(BackupName::of_file(NO_ID, self.base.file_name()?.to_str()?)?.time_unix_ms)
    }

    /// Says exactly where the state ends, if a moment was given.
    pub fn ending(&self) -> Option<String> {
        let Reached { last, time_unix_ms, next, unchecked } = self.reached?;
        let mut text = format!("The state ends at {last}");
        if time_unix_ms > 0 {
            text += &format!(", and its last command is from {}", stamp(time_unix_ms));
        }
        text.extend(next.map(|next| format!(". {next} and all later entries are left out")));
        if let Some(unchecked) = unchecked {
            text += &format!(
                ". The replies up to {unchecked} are NOT CHECKED, because the service's types have \
                 changed since. If `apply` has changed too, use the earlier build with --until \
                 {unchecked}"
            );
        }
        Some(text + ".")
    }
}

struct Rewind<'a> {
    moment: Moment,
    past: Option<NonZeroUsize>,
    identity: Option<Identity>,
    near: &'a Path,
}

impl Rewind<'_> {
    async fn run(&self, source: &Path) -> Result<Rewound> {
        let shown = source.display();
        let too_late =
            || format!("{shown} begins too late for {}; use an earlier backup", flag(self.moment));

        let Some(mut route) = Route::find(source, self.moment, self.identity.clone()).await? else {
            let input = Input::open(source).await?;
            ensure!(
                self.moment != Moment::Latest,
                "{shown} is not in the folder of its history, so it has no archived log. Name the \
                 original, or leave out --latest and --past"
            );
            let join = self.begin(input).await?.with_context(too_late)?;
            return self.finish(join, source.into(), Position::default()).await;
        };

        let mut refusal = too_late();
        for base in route.bases.clone() {
            route.list_from(&base, self.moment).await?;
            let identity = self.identity.as_ref();
            let one_past =
                match joinable(&mut route, &base, self.moment, self.past, identity).await? {
                    Joinable::All => None,
                    Joinable::Only(pieces) => Some(pieces),
                    Joinable::None(why) => {
                        refusal = why;
                        continue;
                    }
                };

            let name = route.history.name_of(&base);
            let Some(join) = self.begin(route.shelf.open(name.clone()).await?).await? else {
                continue;
            };

            if let Some(pieces) = one_past {
                route.history.keep_only(&base, pieces);
            }
            let end = route.history.end();
            let join = self.add_pieces(join, &mut route).await?;
            let file = route.shelf.path(&name);
            let rewound = self.finish(join, file.canonicalize().unwrap_or(file), end).await?;
            return Ok(Rewound { archived_unix_ms: route.history.archived_unix_ms(), ..rewound });
        }
        bail!(refusal)
    }

    async fn begin(&self, input: Input) -> Result<Option<Join>> {
        let (_, spool) = PlainFile::create(self.near)?;
        let identity = self.identity.clone();
        let moment = self.moment;
        let reading = spawn_blocking(move || {
            let name = input.name.clone();
            Ok(Join::begin(&mut input.decrypted(identity.as_ref())?, &name, moment, spool)?)
        });
        reading.await?
    }

    /// Adds pieces up to the moment or the first gap.
    async fn add_pieces(&self, mut join: Join, route: &mut Route) -> Result<Join> {
        let Route { shelf, history, .. } = route;
        while !join.is_complete() {
            let pieces = Vec::from_iter(history.pieces_after(join.reached().last).cloned());
            if pieces.is_empty() {
                break;
            }
            let files = Vec::from_iter(pieces.iter().map(|it| history.name_of(it)));
            let open = |file| AbortOnDropHandle::new(tokio::spawn(shelf.open(file)));
            let mut inputs =
                stream::iter(files).map(open).buffered(AHEAD).zip(stream::iter(pieces));

            while !join.is_complete()
                && let Some((input, piece)) = inputs.next().await
            {
                let identity = self.identity.clone();
                let input = input?;
                let adding = spawn_blocking(move || (add(&mut join, input, identity), join));
                let added;
                (added, join) = adding.await?;
                let Err(error) = added else { continue };

                // Another node may have stored the same entries.
                let last = join.reached().last;
                history.pieces.retain(|it| *it != piece);
                if history.pieces_after(last).next().is_some() {
                    break;
                }
                let fault = if is_damage(&error) { "is unusable" } else { "was not read" };
                return Err(error.context(format!("an archive segment {fault}. {}", advice(last))));
            }
        }
        Ok(join)
    }

    /// `end` is the last position that the history is known to have.
    async fn finish(&self, join: Join, base: PathBuf, end: Position) -> Result<Rewound> {
        let reached = join.reached();
        let Reached { last, time_unix_ms, next, .. } = reached;
        let is_at_time = self.moment == Moment::Until(Point::Time(time_unix_ms));
        if !join.is_complete() {
            check_no_gap(last, end)?;
            ensure!(
                self.moment == Moment::Latest || is_at_time,
                "the archived log does not reach {}: its last command is from {}. {}",
                flag(self.moment),
                stamp(time_unix_ms),
                advice(last)
            );
        }

        if let Some(Point::Position(wanted)) = self.moment.point() {
            let found = next.filter(|it| it.index == wanted.index).unwrap_or(last);
            ensure!(
                found == wanted,
                "this history has {found}, and no {wanted}; check the position"
            );
        }

        let (plain, mut file) = PlainFile::create(self.near)?;
        spawn_blocking(move || join.finish(&mut file)).await??;
        Ok(Rewound { plain, base, reached: Some(reached), archived_unix_ms: None })
    }
}

/// Blocks.
fn add(join: &mut Join, input: Result<Input>, identity: Option<Identity>) -> Result<()> {
    let input = input?;
    let name = input.name.clone();
    Ok(join.add(&mut input.decrypted(identity.as_ref())?, &name)?)
}

/// Fails if a chain ends at `last`, although its history goes on to `end`.
pub(super) fn check_no_gap(last: Position, end: Position) -> Result<()> {
    ensure!(
        last.index >= end.index,
        "an archive segment is missing after {last}, although the history goes on to {end}. {}",
        advice(last)
    );
    Ok(())
}

fn advice(last: Position) -> String {
    format!("The last position that can be restored from this backup is {last} (--until {last})")
}
