//! The command line of `telegraph`, and the prompt of `telegraph run`.

mod cli;
pub mod program;
mod prompt;
