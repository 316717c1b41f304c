//! The two promises of a release: its programs keep working, and its data opens whole.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on says so by panicking")]

mod api;
mod mixed;
#[path = "../../../demo/tests/power_loss/registrar.rs"]
mod registrar;
#[path = "../../../demo/tests/kills/registration.rs"]
mod registration;
mod restored;
mod site;
mod stored;
mod surface;
#[path = "../../../demo/tests/kills/views.rs"]
mod views;
mod wire;
