//! The target of this crate's log lines.

/// People know the program, not its crates, so the default filter and `--log` name this.
pub(crate) const LOG: &str = "telegraph_manager";
