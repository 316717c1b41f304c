//! The TUI in a pseudo-terminal. `BLESS=1` rewrites the golden screens, and `PATIENCE=SECONDS`
//! shortens the wait of a test that fails.

mod attaching;
mod commands;
mod screen;
mod speed;
mod ways;
