//! Parts of a command line: values of flags, signals and output.

pub mod assembly;
pub mod confirmation;
pub mod output;
pub mod signals;
pub mod variables;
