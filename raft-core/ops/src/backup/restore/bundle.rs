//! A backup and its pieces in one temporary file, for a script that has the store on one machine
//! and the private key on another.
//!
//! Each file follows a line with its size and name, and stays encrypted. An empty line ends them.

use std::fs::File;
use std::io::{self, BufRead, Read as _, Write as _};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, bail, ensure};
use raft_core::internal::contents::BackupOrigin;
use raft_core::internal::join::Moment;
use raft_core_base::disk::{Disk as _, RealDisk};
use tempfile::NamedTempFile;
use tokio::task::spawn_blocking;

use crate::backup::layout::names::BackupName;
use crate::backup::layout::piece_names::PieceName;
use crate::backup::layout::refusal::Refusal;
use crate::backup::restore::moment::MomentFlags;
use crate::backup::restore::pasts::{before_overlaps, concerned};
use crate::backup::restore::point_in_time::{Rewound, check_no_gap};
use crate::backup::restore::reach::Holding;
use crate::backup::restore::search::{Route, doubt, is_location, or_newest};
use crate::backup::store::encryption::Identity;
use crate::backup::store::input::{BUNDLE_MAGIC, Input};
use crate::cli::command_line::quoted;
use crate::cli::output::{line, warning};

/// More than the longest size and name.
const LINE_BYTES: u64 = 256;

/// Creates a bundle with all that a moment needs, as far as the names show that. Without a
/// moment, it takes the newest state of a location. A backup without an archived log is copied.
pub async fn pack(source: &Path, moment: Option<Moment>, file: &Path) -> Result<()> {
    Box::pin(pack_source(source, moment, file)).await.map_err(Refusal::without_commands)
}

async fn pack_source(source: &Path, moment: Option<Moment>, file: &Path) -> Result<()> {
    let location = source;
    let (source, moment) = or_newest(location, moment, None).await?;
    if moment.is_none() {
        check_is_newest(location, &source).await?;
    }
    doubt(&source, None).await.iter().for_each(|it| warning(it));
    if let Some(moment) = moment
        && let Some(route) = Route::find(&source, moment, None).await?
    {
        return pack_route(route, moment, file).await;
    }
    Input::open(&source).await?.save(None, file.into()).await
}

/// Fails if a directory has stood for the newest state, which is in `plain`, and another node's
/// directory goes further. A script restores only the copy, which has no neighbours.
async fn check_is_newest(directory: &Path, plain: &Path) -> Result<()> {
    let Some(origin) = directory.is_dir().then(|| BackupOrigin::of(plain).ok()).flatten() else {
        return Ok(());
    };
    let Some(reach) = Holding::of_backup(&origin).exceeded_beside(directory).await else {
        return Ok(());
    };
    bail!(
        "{} ends at {last}, and {} goes on to {}. To keep those writes, restore {}. To go back \
         without them, add --until {last}",
        directory.display(),
        reach.subject(),
        reach.last,
        quoted(&reach.arguments(false)),
        last = origin.summary().last
    )
}

async fn pack_route(mut route: Route, moment: Moment, file: &Path) -> Result<()> {
    // The first backup may turn out to be just after a time, and only the key can show that.
    let base = route.bases.iter().find(|it| moment.includes(it.last.index, it.time_unix_ms + 1000));
    let base = base.or(route.bases.last()).context("there is no backup")?.clone();
    route.list_from(&base, moment).await?;

    // Pieces that overlap may be of several pasts, which are restored from a backup before them.
    let earlier = before_overlaps(&mut route, &base).await?;
    route.list_from(&earlier, moment).await?;
    let mut pieces = concerned(&mut route, &earlier).await?;
    let Route { shelf, history, .. } = route;

    let mut last = base.last;
    let mut last_unix_ms = base.time_unix_ms;
    for piece in history.pieces_after(base.last) {
        last = piece.last;
        last_unix_ms = piece.time_unix_ms;
        if !moment.includes(last.index, last_unix_ms) {
            break;
        }
    }
    // The reader of the bundle cannot see what lies beyond a gap.
    if moment.includes(last.index.saturating_add(1), last_unix_ms) {
        check_no_gap(last, history.end())?;
    }

    pieces.retain(|it| it.after.index < last.index);

    // Scripts take the first name for that of the base.
    let size = |backup: &BackupName| shelf.inventory.0.get(&history.name_of(backup)).copied();
    let mut files = Vec::from([base, earlier].map(|it| (it.to_string(), size(&it).unwrap_or(0))));
    files.dedup();
    files.extend(pieces.iter().map(|it| (it.to_string(), it.bytes)));

    let mut bundle = NamedTempFile::new_in(file.with_file_name("."))?;
    bundle.write_all(BUNDLE_MAGIC)?;
    for (name, size) in files {
        writeln!(bundle, "{size} {name}")?;

        let mut input = shelf.open(history.name_of(&name)).await?;
        let mut to = bundle.as_file().try_clone()?;
        let copied = spawn_blocking(move || io::copy(&mut input.bytes, &mut to)).await??;
        ensure!(copied == size, "{name} has changed meanwhile; try again");
    }
    writeln!(bundle)?;
    bundle.persist_noclobber(file)?;
    Ok(())
}

/// Saves a moment as a plain backup, and prints where it ends. `source` may be a bundle. A file
/// without a moment is only copied.
pub async fn save(
    source: &Path,
    moment: MomentFlags,
    identity: Option<Identity>,
    file: PathBuf,
) -> Result<()> {
    if moment.get().is_none() && !is_location(source) {
        return Input::open(source).await?.save(identity, file).await;
    }

    let scratch = tempfile::tempdir_in(file.with_file_name("."))?;
    let mut from = source;
    if !is_location(source) {
        let mut input = Input::open(source).await?;
        if input.is_bundle {
            from = scratch.path();
            let directory = from.to_owned();
            spawn_blocking(move || unpack(&mut input.bytes, &directory)).await??;
        }
    }

    let rewound = Rewound::of(from, moment, identity, scratch.path()).await;
    let rewound = rewound.map_err(Refusal::without_commands)?;
    if !moment.goes_back() {
        check_is_newest(source, &rewound.plain.path).await?;
    }
    Input::open(&rewound.plain.path).await?.save(None, file).await?;
    rewound.ending().iter().for_each(|it| line(it));
    Ok(())
}

/// Blocks.
pub(in crate::backup) fn unpack(mut bundle: impl BufRead, directory: &Path) -> Result<()> {
    let damaged = "the copy of the archived log is damaged or cut short; try again";
    bundle.read_exact(&mut [0; BUNDLE_MAGIC.len()]).context(damaged)?;
    loop {
        let mut head = String::new();
        bundle.by_ref().take(LINE_BYTES).read_line(&mut head).context(damaged)?;
        if head == "\n" {
            return Ok(());
        }

        let (size, name) = head.trim_end().split_once(' ').context(damaged)?;
        let size: u64 = size.parse().context(damaged)?;
        // A name that is written anew cannot lead out of the directory.
        let backup = BackupName::parse(name).map(|it| it.to_string());
        let name = backup.or(PieceName::parse(name).map(|it| it.to_string())).context(damaged)?;

        let file = directory.join(name);
        if let Some(folder) = file.parent().filter(|it| !it.is_dir()) {
            // Only its owner can enter it, and so read the files.
            RealDisk.create_dir(folder)?;
        }
        let copied = io::copy(&mut bundle.by_ref().take(size), &mut File::create_new(file)?)?;
        ensure!(copied == size, damaged);
    }
}
