//! The local socket, by which other programs use an open profile.

pub mod control;
pub mod subscription;
