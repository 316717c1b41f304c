//! The pages in Chromium and the screen in a pseudo-terminal, with real programs behind them.
//!
//! `faces.sh` installs the browser and runs the tests that need it. `BLESS=1` rewrites the golden
//! screens, and `PATIENCE=SECONDS` shortens the wait of a test that fails.

#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used, reason = "a test that cannot go on says so by panicking")]
#![allow(clippy::print_stdout, reason = "measurements are printed")]

#[path = "faces/account.rs"]
mod account;
#[path = "faces/browser.rs"]
mod browser;
#[path = "faces/chatting.rs"]
mod chatting;
#[path = "faces/faults.rs"]
mod faults;
#[path = "faces/navigation.rs"]
mod navigation;
#[allow(dead_code, reason = "shared with the test of kills")]
#[path = "kills/process.rs"]
mod process;
#[path = "faces/safety.rs"]
mod safety;
#[path = "faces/screen.rs"]
mod screen;
#[path = "faces/site.rs"]
mod site;
#[path = "faces/speed.rs"]
mod speed;
#[allow(dead_code, reason = "shared with the test of kills")]
#[path = "kills/system.rs"]
mod system;
#[path = "faces/terminal.rs"]
mod terminal;
