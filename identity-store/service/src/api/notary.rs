//! Signs heads of the key log, but only those that extend this manager's own past.
//!
//! A leader can give a manager any state, as a snapshot. So the newest head is kept in a file
//! beside the view, before a client sees it, and each new state is read from its first entry.

use std::io::{self, ErrorKind};
use std::path::PathBuf;
use std::time::Duration;

use identity_store::IdentityReader;
use raft_core::{Node, ReadLevel};
use raft_core_base::disk::{RealDisk, read, replace};
use telegraph_proto::key_log::{Checkpoint, Head, PAGE};
use tokio::sync::{Notify, watch};
use tokio::task::{JoinError, spawn_blocking};
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use crate::clock::unix_ms;
use crate::log_target::LOG;

/// Shortest time between two signatures, each of which may need a sync.
const PAUSE: Duration = Duration::from_millis(250);

/// Time after which new entries become the past, although no client has asked.
const INTERVAL: Duration = Duration::from_secs(1);

/// Age at which an unchanged head is signed again, in milliseconds.
const RENEWAL_MS: u64 = 60_000;

/// Result of the latest look at the log.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Standing {
    /// `None` unless the view is known to contain this manager's past.
    pub(crate) checkpoint: Option<Checkpoint>,
    /// Whether the view contradicts the past, or the record of that is damaged.
    pub(crate) has_diverged: bool,
}

/// Source of this manager's checkpoints.
#[derive(Debug, Default)]
pub(crate) struct Notary {
    standing: watch::Sender<Standing>,
    wanted: Notify,
}

impl Notary {
    pub(crate) fn standing(&self) -> Standing {
        *self.standing.borrow()
    }

    /// Returns the standing, after a short wait for a checkpoint with `size` entries.
    pub(crate) async fn standing_at(&self, size: u64) -> Standing {
        let is_final = |it: &Standing| {
            it.has_diverged || it.checkpoint.is_some_and(|signed| signed.head.size >= size)
        };
        if !is_final(&self.standing()) {
            self.wanted.notify_one();
            let _ = timeout(INTERVAL, self.standing.subscribe().wait_for(is_final)).await;
        }
        self.standing()
    }

    /// Follows the log until `stop`. `path` is the file of the past.
    pub(crate) async fn run(
        &self,
        node: Node,
        reader: IdentityReader,
        path: PathBuf,
        stop: CancellationToken,
    ) -> Result<(), JoinError> {
        let mut own = Follower { node, reader, path, past: None, read: Default::default() };
        while !stop.is_cancelled() {
            let (before, found) = (self.standing(), own.reader.key_log(0, 0).ok().flatten());
            let is_current = found.as_ref().is_some_and(|log| {
                let covers = |it: Checkpoint| {
                    it.head.size == log.size && it.unix_ms.abs_diff(unix_ms()) < RENEWAL_MS
                };
                log.replacements == own.read.0
                    && (before.has_diverged || before.checkpoint.is_some_and(covers))
            });
            if found.is_none() && own.past == Some(Head::default()) {
                self.standing.send_replace(Standing::default());
            } else if !is_current {
                let mut outcome;
                (outcome, own) = spawn_blocking(move || (own.look(), own)).await?;
                if let Ok(Standing { checkpoint: None, has_diverged: has_diverged @ false }) =
                    &mut outcome
                {
                    *has_diverged =
                        stop.run_until_cancelled(own.is_cut_short()).await == Some(true);
                }
                own.node.task_errors().record("key-log-signing", "sign the key log", &outcome);
                self.publish(outcome);
                stop.run_until_cancelled(sleep(PAUSE)).await;
            }
            stop.run_until_cancelled(timeout(INTERVAL, self.wanted.notified())).await;
        }
        Ok(())
    }

    fn publish(&self, outcome: io::Result<Standing>) {
        match outcome.map(|now| (self.standing.send_replace(now), now)) {
            Ok((before, now)) if now.has_diverged && !before.has_diverged => {
                tracing::error!(
                    target: LOG,
                    "the key log contradicts what this manager signed earlier; run `doctor`"
                );
            }
            Ok(_) => {}
            Err(error) => {
                tracing::warn!(
                    target: LOG, %error,
                    "failed to sign the key log's new entries; will retry. If this repeats, check \
                     the data directory's disk"
                )
            }
        }
    }
}

struct Follower {
    node: Node,
    reader: IdentityReader,
    path: PathBuf,
    /// Head in the file; `None` before that is read.
    past: Option<Head>,
    /// Number of the view's state, and the head of the entries that were read from it.
    read: (u64, Head),
}

impl Follower {
    /// Returns `true` if the log lacks entries of the past, although the view is up to date.
    async fn is_cut_short(&self) -> bool {
        let signed = self.past.unwrap_or_default().size;
        signed > 0
            && self.node.wait_for_read(ReadLevel::Linearizable, 5 * INTERVAL).await.is_ok()
            && self.reader.key_log(0, 0).is_ok_and(|log| log.unwrap_or_default().size < signed)
    }

    /// Reads the new entries, and signs their head if it extends the past. Blocks.
    fn look(&mut self) -> io::Result<Standing> {
        let diverged = Standing { checkpoint: None, has_diverged: true };
        let Some(past) = self.past.map_or_else(|| self.load(), |it| Ok(Some(it)))? else {
            return Ok(diverged);
        };
        self.past = Some(past);
        loop {
            let (state, head) = self.read;
            let missing = past.size.saturating_sub(head.size).min(PAGE as u64) as usize;
            let page = self.reader.key_log(head.size, if missing > 0 { missing } else { PAGE });
            let Some(page) = page.map_err(io::Error::other)? else {
                return Ok(Standing::default());
            };
            if page.replacements != state {
                self.read = (page.replacements, Head::default());
            } else if head.size == past.size && head != past {
                return Ok(diverged);
            } else if missing > 0 && page.entries.is_empty() {
                return Ok(Standing::default());
            } else {
                self.read.1 = head.after(&page.entries);
                if missing == 0 && page.entries.len() < PAGE {
                    return self.sign(past);
                }
            }
        }
    }

    fn sign(&mut self, past: Head) -> io::Result<Standing> {
        let (node, head) = (&self.node, self.read.1);
        let ids = [node.lineage_id(), node.cluster_id()].map(|it| *it.as_bytes());
        let signed = Checkpoint::new(ids, head, unix_ms(), node.internal().signing_key(), |it| {
            node.internal().sign(it)
        });
        // After a failure, the file may have either head.
        self.past = None;
        if head != past {
            replace(&RealDisk, &self.path, &signed.encode())?;
        }
        self.past = Some(head);
        Ok(Standing { checkpoint: Some(signed), has_diverged: false })
    }

    /// Returns `None` if the file is damaged. A new key or a restored cluster has no past.
    fn load(&self) -> io::Result<Option<Head>> {
        let is_own = |it: &Checkpoint| {
            it.signer == self.node.internal().signing_key()
                && it.instance_id == *self.node.cluster_id().as_bytes()
        };
        match read(&RealDisk, &self.path, 4096) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(Some(Head::default())),
            bytes => Ok(Checkpoint::verify(&bytes?)
                .map(|it| if is_own(&it) { it.head } else { Head::default() })),
        }
    }
}
