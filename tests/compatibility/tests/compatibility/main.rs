//! The last release works beside the present code, and the data of every release opens whole.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on says so by panicking")]

mod mixed;
mod site;
mod stored;
mod wire;
