//! The command line of `telegraph`, and the prompt of `telegraph run`.
//!
//! The rest is re-exported from [`telegraph_sdk`], which new programs use: it links no user
//! interface.

mod cli;
pub mod program;
mod prompt;

#[cfg(feature = "fuzzing")]
#[doc(hidden)]
pub use telegraph_interface::fuzzing;
pub use telegraph_sdk::{
    client, error, event, managers, messaging, options, password, person, profile, proto, session,
    trust,
};
