//! The TUI in a pseudo-terminal. A test whose golden screen differs says how to accept the new
//! one. `PATIENCE=SECONDS` shortens the wait for a screen in a test that fails.

mod attaching;
mod commands;
mod outage;
mod screen;
mod speed;
mod ways;
