//! Disk monitoring while a node runs: free space, reserve and write latency.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use raft_core_base::disk::{Disk as _, RealDisk, Space};
use raft_core_base::log::LogStore;
use raft_core_base::metrics::histogram::Distribution;
use raft_core_wire::member::NodeId;
use thiserror::Error;
use tokio::sync::watch;
use tokio::time::{Instant, MissedTickBehavior, interval};

use crate::consensus::Engine;
use crate::identity::high_water::HighWaterMark;
use crate::identity::text_file::DataFiles;
use crate::runtime::tasks::{TaskSet, blocking};
use crate::storage::disk_space::{WaterMarks, is_same_disk, must_refuse};
use crate::storage::reserve;
use crate::telemetry::event::Event;
use crate::telemetry::observer::Observer;
use crate::types::status::{Role, Status};
use crate::types::store_disk::StoreDisk;

/// Interval between checks of the free space. No disk is fast enough to write the gigabyte of the
/// low-disk mark in this time.
const LOOK_INTERVAL: Duration = Duration::from_secs(1);

/// Consecutive checks that must find the disk low before leadership is transferred. If all disks
/// run full at the same time, the other members need this time to report it.
const LOW_LOOKS: u32 = 3;

/// Pause between two attempts to transfer leadership to a member with free space.
const HAND_OVER_PAUSE: Duration = Duration::from_secs(5);

/// Interval between evaluations of the append latency.
const PACE_INTERVAL: Duration = Duration::from_secs(10);

/// Minimum number of appends for an evaluation of their latency.
const PACE_APPENDS: u64 = 20;

/// Divisor of the minimum election timeout: appends that take longer than the quotient are too
/// slow.
const PACE_SHARE: u32 = 2;

/// Error of a data directory that was removed while the node ran.
#[derive(Debug, Error)]
#[error(
    "{} is gone: the data directory was removed while the node was running; replace this node with \
     a new one",
    .0.display()
)]
struct DirectoryGone(PathBuf);

/// Monitors the disk of one node.
#[derive(Debug)]
pub(crate) struct DiskWatch {
    /// Files of the data directory.
    pub(crate) files: DataFiles,
    /// Disk of the state machine's files, if it has named one.
    pub(crate) store: Option<StoreDisk>,
    /// Log, whose last committed position and vote are recorded in a separate file.
    pub(crate) log: Arc<dyn LogStore>,
    /// Low-disk marks.
    pub(crate) marks: WaterMarks,
    /// Consensus engine.
    pub(crate) engine: Engine,
    /// Leader and voters.
    pub(crate) status: watch::Receiver<Status>,
    /// Receives free space and append latency; holds which members are low on disk.
    pub(crate) observer: Observer,
    /// Minimum election timeout.
    pub(crate) election_min: Duration,
    /// Tasks of the node. Its end waits for writes in progress.
    pub(crate) tasks: TaskSet,
}

impl DiskWatch {
    /// Runs forever.
    pub(crate) async fn run(self) {
        let mut looks = interval(LOOK_INTERVAL);
        looks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut pace = AppendPace::new(Instant::now(), self.observer.metrics.append_durable.read());
        let mut last_transfer: Option<Instant> = None;
        let mut low_looks = 0_u32;
        let mut reached = HighWaterMark::default();
        loop {
            looks.tick().await;
            self.look().await;
            self.record_high_water_mark(&mut reached).await;
            low_looks =
                if self.observer.low_disk.is_low() { low_looks.saturating_add(1) } else { 0 };
            let (refuses, successor) = self.judge();
            self.observer.low_disk.set_refuses_all(refuses && self.is_exhausted());
            self.observer.low_disk.set_refuses(refuses);
            if let Some(to) = successor
                && low_looks >= LOW_LOOKS
                && last_transfer.is_none_or(|at| at.elapsed() >= HAND_OVER_PAUSE)
            {
                last_transfer = Some(Instant::now());
                tracing::info!(to, "low disk space: transferring leadership to another member");
                self.engine.transfer_leadership(to).await;
            }
            if let Some(append) = pace.judge(
                Instant::now(),
                self.observer.metrics.append_durable.read(),
                self.election_min,
            ) {
                let election_timeout_min = self.election_min;
                self.observer.events.emit(Event::DiskSlow { append, election_timeout_min });
            }
            self.observer.set_disk_slow(pace.slow);
        }
    }

    /// Measures the free space, reports when the disk becomes low or recovers, and maintains the
    /// reserve.
    async fn look(&self) {
        let (files, marks, log) = (self.files.clone(), self.marks, Arc::clone(&self.log));
        let was_low = self.observer.low_disk.is_low();
        let looked = blocking(move || {
            // This file is written at the first start and never removed.
            if !files.file("identity").exists() {
                return Err(io::ErrorKind::NotFound.into());
            }
            let (disk, dir) = (&**files.disk(), files.directory());
            let space = disk.space(dir)?;
            let roomy = space.free_bytes >= marks.recovered_bytes(space.total_bytes);
            if !roomy {
                log.release_space();
            }
            let kept = match roomy && !was_low {
                true => reserve::keep(disk, dir, marks.reserve_bytes(space.total_bytes)),
                false => Ok(()),
            };
            Ok::<_, io::Error>((space, kept))
        });
        let looked = looked.await;

        let errors = &self.observer.task_errors;
        let is_news = errors.record("disk-space", "read the free disk space", &looked).is_some();
        match looked {
            Ok((space, kept)) => {
                if let Some(error) = errors.record("disk-reserve", "create the reserve file", &kept)
                {
                    tracing::warn!(
                        %error,
                        "failed to create the reserve file that allows a start on a full disk; \
                         will retry, check the free disk space if this repeats"
                    );
                }
                self.record(space).await;
            }
            // Open files still accept writes, but the data could never be found again.
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                self.tasks.fail(Arc::new(DirectoryGone(self.files.directory().to_owned())));
            }
            Err(error) if is_news => {
                tracing::warn!(
                    %error,
                    "failed to read the free disk space; will retry, check the disk if this \
                     repeats"
                )
            }
            Err(_) => {}
        }
    }

    /// Measures the store's disk too, and records both.
    async fn record(&self, own: Space) {
        let Some(store) = &self.store else { return self.observer.record_space(own, self.marks) };
        let directory = store.directory().to_owned();
        // The store itself reports a directory that it cannot use.
        let Ok(space) = blocking(move || RealDisk.space(&directory)).await else {
            return self.observer.record_space(own, self.marks);
        };

        let counted = Space { free_bytes: store.record(space.free_bytes), ..space };
        let is_same_disk = is_same_disk(space, own);
        let is_deciding = is_same_disk || self.marks.is_tighter(counted, own);
        self.observer.record_spaces(own, if is_deciding { counted } else { own }, self.marks);

        let errors = &self.observer.task_errors;
        if is_deciding && !is_same_disk && self.observer.low_disk.is_low() {
            let directory = store.directory().display();
            let why = format!("the disk of {directory} is low; enlarge it, or delete data");
            errors.fail("store-disk", why);
        } else {
            errors.clear("store-disk");
        }
    }

    /// Records the last committed position and the vote outside the log, to detect a truncated log
    /// at the next start.
    async fn record_high_water_mark(&self, last: &mut HighWaterMark) {
        let (committed, state) = (self.status.borrow().committed, self.log.state());
        let durable = self.log.durable_last().is_some_and(|last| last.index >= committed.index);
        let reached = HighWaterMark { committed, vote: state.vote.unwrap_or_default() };
        if !durable || reached == *last {
            return;
        }
        let (files, mark) = (self.files.clone(), reached.clone());
        let saved = blocking(move || mark.record(&files)).await;
        let errors = &self.observer.task_errors;
        let is_news = errors.record("high-water-mark", "save the log's mark", &saved).is_some();
        match saved {
            Ok(()) => *last = reached,
            Err(error) if is_news => {
                tracing::warn!(
                    %error,
                    "failed to persist the log's high-water mark; will retry, check the disk if \
                     this repeats"
                );
            }
            Err(_) => {}
        }
    }

    /// Returns whether even commands that free space must be refused.
    fn is_exhausted(&self) -> bool {
        let here = !self.observer.low_disk.has_room_to_free();
        let status = self.status.borrow();
        if status.role != Role::Leader {
            return here;
        }
        let voters = status.voters.iter().map(|voter| match voter.id == status.node_id {
            true => here,
            false => self.engine.follower(voter.id).report().is_exhausted,
        });
        must_refuse(here, voters)
    }

    /// Returns whether commands must be refused, and the member that should lead instead of this
    /// node.
    fn judge(&self) -> (bool, Option<NodeId>) {
        let here = self.observer.low_disk.is_low();
        let status = self.status.borrow();
        if status.role != Role::Leader {
            return (here, None);
        }
        let us = status.node_id;
        let low = |id: NodeId| match id == us {
            true => here,
            false => self.engine.follower(id).report().has_low_disk,
        };
        let refuses = must_refuse(here, status.voters.iter().map(|voter| low(voter.id)));
        let fit = |id: &NodeId| {
            let reachable = self.engine.follower(*id).contacts.is_connected();
            *id != us && status.voters.iter().any(|voter| voter.id == *id) && reachable && !low(*id)
        };
        let successor = if here { self.engine.successors().into_iter().find(fit) } else { None };
        (refuses, successor)
    }
}

/// Detects when appends have become too slow.
struct AppendPace {
    before: Distribution,
    next: Instant,
    slow: bool,
}

impl AppendPace {
    fn new(at: Instant, before: Distribution) -> AppendPace {
        AppendPace { before, next: at + PACE_INTERVAL, slow: false }
    }

    /// Returns the 99th percentile of the append time when appends have just become too slow.
    fn judge(
        &mut self,
        at: Instant,
        now: Distribution,
        election_min: Duration,
    ) -> Option<Duration> {
        let recent = now.since(&self.before);
        if at < self.next || recent.count() < PACE_APPENDS {
            return None;
        }
        self.next = at + PACE_INTERVAL;
        self.before = now;
        let slow = recent.p99_time().filter(|p99| *p99 > election_min / PACE_SHARE);
        let was_slow = std::mem::replace(&mut self.slow, slow.is_some());
        slow.filter(|_| !was_slow)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use raft_core_base::metrics::histogram::{Histogram, STEP};

    #[test]
    fn a_disk_that_becomes_slow_is_told_of_once_each_time() {
        let (appends, mut now) = (Histogram::new(&STEP), Instant::now());
        let mut pace = AppendPace::new(now, appends.read());
        let timeout = Duration::from_millis(200);
        let mut told = Vec::new();
        for millis in [1, 300, 300, 1, 300] {
            (0..30).for_each(|_| appends.time(Duration::from_millis(millis)));
            assert_eq!(pace.judge(now, appends.read(), timeout), None, "it is too early");
            now += PACE_INTERVAL;
            told.push(pace.judge(now, appends.read(), timeout));
        }
        let slow = Some(Duration::from_millis(500));
        assert_eq!(told, [None, slow, None, None, slow]);
        // Too few appends for an evaluation.
        let mut pace = AppendPace::new(now, appends.read());
        (0..19).for_each(|_| appends.time(Duration::from_secs(1)));
        assert_eq!(pace.judge(now + PACE_INTERVAL, appends.read(), timeout), None);
    }
}
