//! Commands, the local socket and texts: what the command line, the page and the screen share.

#[doc(hidden)]
pub mod archive;
#[doc(hidden)]
pub mod commands;
#[cfg(feature = "fuzzing")]
#[doc(hidden)]
pub mod fuzzing;
#[doc(hidden)]
pub mod opening;
#[doc(hidden)]
pub mod output;
#[doc(hidden)]
pub mod response;
#[doc(hidden)]
pub mod settings;
#[doc(hidden)]
pub mod socket;
#[doc(hidden)]
pub mod text;
#[doc(hidden)]
pub mod view;
