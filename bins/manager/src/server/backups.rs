//! Backups at intervals, of which the newest are kept.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime};
use std::{fs, io};

use raft_core::{Node, ReadLevel};
use raft_core_disk::{Disk as _, RealDisk};
use tokio::task::spawn_blocking;
use tokio::time::sleep;

use crate::clock;
use crate::config::BackupSchedule;
use crate::metrics::Metrics;

/// Beginning and end of the names of backups. The time between them sorts them by age.
const NAME: (&str, &str) = ("telegraph-", ".backup");

/// Form of the time, with a 0 for each digit.
const TIME_FORM: &str = "00000000T000000Z";

/// End of the name of an unfinished backup.
const UNFINISHED: &str = ".partial";

/// Age at which an unfinished backup counts as abandoned.
const ABANDONED_AFTER: Duration = Duration::from_secs(24 * 3600);

/// Maximum time to wait until this manager knows everything that was acknowledged.
const READ_TIMEOUT: Duration = Duration::from_secs(10);

/// Pause before a failed backup is tried again.
const RETRY_PAUSE: Duration = Duration::from_secs(60);

/// Makes backups until the manager stops. A restart does not change when the next one is due.
pub(super) async fn run(schedule: BackupSchedule, node: Node, metrics: Arc<Metrics>) {
    let (mut is_reported, mut status) = (false, node.watch_status());
    // A manager that belongs to no cluster yet has nothing to save.
    if status.wait_for(|status| status.applied.index > 0).await.is_err() {
        return;
    }
    loop {
        match make_if_due(&schedule, &node, &metrics).await {
            Ok(pause) => {
                is_reported = false;
                sleep(pause).await;
            }
            Err(error) => {
                if !std::mem::replace(&mut is_reported, true) {
                    let directory = schedule.directory.display();
                    tracing::error!(%directory, error, "there is no new backup: tried each minute");
                }
                sleep(RETRY_PAUSE).await;
            }
        }
    }
}

/// Makes a backup if one is due, and returns the time until the next one.
async fn make_if_due(
    schedule: &BackupSchedule,
    node: &Node,
    metrics: &Metrics,
) -> Result<Duration, String> {
    let directory = schedule.directory.clone();
    let existing = spawn_blocking(move || backups_in(&directory)).await;
    let existing = existing.map_err(|error| error.to_string())?;
    let existing = existing.map_err(|error| error.to_string())?;
    if let Some((_, made)) = existing.last() {
        metrics.last_backup.set(made.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default());
        // The clock was ahead if the last backup is from the future.
        let rest = made.elapsed().ok().and_then(|age| schedule.every.checked_sub(age));
        if let Some(rest) = rest.filter(|rest| !rest.is_zero()) {
            return Ok(rest);
        }
    }
    let current = node.wait_for_read(ReadLevel::Linearizable, READ_TIMEOUT).await;
    current.map_err(|error| error.to_string())?;
    let now = clock::rfc3339(clock::unix_ms()).replace(['-', ':'], "");
    let time = now.split('.').next().unwrap_or_default();
    let path = schedule.directory.join(format!("{}{time}Z{}", NAME.0, NAME.1));
    let made = node.backup(&path).await.map_err(|error| error.to_string())?;
    metrics.last_backup.set(Duration::from_millis(made.time_unix_ms));
    tracing::info!(path = %path.display(), last = %made.last, "a backup was made");
    let surplus = (existing.len() + 1).saturating_sub(schedule.keep);
    for (old, _) in existing.iter().take(surplus) {
        fs::remove_file(old).map_err(|error| format!("{}: {error}", old.display()))?;
    }
    Ok(schedule.every)
}

/// Returns the backups in a directory with their times, oldest first. Those from the future come
/// before all others: the clock was ahead when they were made, and they are older. Creates the
/// directory if it is missing, and deletes abandoned backups.
fn backups_in(directory: &Path) -> io::Result<Vec<(PathBuf, SystemTime)>> {
    RealDisk.create_dir(directory)?;
    let mut found = Vec::new();
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        let name = entry.file_name();
        let name = name.to_string_lossy();
        let finished = name.strip_suffix(UNFINISHED);
        if !is_backup(finished.unwrap_or(&name)) {
            continue;
        }
        let modified = entry.metadata()?.modified()?;
        if finished.is_none() {
            found.push((entry.path(), modified));
        } else if modified.elapsed().is_ok_and(|age| age > ABANDONED_AFTER) {
            fs::remove_file(entry.path())?;
        }
    }
    let now = SystemTime::now();
    found.sort_by_cached_key(|(path, made)| (*made <= now, path.clone()));
    Ok(found)
}

/// Returns `true` if a file has a name that [`run`] gives. Others are not deleted.
fn is_backup(name: &str) -> bool {
    let time = name.strip_prefix(NAME.0).and_then(|name| name.strip_suffix(NAME.1));
    time.is_some_and(|time| time.replace(|digit: char| digit.is_ascii_digit(), "0") == TIME_FORM)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_abandoned_backups_of_the_schedule_are_deleted() {
        let directory = tempfile::tempdir().unwrap();
        let create = |name: &str, age: Duration| {
            let file = fs::File::create(directory.path().join(name)).unwrap();
            file.set_modified(SystemTime::now() - age).unwrap();
        };
        let day = Duration::from_secs(24 * 3600);
        for (name, age) in [
            ("telegraph-20260102T030405Z.backup", day * 7),
            ("telegraph-20260103T030405Z.backup", day),
            ("telegraph-before-upgrade.backup", day * 9),
            ("telegraph-20260104T030405Z.backup.partial", day * 2),
            ("telegraph-20260105T030405Z.backup.partial", Duration::ZERO),
            ("notes.partial", day * 9),
        ] {
            create(name, age);
        }
        let found = backups_in(directory.path()).unwrap();
        let names: Vec<_> = found.iter().filter_map(|(path, _)| path.file_name()).collect();
        let kept = ["telegraph-20260102T030405Z.backup", "telegraph-20260103T030405Z.backup"];
        assert_eq!(names, kept);
        // Made while the clock was ahead.
        let future = fs::File::create(directory.path().join("telegraph-20990101T000000Z.backup"));
        future.unwrap().set_modified(SystemTime::now() + day).unwrap();
        let found = backups_in(directory.path()).unwrap();
        assert!(found[0].0.ends_with("telegraph-20990101T000000Z.backup"), "deleted first");
        assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 6);
    }
}
