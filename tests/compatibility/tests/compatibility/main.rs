//! The two promises of a release: its programs keep working, and its data opens whole.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on says so by panicking")]

mod api;
mod mixed;
mod restored;
mod site;
mod stored;
mod surface;
mod wire;
