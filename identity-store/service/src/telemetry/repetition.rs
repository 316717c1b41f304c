//! Limit on repeated lines of the log, whichever part of the program writes them.

use std::fmt::{self, Write as _};
use std::sync::LazyLock;
use std::time::{Duration, Instant};

use raft_core_base::metrics::Counter;
use tracing::callsite::Identifier;
use tracing::field::Field;
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::layer::{Context, Layer};

use crate::limits::limiter::{Limiter, LoginLimit};

/// Target of the notice that a line is limited. That notice has a limit of its own.
const NOTICE_TARGET: &str = "telegraph_manager::repetition";

/// Target of the lines about administrative acts, which are never left out.
pub(crate) const AUDIT_TARGET: &str = "telegraph_manager::audit";

/// Lines with the same origin and message: 50 in a row, then one a minute.
const LINES: LoginLimit = LoginLimit { burst: 50, refill: Duration::from_secs(60) };

/// Warnings that such lines are left out: one an hour.
const WARNINGS: LoginLimit = LoginLimit { burst: 1, refill: Duration::from_secs(3600) };

/// Number of lines that were left out in this process.
pub(crate) static SUPPRESSED: LazyLock<Counter> = LazyLock::new(Counter::default);

/// Layer that leaves out repeated lines at `info` and above. Finer levels are complete.
#[derive(Debug)]
pub(super) struct RepetitionLimit {
    lines: Limiter<(Identifier, String)>,
    warnings: Limiter<Identifier>,
}

impl RepetitionLimit {
    pub(super) fn new() -> Self {
        Self { lines: Limiter::new(LINES), warnings: Limiter::new(WARNINGS) }
    }
}

impl<S: Subscriber> Layer<S> for RepetitionLimit {
    fn event_enabled(&self, event: &Event<'_>, _: Context<'_, S>) -> bool {
        let origin = event.metadata();
        if *origin.level() > Level::INFO || [AUDIT_TARGET, NOTICE_TARGET].contains(&origin.target())
        {
            return true;
        }
        let (mut key, now) = ((origin.callsite(), String::new()), Instant::now());
        event.record(&mut |field: &Field, value: &dyn fmt::Debug| {
            if field.name() == "message" {
                let _ = write!(key.1, "{value:?}");
            }
        });
        if self.lines.take(&key, now).is_ok() {
            return true;
        }
        SUPPRESSED.one();
        if self.warnings.take(&key.0, now).is_ok() {
            tracing::warn!(
                target: NOTICE_TARGET, line = key.1,
                "a log line repeats; limiting it to once a minute. This notice needs no action"
            );
        }
        false
    }
}

#[cfg(test)]
mod tests {
    use tracing_subscriber::layer::SubscriberExt as _;

    use super::*;
    use crate::log_target::LOG;

    #[test]
    fn a_line_is_not_written_a_thousand_times_but_audits_and_details_are() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let lines = tracing_subscriber::fmt::layer().with_writer(file.reopen().unwrap());
        let logs = tracing_subscriber::registry().with(lines).with(RepetitionLimit::new());
        tracing::subscriber::with_default(logs, || {
            for number in 0..1000 {
                let message = if number < 999 { "usual" } else { "rare" };
                tracing::error!(target: LOG, number, "{message}");
                tracing::debug!("detail");
                tracing::info!(target: AUDIT_TARGET, "an act");
            }
        });
        let written = std::fs::read_to_string(file.path()).unwrap();
        let count = |text: &str| written.matches(text).count();
        assert!((50..60).contains(&count("usual")), "{}", count("usual"));
        assert_eq!(["rare", "detail", "an act"].map(count), [1, 1000, 1000]);
    }
}
