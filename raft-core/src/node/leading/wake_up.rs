//! Proposes the state machine's wake-up when its log time has come.

use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};

use crate::consensus::Engine;
use crate::node::leading::lead::Lead;
use crate::node::leading::migrations::{Hindrance, Migrations};
use crate::node::leading::task::{Leading, PATIENCE};
use crate::types::blocked_timers::{Blockage, BlockedTimers};
use crate::types::timers::WakeUp;

/// Minimum time between two wake-ups, so that timers cannot crowd out other commands.
const PAUSE_MIN: Duration = Duration::from_millis(10);

/// Longest pause after a wake-up that had no effect.
const PAUSE_MAX: Duration = Duration::from_secs(5);

/// Longest time between two looks at log time, which jumps after a suspend.
const LOOK_MAX: Duration = Duration::from_secs(1);

/// Pause from which timers count as blocked. The attempts before it take over half a second, so a
/// single refusal is not reported.
const PAUSE_REPORTED: Duration = Duration::from_millis(320);

/// Withdraws the report of blocked timers when the leadership ends.
struct Report<'a>(&'a Blockage);

impl Drop for Report<'_> {
    fn drop(&mut self) {
        self.0.set(None);
    }
}

type WakeUps = watch::Receiver<Option<WakeUp>>;

/// Starts the tasks, which run until the node stops.
pub(crate) fn start(leading: &Leading, migrations: Migrations, wake_ups: WakeUps) {
    leading.tasks.spawn(migrations.clone().follow(leading.clone(), wake_ups.clone()));
    leading.tasks.spawn(run(leading.clone(), migrations, wake_ups));
}

async fn run(leading: Leading, migrations: Migrations, mut wake_ups: WakeUps) {
    // A state machine without timers costs no read after an election.
    if wake_ups.wait_for(Option::is_some).await.is_ok() {
        let run = move |lead| Box::pin(wake(lead, migrations.clone(), wake_ups.clone())) as _;
        leading.run_each_time(Box::new(run)).await;
    }
}

async fn wake(lead: Lead, migrations: Migrations, mut wake_ups: WakeUps) {
    let engine = &lead.forward.engine;
    let report = Report(&engine.observer().blocked_timers);
    let (mut pause, mut is_first) = (PAUSE_MIN, true);
    while let Some(due) = due(engine, &mut wake_ups, std::mem::take(&mut is_first)).await {
        let outcome = propose(&lead, &migrations, &due).await;
        sleep(PAUSE_MIN).await;
        let is_other = |next: &Option<WakeUp>| next.as_ref() != Some(&due);
        let Hindrance { why, outdated, pause: least_pause } = match outcome {
            Ok(()) if is_other(&wake_ups.borrow()) => {
                report.0.set(None);
                pause = PAUSE_MIN;
                continue;
            }
            Ok(()) => Hindrance::new("`apply` must remove or move the timers that are due"),
            Err(hindrance) => hindrance,
        };
        if !due.is_migration && pause < PAUSE_MAX && pause * 2 >= PAUSE_MAX {
            tracing::warn!(
                time_unix_ms = due.time_unix_ms,
                why,
                "a timer is still due after its wake-up command was proposed; will retry. If this \
                 persists, check that the cluster accepts writes and that `apply` removes or moves \
                 due timers"
            );
        }
        if pause >= PAUSE_REPORTED {
            report.0.set(Some(BlockedTimers { due_unix_ms: due.time_unix_ms, why, outdated }));
        }
        pause = PAUSE_MAX.min(pause * 2);
        let _ = timeout(pause.max(least_pause), wake_ups.wait_for(is_other)).await;
        // A command may have removed the timer.
        if is_other(&wake_ups.borrow()) {
            report.0.set(None);
        }
    }
}

async fn propose(lead: &Lead, migrations: &Migrations, due: &WakeUp) -> Result<(), Hindrance> {
    let pause = match due.is_migration {
        true => migrations.admit(lead, due.command.version).await?,
        false => Duration::ZERO,
    };
    let proposed = lead.propose(due.command.clone(), PATIENCE).await;
    proposed.map(drop).map_err(|error| Hindrance { pause, ..error.into() })
}

/// Waits until a wake-up is due; `None` once the state machine has ended.
async fn due(engine: &Engine, wake_ups: &mut WakeUps, is_first: bool) -> Option<WakeUp> {
    let began = Instant::now();
    loop {
        let next = wake_ups.wait_for(Option::is_some).await.ok()?.clone()?;
        let left = engine.stamp().await.map_or(PAUSE_MIN, |now| {
            let mut waited = began.elapsed();
            // Otherwise frequent elections would postpone it for ever.
            if is_first {
                waited = waited.max(Duration::from_millis(now.saturating_sub(next.time_unix_ms)));
            }
            let left = Duration::from_millis(next.time_unix_ms.saturating_sub(now));
            left.max(next.spacing.saturating_sub(waited))
        });
        if left.is_zero() {
            return Some(next);
        }
        if let Ok(changed) = timeout(left.clamp(PAUSE_MIN, LOOK_MAX), wake_ups.changed()).await {
            changed.ok()?;
        }
    }
}
