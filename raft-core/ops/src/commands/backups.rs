//! `backups`: the list from which an operator chooses what to restore.

use std::collections::{BTreeMap, BTreeSet};
use std::env::temp_dir;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::UNIX_EPOCH;

use anyhow::{Context as _, Result, ensure};
use rustix::fs::{Access, access};
use serde_json::{Value, json};
use telegraph_proto::diagnosis::with_causes;

use crate::backup::catalogue::{Backup, Content, installations};
use crate::backup::encryption::Identity;
use crate::backup::inventory::BackupName;
use crate::backup::location::{backups_below, is_backup};
use crate::backup::source::{NoRoom, PlainFile, is_encrypted_file};
use crate::backup::store::{Store, is_url};
use crate::cli::output::{result, warning};
use crate::clock::utc;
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
    let files = find(path).await?;
    ensure!(
        !files.is_empty(),
        "no backup was found: {} has no file named *.backup; check the path",
        path.display()
    );
    let mut intact = Vec::new();
    let mut rows = Vec::new();
    for (file, bytes) in &files {
        if (is_url(file) && file != path) || (identity.is_none() && is_encrypted_file(file)) {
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
                let json = json!({ "file": file, "error": why });
                result(as_json, &json, &format!("UNUSABLE {file}: {why}"));
            }
        }
    }
    intact.sort_by_key(|it| it.summary.time_unix_ms);
    let numbers = installations(&intact);
    let count = numbers.iter().copied().max().unwrap_or_default();
    // The warnings come first, because scripts take the newest file from the last line.
    if !as_json {
        warn(&intact, count);
        warn_of_histories(&rows);
    }
    rows.extend(intact.iter().zip(numbers).map(|(backup, number)| verified(backup, number, count)));
    rows.sort_by_key(|it| it.time_unix_ms);
    rows.iter().for_each(|row| result(as_json, &row.json, &row.text));
    Ok(if rows.len() == files.len() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Returns a writable directory, also in a container that has no `/tmp`.
fn room_for_copy(original: &Path) -> PathBuf {
    let candidates = [temp_dir(), original.with_file_name("."), "/dev/shm".into()];
    candidates.into_iter().find(|it| access(it, Access::WRITE_OK).is_ok()).unwrap_or_else(temp_dir)
}

/// Returns the backups at a path or URL, with their sizes.
async fn find(path: &Path) -> Result<BTreeMap<PathBuf, u64>> {
    if is_url(path) && !is_backup(path) {
        let all = Store::open(path)?.list().await.with_context(|| path.display().to_string())?;
        let named = all.into_iter().map(|(name, bytes)| (path.join(name), bytes));
        return Ok(named.filter(|(url, _)| is_backup(url)).collect());
    }
    let files = if path.is_dir() { backups_below(path)? } else { vec![path.into()] };
    Ok(files.iter().map(|it| (it.clone(), it.metadata().map_or(0, |it| it.len()))).collect())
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

fn warn_of_histories(rows: &[Row]) {
    let histories = BTreeSet::from_iter(rows.iter().filter_map(|it| it.json["history"].as_str()));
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
