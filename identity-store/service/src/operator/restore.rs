//! A new cluster from a backup, or from the data of one manager.

use std::path::Path;

use raft_core::offline::recover::{Recovered, recover_only};
use raft_core::offline::restore::{Restore, Restored, restore};
use raft_core_ops::admin::socket::{REMOVED, SOCKET};
use raft_core_ops::backup::request::BACKED_UP;
use raft_core_ops::backup::restore::{self as shared, HoldGuard, RivalGuard, give_to_owner};
use rustix::process::geteuid;

use crate::admin::Act;
use crate::config::ManagerConfig;
use crate::config::program::PROGRAM;
use crate::storage::data_dir::{KEY_LOG_HEAD, VIEW};

/// Returns the member to restore.
pub fn wanted(config: ManagerConfig, attempt: u64) -> Restore {
    shared::wanted(config.node, attempt)
}

/// Fails if another cluster may run at the addresses that the settings lead to.
pub async fn check_for_rivals(
    guard: RivalGuard,
    config: &ManagerConfig,
    file: &Path,
    wanted: &Restore,
) -> anyhow::Result<()> {
    Box::pin(guard.check(PROGRAM, &config.node, file, wanted)).await
}

/// Keeps or lifts the hold of a restored manager. Returns a note if it will wait for others.
pub fn settle_hold(guard: HoldGuard, config: &ManagerConfig) -> anyhow::Result<Option<String>> {
    guard.settle(PROGRAM, &config.node)
}

/// Creates a manager's data directory from a backup. Blocks.
pub fn from_backup(file: &Path, wanted: &Restore, warn: fn(&str)) -> anyhow::Result<Restored> {
    let shown = file.display();
    anyhow::ensure!(
        !file.is_dir(),
        "{shown} is a directory: `backups {shown}` lists its files; name one of them"
    );
    let restored = restore(file, wanted)?;
    record(&wanted.data_dir, "restore", file.display().to_string(), warn);
    give_to_owner(&wanted.data_dir, &[])?;
    Ok(restored)
}

/// Returns the addresses at which other managers answer.
pub async fn running_others(config: &ManagerConfig) -> Vec<String> {
    shared::running_others(&config.node).await
}

/// Turns the data of one manager into a new cluster. Blocks. Call it only if [`running_others`]
/// finds none.
pub fn from_survivor(wanted: &Restore, warn: fn(&str)) -> anyhow::Result<Recovered> {
    let mut recovered = recover_only(wanted, &[VIEW, KEY_LOG_HEAD, SOCKET, REMOVED, BACKED_UP])?;
    // It goes on in the new cluster.
    recovered.left.retain(|path| !path.ends_with("audit.log"));
    record(&wanted.data_dir, "recover", String::new(), warn);
    give_to_owner(&wanted.data_dir, &recovered.left)?;
    Ok(recovered)
}

/// Records the act that has made a data directory.
fn record(data_dir: &Path, act: &'static str, subject: String, warn: fn(&str)) {
    let act = Act::new(act, subject, Some(geteuid().as_raw()), Some(std::process::id()));
    if let Err(error) = act.record(data_dir, "done") {
        warn(&format!("failed to record this in audit.log: {error}"));
    }
}
