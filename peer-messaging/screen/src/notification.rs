//! Notifications through the terminal, so that they also work over SSH. They contain no text of a
//! message.

use std::io::{self, IsTerminal, Write};

use clap::ValueEnum;
use telegraph_interface::text::language::t;

/// Kind of notification.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
#[non_exhaustive]
pub enum Notify {
    #[expect(missing_docs, reason = "it would become part of the help")]
    Off,
    /// Rings the bell.
    Sound,
    /// Also asks for a notification on the desktop (OSC 9), which some terminals ignore.
    Desktop,
}

impl Notify {
    /// Announces a message at the terminal.
    pub fn message_from(self, who: &dyn std::fmt::Display) {
        let sequence = match self {
            _ if !io::stderr().is_terminal() => return,
            Self::Off => return,
            Self::Sound => "\x07".to_owned(),
            Self::Desktop => format!("\x1b]9;{}\x1b\\\x07", t!("notification", who)),
        };
        let _ = io::stderr().write_all(sequence.as_bytes());
    }
}
