//! Ends the hold of a restored cluster (`identity/hold.rs`).

use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::sleep;

use crate::consensus::Engine;
use crate::identity::hold;
use crate::identity::text_file::DataFiles;
use crate::membership::client::MemberClient;
use crate::runtime::tasks::blocking;

/// Pause between two questions of a held follower to its leader.
const ASK_PAUSE: Duration = Duration::from_secs(1);

/// Time for an answer: three round trips of the longest kind.
const ASK_TIMEOUT: Duration = Duration::from_secs(6);

/// Ends the hold once a committed membership has the `needed` voters, or the leader has no hold.
/// This node may have missed that membership, or expect more voters than the leader does.
///
/// A node that joins gets its hold before it gets any membership.
pub(super) async fn run(engine: Engine, client: MemberClient, files: DataFiles, needed: usize) {
    let is_held = &engine.guards().is_held;
    let mut changed = engine.members_changed();
    loop {
        changed.mark_unchanged();
        let members = engine.members();
        if !members.changing && members.voters.len() >= needed {
            break;
        }
        let must_ask = is_held.load(Ordering::Relaxed);
        let other_leader = engine.leader().filter(|id| *id != engine.view().us());
        if let Some(leader) = other_leader.filter(|_| must_ask)
            && client.hello(leader, ASK_TIMEOUT).await.is_ok_and(|reply| !reply.is_held)
        {
            break;
        }
        tokio::select! {
            open = changed.changed() => if open.is_err() { return },
            () = sleep(ASK_PAUSE), if must_ask => {}
        }
    }
    let removed = blocking(move || hold::set(&files, false)).await;
    let errors = &engine.observer().task_errors;
    if let Some(error) = errors.record("hold-file", "remove the file restore-hold", &removed) {
        tracing::warn!(
            %error,
            "failed to remove the file restore-hold; the next start will retry, check the disk"
        );
    }
    if is_held.swap(false, Ordering::Relaxed) {
        tracing::info!("the restored cluster has enough voters, and takes writes");
    }
}
