//! Parts of a command line: values of flags, signals and output.

pub mod assembly;
pub mod output;
pub mod signals;
