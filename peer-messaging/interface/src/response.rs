//! Parts that several replies and events share, in the form that `--json` prints.

pub mod command_error;
pub mod keys;
pub mod obstacles;
pub mod reach;
pub mod row;
