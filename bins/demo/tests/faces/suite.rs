//! The pages in Chromium and the screen in a pseudo-terminal, with real programs behind them.
//!
//! `faces.sh` installs the browser and runs the tests that need it. `BLESS=1` rewrites the golden
//! screens, and `PATIENCE=SECONDS` shortens the wait of a test that fails.

mod account;
mod browser;
mod chatting;
mod faults;
mod invitation;
mod menu;
mod navigation;
mod pictures;
mod safety;
mod screen;
mod site;
mod speed;
mod staying;
mod terminal;
mod ways;
