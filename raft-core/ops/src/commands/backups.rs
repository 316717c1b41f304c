//! `backups`: the list from which an operator chooses what to restore.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::UNIX_EPOCH;

use anyhow::{Result, ensure};
use raft_core::internal::join::Moment;
use serde_json::{Value, json};
use telegraph_proto::diagnosis::with_causes;

use crate::backup::layout::choice::{choose, histories};
use crate::backup::layout::names::BackupName;
use crate::backup::layout::refusal::Refusal;
use crate::backup::restore::contents::{Backup, Content, installations};
use crate::backup::restore::search::{Shelf, is_location};
use crate::backup::store::directory::{backups_below, is_backup};
use crate::backup::store::encryption::Identity;
use crate::backup::store::input::{NoRoom, PlainFile, is_damage, is_encrypted_file, room_for_copy};
use crate::backup::store::is_url;
use crate::cli::output::{line, result, warning};
use crate::clock::{stamp, utc};
use crate::commands::backup::describe;
use crate::commands::particulars::Particulars;
use crate::exit::NoBackup;

struct Row {
    time_unix_ms: u64,
    /// Orders the backups whose time is unknown among themselves.
    modified_unix_ms: u64,
    json: Value,
    text: String,
}

/// Verifies and lists backups, the newest last. Fails if one is damaged, or there is none.
pub(super) async fn list(
    of: &Particulars,
    path: &Path,
    identity: Option<Identity>,
    as_json: bool,
) -> Result<ExitCode> {
    let (files, shelf) = Box::pin(find(path, identity.clone())).await?;
    ensure!(!files.is_empty(), NoBackup(path.to_owned()));

    // A key that opens nothing must not pass, and to download all objects would take too long.
    let newest = files.keys().max_by_key(|file| unopened(file, 0).time_unix_ms);
    let is_fetched = |file: &PathBuf| file == path || (identity.is_some() && Some(file) == newest);
    let mut intact = Vec::new();
    let mut rows = Vec::new();
    for (file, bytes) in &files {
        if (is_url(file) && !is_fetched(file)) || (identity.is_none() && is_encrypted_file(file)) {
            rows.push(unopened(file, *bytes));
            continue;
        }
        let plain = PlainFile::of(file, identity.clone(), &room_for_copy(file)).await;
        match plain.and_then(|plain| Backup::read(&plain.path, of.content)) {
            Err(error) if error.is::<NoRoom>() => return Err(error.context("set TMPDIR")),
            Ok(backup) => intact.push(backup.named(file)),
            Err(error) => {
                let file = file.to_string_lossy();
                let why = with_causes(error.as_ref());
                let json = json!({ "file": file, "error": why, "damaged": is_damage(&error) });
                let mark = if is_damage(&error) { "UNUSABLE" } else { "NOT READ" };
                result(as_json, &json, &format!("{mark} {file}: {why}"));
            }
        }
    }

    intact.sort_by_key(|it| it.summary.time_unix_ms);
    let numbers = installations(&intact);
    let count = numbers.iter().copied().max().unwrap_or_default();
    // The warnings come first, because scripts take the newest file from the last line.
    if !as_json {
        warn(&intact, count);
        if let Some(shelf) = &shelf {
            Box::pin(warn_of_histories(path, shelf, is_url(path) || !rows.is_empty())).await;
            print_chains(path, shelf);
        }
    }
    for (backup, number) in intact.iter().zip(numbers) {
        let mut row = verified(backup, number, count);
        if is_url(&backup.file) && backup.file != path {
            let listed = unopened(&backup.file, files[&backup.file]).json;
            for key in ["bytes", "encrypted", "history"] {
                row.json[key] = listed[key].clone();
            }
        }
        rows.push(row);
    }
    shelf.iter().for_each(|it| add_reach(&mut rows, it));
    rows.sort_by_key(|it| (it.time_unix_ms, it.modified_unix_ms));
    if !as_json {
        warn_of_undated(&rows);
    }
    rows.iter().for_each(|row| result(as_json, &row.json, &row.text));
    Ok(if rows.len() == files.len() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Returns the backups at a path or URL with their sizes, and all that a location holds.
async fn find(
    path: &Path,
    identity: Option<Identity>,
) -> Result<(BTreeMap<PathBuf, u64>, Option<Shelf>)> {
    let with_size = |file: PathBuf| {
        let bytes = file.metadata().map_or(0, |it| it.len());
        (file, bytes)
    };
    if !is_location(path) {
        return Ok(([with_size(path.into())].into(), None));
    }

    let mut shelf = Shelf::list(path, identity).await?;
    shelf.list_chains().await?;
    shelf.histories.sort_by_key(|it| it.end_unix_ms());
    let mut files = BTreeMap::new();
    if is_url(path) {
        files.extend(shelf.inventory.0.iter().map(|(name, bytes)| (shelf.path(name), *bytes)));
        files.retain(|file, _| is_backup(file));
    } else {
        files.extend(backups_below(path)?.into_iter().map(with_size));
    }
    Ok((files, Some(shelf)))
}

fn print_chains(location: &Path, shelf: &Shelf) {
    let mut has_chains = false;
    for history in shelf.histories.iter().filter(|it| !it.pieces.is_empty()) {
        let folder = history.path(location);
        let chains = history.chains();
        if chains.is_empty() {
            warning(&format!("{} has archive segments, but no backup.", folder.display()));
        }
        // A backup without pieces has only its own moment, and its own row.
        for chain in chains.iter().filter(|it| it.first != it.last) {
            has_chains = true;
            line(&format!(
                "log      any moment from {} ({}) to {} ({})  {}",
                stamp(chain.first_unix_ms),
                chain.first,
                stamp(chain.last_unix_ms),
                chain.last,
                folder.display()
            ));
        }
        if let Some(chain) = chains.last().filter(|it| it.last < history.end()) {
            warning(&format!(
                "an archive segment in {} is missing after {}. If the cluster runs, use `backup \
                 --scheduled`.",
                folder.display(),
                chain.last
            ));
        }
    }

    if has_chains {
        line("note     these times are rounded down. For the end of a chain, give its position");
    }
    if let Some(stray) = shelf.strays().first() {
        let stray = shelf.path(stray);
        warning(&format!(
            "some archive segments belong to no history, such as {}.",
            stray.display()
        ));
    }
}

/// Tells scripts how far the archived log continues each backup.
fn add_reach(rows: &mut [Row], shelf: &Shelf) {
    for history in shelf.histories.iter().filter(|it| !it.pieces.is_empty()) {
        let chains = history.chains();
        for backup in &history.backups {
            let file = shelf.path(&history.name_of(backup));
            let row = rows.iter_mut().find(|it| it.json["file"].as_str() == file.to_str());
            if let Some((row, chain)) = row.zip(chains.iter().rfind(|it| it.first <= backup.last)) {
                row.json["restorable_until"] = json!({
                    "term": chain.last.term,
                    "index": chain.last.index,
                    "time_unix_ms": chain.last_unix_ms,
                });
            }
        }
    }
}

fn verified(backup: &Backup, number: usize, installations: usize) -> Row {
    let Backup { file, summary, content, .. } = backup;
    let mut json = describe(file, summary);
    json["content"] = content.to_string().into();
    json["empty"] = matches!(content, Content::Empty(_)).into();
    json["installation"] = number.into();
    let origin = if installations > 1 { format!("INSTALLATION {number}  ") } else { String::new() };
    let text = format!(
        "intact   {}  cluster {}  {}  {origin}{content}  {}",
        backup.time(),
        summary.cluster_id,
        summary.last,
        file.display()
    );
    Row { time_unix_ms: summary.time_unix_ms, modified_unix_ms: 0, json, text }
}

/// Describes a backup by its name, which says less if a person has chosen it.
fn unopened(file: &Path, bytes: u64) -> Row {
    let shown = file.to_string_lossy();
    let is_encrypted = !is_url(file) || shown.ends_with(".age");
    let modified = file.metadata().and_then(|it| it.modified()).unwrap_or(UNIX_EPOCH);
    let modified_unix_ms =
        modified.duration_since(UNIX_EPOCH).map_or(0, |it| it.as_millis() as u64);
    let mut named_unix_ms = None;
    let mut json = json!({ "file": shown, "bytes": bytes, "encrypted": is_encrypted });
    let mut origin = String::new();
    if let Some(name) = BackupName::parse(&shown) {
        named_unix_ms = Some(name.time_unix_ms);
        origin = format!("history {}  {}  ", name.history, name.last);
        json["history"] = name.history.into();
        json["last"] = json!({ "term": name.last.term, "index": name.last.index });
    }
    json["time_unix_ms"] = named_unix_ms.unwrap_or_default().into();
    let time = match (named_unix_ms, modified_unix_ms) {
        (Some(known), _) => utc(known).strftime("%FT%TZ").to_string(),
        (None, 0) => "(time unknown)".into(),
        (None, changed) => {
            format!("(time unknown, file changed {})", utc(changed).strftime("%FT%TZ"))
        }
    };
    let kind = if is_encrypted { "encrypted" } else { "not encrypted" };
    let text = format!("stored   {time}  {origin}{bytes} bytes, {kind}, not verified  {shown}");
    // A copy gives a file a new date, which must not put it after a backup whose time is known.
    match named_unix_ms {
        Some(time_unix_ms) => Row { time_unix_ms, modified_unix_ms: 0, json, text },
        None => Row { time_unix_ms: 0, modified_unix_ms, json, text },
    }
}

/// The rows of backups that were verified show their cluster, and the others do not.
async fn warn_of_histories(location: &Path, shelf: &Shelf, has_unverified: bool) {
    let count = histories(&shelf.copies()).len();
    if count > 1 && has_unverified {
        warning(&format!(
            "these backups are of {count} histories. Each restore or recovery begins one, and so \
             does an empty reinstallation, whose positions count from I1 again."
        ));
    }

    let copies = shelf.copies_for_newest().await;
    if !copies.is_empty()
        && let Err(doubt) = choose(&copies, Moment::Latest)
    {
        let refusal = Refusal::without_commands(Refusal::new(location, doubt).into());
        warning(&format!("{refusal}."));
    }
}

fn warn(oldest_first: &[Backup], installations: usize) {
    if installations > 1 {
        warning(&format!(
            "these backups are from {installations} installations that do not share their data. \
             A later one may have started empty after a loss."
        ));
    }
    if oldest_first.last().is_some_and(|it| !it.content.is_data())
        && let Some(better) = oldest_first.iter().rfind(|it| it.content.is_data())
    {
        warning(&format!(
            "the last backup has no usable data. The newest backup with data is {better}."
        ));
    }
}

/// A backup of unknown time is listed first, even if it has just been made.
fn warn_of_undated(oldest_first: &[Row]) {
    let Some(last) = oldest_first.last().filter(|it| it.time_unix_ms > 0) else { return };
    let undated = oldest_first.iter().rfind(|it| it.modified_unix_ms > last.time_unix_ms);
    if let Some(file) = undated.and_then(|it| it.json["file"].as_str()) {
        warning(&format!(
            "{file} may be newer than the last backup of this list. It is listed earlier, because \
             its time cannot be read without the key."
        ));
    }
}
