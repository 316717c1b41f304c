//! The local socket, by which other programs use an open profile.

pub mod attachment;
pub mod control;
pub mod holder;
mod lines;
pub mod subscription;
mod viewer;
