//! Backups at intervals, of which the newest are kept. Only intact backups of this cluster are
//! counted or deleted: those of a lost cluster may be the only copy of its data.

use std::collections::HashSet;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};
use std::{fs, io};

use raft_core::error::ReadError;
use raft_core::live_backup::PendingBackup;
use raft_core::offline::backup::verify_backup;
use raft_core::{Node, Position};
use raft_core_base::disk::{Disk as _, RealDisk, Replacement};
use tokio::task::spawn_blocking;
use tokio::time::{sleep, timeout};

use crate::backup::layout::names::beyond_periods;
use crate::backup::layout::plaintext;
use crate::backup::scheduler::findings::{OF_DIRECTORY, Requests, Shared};
use crate::clock;

/// End of the names of backups. The time before it sorts them by age.
const EXTENSION: &str = ".backup";

/// Form of the time, with a 0 for each digit.
const TIME_FORM: &str = "00000000T000000Z";

/// Extensions of an unfinished backup, in this version and in earlier ones.
const UNFINISHED: [&str; 2] = [Replacement::EXTENSION, "partial"];

/// Age at which an unfinished backup counts as abandoned.
const ABANDONED_AFTER: Duration = Duration::from_secs(24 * 3600);

/// Maximum time to wait until this node knows everything that was acknowledged. That takes
/// two round trips, of at most 2 s each.
pub(super) const READ_TIMEOUT: Duration = Duration::from_secs(10);

/// Pause before a failed backup is tried again.
pub(super) const RETRY_PAUSE: Duration = Duration::from_secs(60);

/// Pause between two looks at the members while this node is not listed completely.
const LISTED_PAUSE: Duration = Duration::from_millis(100);

/// Backups at intervals.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BackupSchedule {
    /// Directory of the backups. Other files in it are left alone.
    pub directory: PathBuf,
    /// Time between two backups; at least a minute.
    pub every: Duration,
    /// Number of periods whose backups are kept; at least 1.
    pub keep: usize,
}

/// Findings about the files of the directory, so that each is read or reported only once.
#[derive(Default)]
struct Checked {
    /// Intact backups of this cluster, with the times of their last changes.
    own: HashSet<(PathBuf, SystemTime)>,
    reported: HashSet<PathBuf>,
    /// Time of the newest backup, since 1970.
    newest: Option<Duration>,
}

/// Makes backups until it is dropped. A restart does not change when the next one is due.
/// The names of the files begin with `name`.
pub(super) async fn run(shared: &Shared, schedule: BackupSchedule, node: Node, name: &str) {
    let prefix = format!("{name}-");
    // A node that belongs to no cluster yet has nothing to save.
    while node.status().applied.index == 0 {
        sleep(LISTED_PAUSE).await;
    }
    // A backup is recognised by the incarnations in it, which a restored cluster has yet to list.
    let listed = async {
        while node.members().iter().all(|it| it.incarnation.is_none()) || node.members().changing {
            sleep(LISTED_PAUSE).await;
        }
    };
    let _ = timeout(READ_TIMEOUT, listed).await;
    let mut checked = Checked::default();
    loop {
        let mut requests = shared.begin_round();
        let outcome = make_if_due(&schedule, &node, &prefix, &mut checked, &mut requests).await;
        let directory = &schedule.directory;
        let attempt = format!("make a backup in {}", directory.display());
        if let Some(error) = node.task_errors().record(OF_DIRECTORY.backups, &attempt, &outcome) {
            log_failure(directory, error);
        }
        let pause = outcome.unwrap_or_else(|error| {
            requests.answer(&Err(error));
            RETRY_PAUSE
        });

        shared.findings().newest_unix_ms = checked.newest.map(|it| it.as_millis() as u64);
        shared.findings().busy_since = None;
        let _ = timeout(pause, shared.wake.notified()).await;
    }
}

/// Makes a backup if one is due, and returns the time until the next one.
async fn make_if_due(
    schedule: &BackupSchedule,
    node: &Node,
    prefix: &str,
    checked: &mut Checked,
    requests: &mut Requests,
) -> Result<Duration, String> {
    plaintext::check_directory(&schedule.directory).await.map_err(|error| format!("{error:#}"))?;

    let (directory, mut known) = (schedule.directory.clone(), std::mem::take(checked));
    let ours = (node.clone(), prefix.to_owned());
    let listing =
        spawn_blocking(move || (backups_in(&directory, &ours.0, &ours.1, &mut known), known));
    let (existing, known) = listing.await.map_err(|error| error.to_string())?;
    *checked = known;
    let existing = existing.map_err(|error| error.to_string())?;
    if let Some((_, made)) = existing.last() {
        checked.newest = made.duration_since(SystemTime::UNIX_EPOCH).ok();
        // The clock was ahead if the last backup is from the future.
        let rest = made.elapsed().ok().and_then(|age| schedule.every.checked_sub(age));
        if let Some(rest) = rest.filter(|rest| !rest.is_zero())
            && requests.is_empty()
        {
            return Ok(rest);
        }
    }
    let backup = begin(node).await?;
    let name = || {
        let time = clock::utc(clock::unix_ms()).strftime("%Y%m%dT%H%M%S");
        schedule.directory.join(format!("{prefix}{time}Z{EXTENSION}"))
    };
    // A request can come within the second of the last backup.
    if existing.iter().any(|(path, _)| *path == name()) {
        sleep(Duration::from_secs(1)).await;
    }
    let path = name();
    let made = backup.save(&path).await.map_err(|error| error.to_string())?;
    checked.newest = Some(Duration::from_millis(made.time_unix_ms));
    log_made(&path, made.last);

    let newest_first =
        [(path.clone(), SystemTime::now())].into_iter().chain(existing.into_iter().rev());
    let period_of = |(_, made): &(PathBuf, SystemTime)| {
        let since_1970 = made.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
        (since_1970.as_millis() / schedule.every.as_millis()) as u64
    };
    let surplus = beyond_periods(newest_first, period_of, schedule.keep);
    let deleted = surplus.iter().rev().try_for_each(|(old, _)| {
        fs::remove_file(old).map_err(|error| format!("{}: {error}", old.display()))
    });
    let task = OF_DIRECTORY.retention;
    if let Some(error) = node.task_errors().record(task, "delete an old backup", &deleted) {
        log_problem(task, error);
    }
    requests.answer(&Ok(path));
    Ok(schedule.every)
}

/// Begins a scheduled backup. An outdated or fenced replica must not displace good ones.
pub(super) async fn begin(node: &Node) -> Result<PendingBackup, String> {
    if node.internal().is_fenced() {
        return Err(ReadError::Fenced.to_string());
    }
    let backup = Box::pin(node.begin_fresh_backup(READ_TIMEOUT)).await;
    let backup = backup.map_err(|error| error.to_string())?;
    if let Some(why) = backup.unconfirmed() {
        return Err(why.to_string());
    }
    if let Some(why) = backup.why_no_image() {
        tracing::warn!(
            why,
            "this backup has the last snapshot and the log, which a restore applies again"
        );
    }
    Ok(backup)
}

pub(super) fn log_made(path: &Path, last: Position) {
    tracing::info!(path = %path.display(), %last, "made a backup");
}

pub(super) fn log_failure(directory: &Path, error: &str) {
    tracing::error!(
        directory = %directory.display(),
        error,
        "failed to make a backup; retrying every minute. If this repeats, check the directory's \
         permissions and free space"
    );
}

/// Logs that the archiving of the log or the retention fails. The error says which, and where.
pub(super) fn log_problem(task: &str, error: &str) {
    tracing::error!(task, error, "backups have a problem; see `status`");
}

/// Returns the backups in a directory with their times, oldest first. Those from the future come
/// before all others: the clock was ahead when they were made, and they are older. Creates the
/// directory if it is missing, and deletes abandoned backups.
fn backups_in(
    directory: &Path,
    node: &Node,
    prefix: &str,
    checked: &mut Checked,
) -> io::Result<Vec<(PathBuf, SystemTime)>> {
    RealDisk.create_dir(directory)?;
    let mut found = Vec::new();
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        let name = entry.file_name();
        let name = name.to_string_lossy();
        let begun = name.rsplit_once('.').filter(|(_, end)| UNFINISHED.contains(end));
        if !is_backup(prefix, begun.map_or(&name, |(name, _)| name)) {
            continue;
        }
        let (path, metadata) = (entry.path(), entry.metadata()?);
        let file = (path.clone(), metadata.modified()?);
        if begun.is_some() {
            let is_abandoned = file.1.elapsed().is_ok_and(|age| age > ABANDONED_AFTER);
            let is_own =
                || metadata.len() == 0 || node.internal().owns_backup(&path).unwrap_or(false);
            if is_abandoned && metadata.is_file() && is_own() {
                fs::remove_file(path)?;
            }
        } else if !checked.own.contains(&file)
            && let Err(why) = check(&path, &metadata, node)
        {
            if checked.reported.insert(path.clone()) {
                tracing::warn!(
                    path = %path.display(),
                    why,
                    "the backup schedule neither counts nor deletes this file. If it is of another \
                     cluster, as after a restore, it may be intact; check it with `backups`"
                );
            }
        } else {
            found.push(file);
        }
    }
    checked.own = found.iter().cloned().collect();
    let now = SystemTime::now();
    found.sort_by_cached_key(|(path, made)| (*made <= now, path.clone()));
    Ok(found)
}

/// Fails with the reason if a file is not an intact backup of this cluster.
fn check(path: &Path, metadata: &fs::Metadata, node: &Node) -> Result<(), String> {
    if !metadata.is_file() {
        return Err("it is not an ordinary file".into());
    }
    if !node.internal().owns_backup(path).map_err(|error| error.to_string())? {
        return Err(
            "it is a backup of another cluster, or of members that have all been replaced".into()
        );
    }
    verify_backup(path).map(drop).map_err(|error| error.to_string())
}

/// Returns `true` if a file has a name that [`run`] gives. Others are not deleted.
fn is_backup(prefix: &str, name: &str) -> bool {
    let time = name.strip_prefix(prefix).and_then(|name| name.strip_suffix(EXTENSION));
    time.is_some_and(|time| time.replace(|digit: char| digit.is_ascii_digit(), "0") == TIME_FORM)
}
