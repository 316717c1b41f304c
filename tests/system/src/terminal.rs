//! `telegraph chat` at a terminal.

use std::fs;
use std::path::Path;

use telegraph_test_support::{Terminal, built, clean_command, poll, text};

use crate::site::{Site, patience};

impl Site {
    /// Starts a user's screen, and waits until it is drawn.
    pub fn chat(&self, name: &str, variables: &[(&str, &str)]) -> Terminal {
        let terminal = self.at_terminal(&self.arguments(name, &["chat"]), variables);
        terminal.see("Quit");
        terminal
    }

    /// Starts alice's screen without a password, so that it can only attach.
    pub fn attach(&self, language: &str) -> Terminal {
        let profile = format!("--profile={}", self.system.profile("alice").display());
        let arguments = ["chat".into(), profile, format!("--language={language}")];
        self.at_terminal(&arguments, &[("HOME", text(self.root.path()))])
    }

    pub fn at_terminal(&self, arguments: &[String], variables: &[(&str, &str)]) -> Terminal {
        let mut command = clean_command(built("telegraph"));
        command.args(arguments).current_dir(&self.root);
        // In this zone it is about noon, so that no second day begins.
        let hour = std::time::UNIX_EPOCH.elapsed().unwrap().as_secs().cast_signed() / 3600 % 24;
        command.env("TZ", format!("NOON{}", hour - 12)).envs(variables.iter().copied());
        Terminal::start(&command)
    }
}

/// Comparison with the screens in `golden/`.
pub trait Golden {
    /// Waits until the screen is that of a file. A failure saves the actual screen.
    fn matches(&self, name: &str) -> &Self;
}

impl Golden for Terminal {
    #[track_caller]
    fn matches(&self, name: &str) -> &Self {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("golden/{name}.txt"));
        let golden = fs::read_to_string(&path).unwrap_or_default();
        if poll(patience(), 40, || (self.text() == golden).then_some(())).is_none() {
            let screen = self.text();
            let actual = std::env::temp_dir().join(format!("{name}-{}.txt", std::process::id()));
            fs::write(&actual, &screen).unwrap();
            panic!("{name} is\n{screen}instead of\n{golden}To accept it: cp {actual:?} {path:?}");
        }
        self
    }
}
