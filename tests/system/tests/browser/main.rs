//! The web UIs in Chromium, with real programs behind them.
//!
//! `faces.sh` installs the browser and runs these tests. `PATIENCE=SECONDS` shortens the wait of a
//! test that fails.

#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used, reason = "a test that cannot go on says so by panicking")]
#![allow(clippy::print_stdout, reason = "measurements, and the faults before a failure")]

mod account;
mod browser;
mod chatting;
mod daily;
mod faults;
mod firefox;
mod idle;
mod invitation;
mod menu;
mod moving;
mod navigation;
mod phone;
mod pictures;
mod proxies;
mod push;
mod remote;
mod safety;
mod speed;
mod staying;
mod ways;
