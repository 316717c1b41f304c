//! Commands, as the command line, typed lines and the socket give them.

pub mod markdown;
pub mod perform;
pub mod request;
pub mod typed_line;
