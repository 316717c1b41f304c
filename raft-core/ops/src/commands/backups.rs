//! `backups`: the list from which an operator chooses what to restore.

use std::path::Path;
use std::process::ExitCode;

use serde_json::json;
use telegraph_proto::diagnosis::with_causes;

use crate::backup::catalogue::{Backup, Content, installations};
use crate::backup::location::backups_below;
use crate::cli::output::{result, warning};
use crate::commands::backup::describe;
use crate::commands::particulars::Particulars;

/// Verifies and lists backups, the newest last. Fails if one is damaged, or there is none.
pub(super) fn list(of: &Particulars, path: &Path, as_json: bool) -> anyhow::Result<ExitCode> {
    let files = if path.is_dir() { backups_below(path)? } else { vec![path.into()] };
    anyhow::ensure!(
        !files.is_empty(),
        "no backup was found: {} has no file named *.backup; check the path",
        path.display()
    );
    let mut intact = Vec::new();
    for file in &files {
        match Backup::read(file, of.content) {
            Ok(backup) => intact.push(backup),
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
    }
    for (backup, number) in intact.iter().zip(numbers) {
        let Backup { file, summary, content, .. } = backup;
        let mut json = describe(file, summary);
        json["content"] = content.to_string().into();
        json["empty"] = matches!(content, Content::Empty(_)).into();
        json["installation"] = number.into();
        let origin = if count > 1 { format!("INSTALLATION {number}  ") } else { String::new() };
        let text = format!(
            "intact   {}  cluster {}  {}  {origin}{content}  {}",
            backup.time(),
            summary.cluster_id,
            summary.last,
            file.display()
        );
        result(as_json, &json, &text);
    }
    Ok(if intact.len() == files.len() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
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
