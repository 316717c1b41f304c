//! Parts of a command line: values of flags, signals and output.

pub mod assembly;
pub(crate) mod command_line;
pub mod confirmation;
pub mod output;
pub mod signals;
pub mod variables;

pub fn duration(text: &str) -> Result<std::time::Duration, &'static str> {
    raft_core_base::input::duration(text).ok_or("expected a time such as 250ms, 15s, 10min or 2d")
}
