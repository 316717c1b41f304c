//! The TUI in a pseudo-terminal. `BLESS=1` rewrites the golden screens, of which some belong to
//! `--test quick`. `PATIENCE=SECONDS` shortens the wait for a screen in a test that fails.

mod attaching;
mod commands;
mod screen;
mod speed;
mod ways;
