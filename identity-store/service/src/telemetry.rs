//! Logs of the program on stderr, as text for people or JSON for collectors.
//!
//! No field ever contains a password, a token or message text. Requests are logged with their route
//! from the table of routes, and accounts with the first digits of their id.

pub(crate) mod metrics;
#[cfg_attr(not(feature = "otlp"), path = "telemetry/no_otlp.rs")]
mod otlp;
mod repetition;
pub mod troubleshooting;

use std::io::IsTerminal;

use clap::ValueEnum;
pub use otlp::Exporter;
use raft_core_ops::internal::admin::log_filter::{self, QUIET};
pub(crate) use repetition::{AUDIT_TARGET, SUPPRESSED};
use tracing_subscriber::layer::SubscriberExt as _;
use tracing_subscriber::util::SubscriberInitExt as _;
use tracing_subscriber::{EnvFilter, Layer as _, reload};

use crate::log_target::LOG;
use crate::telemetry::repetition::RepetitionLimit;

/// Format of the logs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, ValueEnum)]
pub enum LogFormat {
    /// Lines for people.
    #[default]
    #[value(alias = "text")]
    Pretty,
    /// One JSON object per line.
    Json,
}

/// Default filter: info from Telegraph's own crates, and warnings from others.
pub const DEFAULT_FILTER: &str = "warn,telegraph_manager=info,raft_core=info,identity_store=info";

/// Starts logging with a filter in the syntax of `tracing_subscriber::EnvFilter`, for example
/// `info,telegraph_manager=debug`. Fails if the filter is malformed or logging was started before.
pub fn start(format: LogFormat, filter: &str, exporter: Option<&Exporter>) -> anyhow::Result<()> {
    let (parsed, handle) = reload::Layer::new(parse(filter)?);
    let colours = std::io::stderr().is_terminal() && std::env::var_os("NO_COLOR").is_none();
    let lines = tracing_subscriber::fmt::layer().with_writer(std::io::stderr).with_ansi(colours);
    let lines = match format {
        LogFormat::Pretty => lines.boxed(),
        // The list of spans already ends with the innermost one.
        LogFormat::Json => lines.json().flatten_event(true).with_current_span(false).boxed(),
    };
    let logs = tracing_subscriber::registry().with(parsed).with(lines);
    logs.with(exporter.map(Exporter::layer)).with(RepetitionLimit::new()).try_init()?;
    let reload = move |filter: &str| Ok(handle.reload(parse(filter)?)?);
    log_filter::offer(filter, DEFAULT_FILTER, Box::new(reload));
    Ok(())
}

/// Parses a filter, and adds the directives that keep secrets out. Fails if it is malformed.
pub fn parse(filter: &str) -> anyhow::Result<EnvFilter> {
    // A level for the manager also covers the code that it shares with other services. That
    // directive comes first, so that one in the filter replaces it.
    let level = filter.split(',').rev().find_map(|part| part.strip_prefix(LOG)?.strip_prefix('='));
    let shared = level.map(|level| format!("raft_core_ops={level},")).unwrap_or_default();
    Ok(EnvFilter::try_new(format!("{shared}{filter},{}", QUIET.join(",")))?)
}

#[cfg(test)]
mod tests {
    use tracing::Level;

    use super::*;

    #[test]
    fn a_level_for_the_manager_also_shows_the_lines_of_the_shared_code() {
        let shows_backups = |filter| {
            let logs = tracing_subscriber::registry().with(parse(filter).unwrap());
            let is_enabled = || tracing::enabled!(target: "raft_core_ops::backup", Level::INFO);
            tracing::subscriber::with_default(logs, is_enabled)
        };
        assert!(shows_backups("warn,telegraph_manager=debug"));
        assert!(!shows_backups("warn,telegraph_manager::audit=info"));
        assert!(!shows_backups("telegraph_manager=debug,raft_core_ops=warn"));
    }
}
