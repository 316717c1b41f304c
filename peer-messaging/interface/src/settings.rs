//! Settings from flags, variables and the profile's file.

pub mod config;
pub mod notification;
pub mod staying;
