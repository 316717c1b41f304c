//! The leader's part in log time: it sets the log clock, and stamps commands with it.
//!
//! Replicas let one entry advance log time by at most an hour. A command that was dated too early
//! in this way would grant something that the next one expires. So the leader keeps the log within
//! an hour of the clock, with entries that every release applies as no command, and stamps no
//! command while it is further behind.

use std::io;
use std::sync::atomic::Ordering;
use std::time::Duration;

use telegraph_proto::raft as proto;
use tokio::time::{Instant, sleep, timeout};

use crate::consensus::Engine;
use crate::consensus::admission::in_flight::Permit;
use crate::consensus::admission::refusal::NotLeading;
use crate::consensus::records::engine_records::LEAP_MAX_MS;
use crate::consensus::time::clocks::VoterClocks;
use crate::consensus::time::log_clock::Reading;
use crate::consensus::time::serving::LOOK_INTERVAL;
use crate::identity::clock_gap;
use crate::identity::text_file::DataFiles;
use crate::identity::time_floor::TimeFloor;
use crate::runtime::tasks::blocking;
use crate::types::entry_kind::tick;
use crate::types::log_time::{LogTime, SLEWED_MAX_MS};

/// Time between two checks of the clocks. Each may slew by a millisecond, which makes 0.1 %.
const INTERVAL: Duration = Duration::from_secs(1);

/// Lag at which an idle leader writes an entry, in milliseconds: before a command has to wait.
const IDLE_MAX_MS: u64 = LEAP_MAX_MS - 60_000;

/// The same while the table of keys is full. Only an entry lets its keys age, and the next leader
/// counts the time since the last one as an outage.
const FULL_IDLE_MAX_MS: u64 = 30_000;

/// Time for which a command waits for its stamp, before its caller has to try again.
const STAMP_WAIT: Duration = Duration::from_millis(50);

/// Number of leases for which a leader waits for further voters, if the clocks disagree after an
/// outage. Two seconds by default leave a usual request time to succeed.
const GRACE_LEASES: u32 = 6;

/// Change of the gap that is saved, in milliseconds. Message delays stay below it.
const GAP_CHANGE_MS: u64 = 1000;

/// Age at which the floor is saved again while there is no gap, in milliseconds. It then matters
/// only if the wall clocks are set back during an outage.
const FLOOR_AGE_MS: u64 = 60_000;

/// Gap up to which log time serves as the date, in milliseconds. It never goes back, so it is the
/// better one while the two are close.
const DATE_GAP_MS: u64 = 2000;

impl Engine {
    /// Returns the date for `Command.date_unix_ms`.
    pub(crate) fn stamped_date(&self) -> u64 {
        self.clock.date()
    }

    /// Returns the date that a command would get now, in milliseconds since 1970.
    pub(crate) fn date(&self) -> u64 {
        match (self.clock.date(), self.log_time()) {
            (0, Some(time)) => time.now_unix_ms,
            (0, None) => self.now_unix_ms(),
            (date, _) => date,
        }
    }

    /// Returns the present log time; `None` if no leader has set the clock since this node's start.
    pub(crate) fn log_time(&self) -> Option<LogTime> {
        let Reading { wall_ms, log_ms, term, .. } = self.clock.read(self.progress.log_time());
        let gap_ms = wall_ms.wrapping_sub(log_ms).cast_signed();
        (term > 0).then_some(LogTime { now_unix_ms: log_ms, gap_ms })
    }

    /// Returns the time for which the machine has been suspended since it booted.
    pub(crate) fn time_suspended(&self) -> Duration {
        self.clock.wall.time_suspended()
    }

    /// Saves what the next start needs to measure the outage.
    pub(crate) async fn save_clock(&self, files: &DataFiles, is_stopping: bool) -> io::Result<()> {
        self.save_gap(files).await?;
        let applied_ms = self.progress.log_time();
        let Some(time) = self.log_time().filter(|_| applied_ms > 0) else { return Ok(()) };
        let age_ms = time.now_unix_ms.saturating_sub(self.clock.saved_floor().after(applied_ms));
        let has_gap = time.gap_ms.unsigned_abs() >= GAP_CHANGE_MS;
        if is_stopping || has_gap || age_ms >= FLOOR_AGE_MS {
            let floor = TimeFloor { reached_ms: time.now_unix_ms, applied_ms };
            let files = files.clone();
            blocking(move || floor.note(&files)).await?;
            *self.clock.saved_floor() = floor;
        }
        Ok(())
    }

    /// Saves the gap between wall clock and log time, if it has changed.
    async fn save_gap(&self, files: &DataFiles) -> io::Result<()> {
        let saved_ms = &self.clock.saved_gap_ms;
        if let Some(LogTime { gap_ms, .. }) = self.log_time()
            && gap_ms.abs_diff(saved_ms.load(Ordering::Relaxed)) >= GAP_CHANGE_MS
        {
            let files = files.clone();
            blocking(move || clock_gap::write(&files, gap_ms)).await?;
            saved_ms.store(gap_ms, Ordering::Relaxed);
        }
        Ok(())
    }

    /// Returns the time that the wall clocks of a majority have reached, if this leader knows it.
    pub(crate) fn wall_of_majority(&self) -> Option<u64> {
        self.voter_clocks(self.term()).wall()
    }

    /// Returns the time for a command that this node proposes as leader. Cancel safe.
    pub(crate) async fn stamp(&self) -> Result<u64, NotLeading> {
        match self.try_stamp() {
            Err(NotLeading::NotNow) => {}
            decided => return decided,
        }
        let ready = self.stamps.ready.notified();
        self.stamps.wanted.notify_one();
        let _ = Box::pin(timeout(STAMP_WAIT, ready)).await;
        self.try_stamp()
    }

    fn try_stamp(&self) -> Result<u64, NotLeading> {
        let Some(term) = self.view.term_as_leader() else {
            return Err(NotLeading::NotLeader(self.leader()));
        };
        let now = self.clock.in_term(term, self.progress.log_time());
        let now = now.or_else(|| self.set_clock(term, true));
        let applied_ms = self.progress.log_time();
        let is_in_reach =
            |now: &u64| applied_ms == 0 || now.saturating_sub(applied_ms) <= LEAP_MAX_MS;
        now.filter(is_in_reach).ok_or(NotLeading::NotNow)
    }

    /// Keeps the time whenever this node leads. Runs until consensus has stopped.
    pub(crate) async fn keep_time(self) {
        let (mut summary, mut is_wanted) = (self.summary(), false);
        loop {
            let term = self.term();
            if self.start_clock(term, is_wanted).await {
                self.catch_up(term).await;
                if self.try_stamp().is_ok() {
                    self.stamps.ready.notify_waiters();
                }
            }
            is_wanted = false;
            tokio::select! {
                () = self.stamps.wanted.notified() => is_wanted = true,
                changed = summary.changed() => if changed.is_err() { return },
                () = sleep(INTERVAL) => {
                    self.slew(term);
                    self.keep_date(term);
                }
            }
        }
    }

    /// Sets the clock if this node leads `term`, and returns whether it runs.
    async fn start_clock(&self, term: u64, is_wanted: bool) -> bool {
        let (began, mut applied) = (Instant::now(), self.applied());
        while self.view.is_leader_of(term) {
            // Until a cluster's first command, its wall clocks can be corrected without a gap.
            let is_current = applied.borrow_and_update().is_some_and(|last| last.term == term);
            let is_needed = is_wanted || self.progress.log_time() > 0;
            if is_current && !is_needed {
                break;
            }
            let can_wait = began.elapsed() < self.inbound.heard.silence * GRACE_LEASES;
            let set = || self.set_clock(term, can_wait);
            if is_needed && self.clock.in_term(term, 0).or_else(set).is_some() {
                return true;
            }
            let _ = timeout(STAMP_WAIT, applied.changed()).await;
        }
        false
    }

    /// Sets the clock of this leader of `term` and returns its time, if enough is known.
    fn set_clock(&self, term: u64, can_wait: bool) -> Option<u64> {
        // To measure an outage, the time of the last command has to be known.
        let is_current = self.view.term_applied() == Some(term);
        let applied_ms = self.progress.log_time();
        if is_current || (applied_ms > 0 && self.clock.now(0).is_some()) {
            self.clock.set(term, self.voter_clocks(term).start(applied_ms, can_wait)?.max(1));
            self.keep_date(term);
        }
        self.clock.in_term(term, applied_ms)
    }

    /// Writes an entry for each hour by which the log is behind the clock, and waits for them.
    async fn catch_up(&self, term: u64) -> Option<()> {
        // Entries that are not applied yet may have done this already.
        self.view.term_applied().filter(|applied| *applied == term)?;
        let applied_ms = Some(self.progress.log_time()).filter(|time| *time > 0)?;
        let time_unix_ms = self.clock.in_term(term, applied_ms)?;
        let keys_are_full = self.has_new_rules() && self.keys_full_until() > applied_ms;
        let idle_max_ms = if keys_are_full { FULL_IDLE_MAX_MS } else { IDLE_MAX_MS };
        let lag_ms = Some(time_unix_ms - applied_ms).filter(|lag| *lag > idle_max_ms)?;
        let serving_since_unix_ms = self.serving_since(time_unix_ms);
        let tick = proto::Command { time_unix_ms, serving_since_unix_ms, ..tick() };
        let mut last = None;
        // A round covers the longest outage that is believed.
        for _ in 0..lag_ms.div_ceil(LEAP_MAX_MS).min(4400) {
            last = Some(self.submit(&tick, Some(term), Permit::unlimited()).await.ok()?);
        }
        let mut last = last?;
        while timeout(STAMP_WAIT, self.answer(&mut last)).await.is_err() {
            self.view.is_leader_of(term).then_some(())?;
        }
        Some(())
    }

    /// Corrects drift, small steps of the wall clocks, and the delay that each election loses.
    fn slew(&self, term: u64) {
        if self.view.is_leader_of(term)
            && let Some(now) = self.clock.in_term(term, 0)
            && let Some(wall) = self.voter_clocks(term).wall()
            && wall.abs_diff(now) <= SLEWED_MAX_MS
        {
            self.clock.slew_towards(wall);
        }
    }

    /// Lets the date follow the wall clocks. It runs on by itself while they disagree.
    fn keep_date(&self, term: u64) {
        if self.view.is_leader_of(term)
            && let Some(now) = self.clock.in_term(term, 0)
            && let Some(date) = self.voter_clocks(term).date(self.now_unix_ms())
        {
            self.clock.set_date(term, if date.abs_diff(now) > DATE_GAP_MS { date } else { 0 });
        }
    }

    fn voter_clocks(&self, term: u64) -> VoterClocks {
        let own = (self.view.us(), self.clock.read(self.progress.log_time()));
        self.clocks.forget_before(self.clock.awake_since());
        self.clocks.of_voters(own, term, self.view.seen().membership.get_joint_config())
    }

    /// Returns `Command.serving_since_unix_ms` for a command with this time.
    pub(crate) fn serving_since(&self, now_ms: u64) -> u64 {
        let since_ms = self.serving.since(self.term(), now_ms);
        if since_ms > self.progress.log_time() { since_ms } else { 0 }
    }

    /// Keeps `serving.rs` up to date until the node has stopped.
    pub(crate) async fn watch_serving(self) {
        let applied = || self.progress.applied.borrow().map(|last| last.index);
        loop {
            let logged_before = self.log.store().state().last.map(|last| last.index);
            let applied_before = applied();
            sleep(LOOK_INTERVAL).await;
            let is_stuck = applied_before < logged_before && applied() == applied_before;
            let refuses = self.guards.refuse_commands() || self.observer.low_disk.refuses();
            if let Some(term) = self.led_term().filter(|_| !is_stuck && !refuses)
                && let Some(now_ms) = self.clock.in_term(term, self.progress.log_time())
            {
                self.serving.extend(term, now_ms);
            } else {
                self.serving.interrupt();
            }
        }
    }
}
