//! Texts for people: languages, times, help, and the escaping of what others wrote.

pub mod ending;
pub mod escape;
pub mod event_text;
pub mod help;
pub mod language;
pub mod time;
