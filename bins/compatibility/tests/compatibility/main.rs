//! The two promises of a release: its programs keep working, and its data opens whole.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on says so by panicking")]

mod api;
mod mixed;
#[allow(dead_code, reason = "shared with the tests of the demo")]
#[path = "../../../demo/tests/kills/process.rs"]
mod process;
#[path = "../../../demo/tests/power_loss/registrar.rs"]
mod registrar;
#[path = "../../../demo/tests/kills/registration.rs"]
mod registration;
mod restored;
mod site;
mod stored;
mod surface;
#[allow(dead_code, reason = "shared with the tests of the demo")]
#[path = "../../../demo/tests/kills/system.rs"]
mod system;
#[path = "../../../demo/tests/kills/views.rs"]
mod views;
mod wire;
