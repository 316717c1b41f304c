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

mod calibration;
mod conversation;
mod cycles;
mod first_use;
pub(crate) mod mount;
mod operations;
mod remains;
pub(crate) mod volume;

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
