//! `backups`: the list from which an operator chooses what to restore.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::UNIX_EPOCH;

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use telegraph_proto::diagnosis::with_causes;

use crate::backup::catalogue::{Backup, Content, installations};
use crate::backup::encryption::Identity;
use crate::backup::history::History;
use crate::backup::inventory::BackupName;
use crate::backup::location::is_backup;
use crate::backup::shelf::{Shelf, is_location};
use crate::backup::source::{NoRoom, PlainFile, is_damage, is_encrypted_file, room_for_copy};
use crate::backup::store::is_url;
use crate::cli::output::{line, result, warning};
use crate::clock::{stamp, utc};
use crate::commands::backup::describe;
use crate::commands::particulars::Particulars;

struct Row {
    time_unix_ms: u64,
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
    let (files, histories) = find(path).await?;
    ensure!(
        !files.is_empty(),
        "no backup was found: {} has no file named *.backup; check the path",
        path.display()
    );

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
        warn_of_histories(&rows, &intact);
        print_chains(&histories);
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
    add_reach(&mut rows, &histories);
    rows.sort_by_key(|it| it.time_unix_ms);
    rows.iter().for_each(|row| result(as_json, &row.json, &row.text));
    Ok(if rows.len() == files.len() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Returns the backups at a path or URL with their sizes, and the histories with an archived log.
async fn find(path: &Path) -> Result<(BTreeMap<PathBuf, u64>, Vec<History>)> {
    if !is_location(path) {
        let bytes = path.metadata().map_or(0, |it| it.len());
        return Ok(([(path.into(), bytes)].into(), Vec::new()));
    }
    let mut shelf = Shelf::list(path).await?;
    let mut histories = shelf.histories();
    histories.retain(|it| !it.pieces.is_empty());
    histories.sort_by_key(History::end_unix_ms);
    shelf.files.retain(|file, _| is_backup(file));
    Ok((shelf.files, histories))
}

fn print_chains(histories: &[History]) {
    for history in histories {
        let folder = history.path(&history.id);
        let chains = history.chains();
        if chains.is_empty() {
            warning(&format!("{} has pieces of the log, but no backup.", folder.display()));
        }
        // A backup without pieces has only its own moment, and its own row.
        for chain in chains.iter().filter(|it| it.first != it.last) {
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
                "a piece of the log in {} is missing after {}. If the cluster runs, use `backup \
                 --scheduled`.",
                folder.display(),
                chain.last
            ));
        }
    }
}

/// Tells scripts how far the archived log continues each backup.
fn add_reach(rows: &mut [Row], histories: &[History]) {
    for history in histories {
        let chains = history.chains();
        for backup in &history.backups {
            let file = history.path(backup);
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
    Row { time_unix_ms: summary.time_unix_ms, json, text }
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
    let time_unix_ms = named_unix_ms.unwrap_or(modified_unix_ms);
    let time = match time_unix_ms {
        0 => "(time unknown)".into(),
        changed if named_unix_ms.is_none() => {
            format!("(time unknown, file changed {})", utc(changed).format("%FT%TZ"))
        }
        known => utc(known).format("%FT%TZ").to_string(),
    };
    let kind = if is_encrypted { "encrypted" } else { "not encrypted" };
    let text = format!("stored   {time}  {origin}{bytes} bytes, {kind}, not verified  {shown}");
    Row { time_unix_ms, json, text }
}

fn warn_of_histories(rows: &[Row], intact: &[Backup]) {
    let listed = rows.iter().filter_map(|it| it.json["history"].as_str().map(String::from));
    let fetched = intact.iter().filter(|it| is_url(&it.file));
    let fetched = fetched.filter_map(|it| Some(BackupName::parse(it.file.to_str()?)?.history));
    let histories = BTreeSet::from_iter(listed.chain(fetched));
    if histories.len() > 1 {
        warning(&format!(
            "these backups are of {} histories. Each restore or recovery begins one, and so does \
             an empty reinstallation, whose positions count from I1 again. One cluster can also \
             have several, if a directory got its first backup after the members had changed.",
            histories.len()
        ));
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
