//! Logging, on stderr only: stdout is for data.

use std::io::IsTerminal;

use tracing_subscriber::EnvFilter;

use crate::prompt::screen::Screen;

/// Starts logging with `filter`. An invalid filter is replaced by `error`. A second call does
/// nothing.
pub(crate) fn start(filter: &str) {
    let filter = EnvFilter::try_new(filter).unwrap_or_else(|_| EnvFilter::new("error"));
    let colours = std::io::stderr().is_terminal() && std::env::var_os("NO_COLOR").is_none();
    // This fails only when a logger is already installed.
    let _ = tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_ansi(colours)
        .with_writer(|| Screen)
        .try_init();
}
