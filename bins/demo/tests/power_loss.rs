//! A power loss between any two writes loses no acknowledged write and no accepted message.
//!
//! The real programs keep their files on FUSE file systems (`mount.rs`, `volume.rs`) that drop or
//! tear what was not synced, names too. `calibration.rs` shows that they do. The power fails under
//! load (`cycles.rs`), while the files are created (`first_use.rs`), and after an operator's
//! commands (`operations.rs`).
//!
//! `power_loss.sh` builds the programs and runs these tests.
//!
//! | variable | meaning | default |
//! |---|---|---|
//! | `POWER_LOSS_CYCLES` | number of power losses under load | 20 |
//! | `POWER_LOSS_STRIDE` | distance between the changes at which a first use is cut | 16 |
//! | `POWER_LOSS_SEED` | repeats the choices of a run, but not its timing | random |

#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used, reason = "a test that cannot go on says so by panicking")]
#![allow(clippy::print_stdout, reason = "a failure is explained by the power losses before it")]

#[path = "power_loss/calibration.rs"]
mod calibration;
#[path = "power_loss/conversation.rs"]
mod conversation;
#[path = "power_loss/cycles.rs"]
mod cycles;
#[path = "power_loss/first_use.rs"]
mod first_use;
#[path = "power_loss/mount.rs"]
mod mount;
#[path = "power_loss/operations.rs"]
mod operations;
#[path = "kills/process.rs"]
mod process;
#[path = "power_loss/registrar.rs"]
mod registrar;
#[path = "kills/registration.rs"]
mod registration;
#[path = "power_loss/remains.rs"]
mod remains;
#[allow(dead_code, reason = "the test of kills uses the rest")]
#[path = "kills/system.rs"]
mod system;
#[path = "kills/views.rs"]
mod views;
#[path = "power_loss/volume.rs"]
mod volume;

use std::env;
use std::hash::{BuildHasher as _, RandomState};

fn setting(name: &str) -> Option<u64> {
    env::var(name).ok().map(|text| text.parse().unwrap_or_else(|_| panic!("{name} is no number")))
}

fn seed() -> u64 {
    let seed = setting("POWER_LOSS_SEED").unwrap_or_else(|| RandomState::new().hash_one(0));
    println!("POWER_LOSS_SEED={seed}");
    seed
}
