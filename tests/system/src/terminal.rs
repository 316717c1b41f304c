//! `telegraph chat` at a pseudo-terminal, whose output a terminal emulator interprets.

use std::fs::{self, File};
use std::io::{Read, Write};
use std::path::Path;
use std::process::Command;
use std::sync::{Arc, Mutex};

use regex::Regex;
use rustix::pty::{OpenptFlags, ioctl_tiocgptpeer, openpt, unlockpt};
use rustix::termios::{Winsize, tcsetwinsize};
use telegraph_service::testing::{Child, built, text};

use crate::site::{Site, eventually};

pub struct Terminal {
    pub child: Child,
    keys: File,
    /// Emulator, and all bytes that it was given.
    output: Arc<Mutex<(vt100::Parser, Vec<u8>)>>,
}

impl Terminal {
    pub fn start(site: &Site, name: &str, variables: &[(&str, &str)]) -> Self {
        let terminal = Self::spawn(site, &site.arguments(name, &["chat"]), variables);
        terminal.see("Quit");
        terminal
    }

    /// Starts alice's screen without a password, so that it can only attach.
    pub fn attach(site: &Site, language: &str) -> Self {
        let profile = format!("--profile={}", site.system.profile("alice").display());
        let arguments = ["chat".into(), profile, format!("--language={language}")];
        Self::spawn(site, &arguments, &[("HOME", text(site.root.path()))])
    }

    pub fn spawn(site: &Site, arguments: &[String], variables: &[(&str, &str)]) -> Self {
        let flags = OpenptFlags::RDWR | OpenptFlags::NOCTTY | OpenptFlags::CLOEXEC;
        let keys = File::from(openpt(flags).unwrap());
        unlockpt(&keys).unwrap();
        set_size(&keys, 80, 24);
        let (end, mut command) =
            (|| ioctl_tiocgptpeer(&keys, flags).unwrap(), Command::new("setsid"));
        command.arg("--ctty").arg(built("telegraph")).args(arguments).current_dir(&site.root);
        // In this zone it is about noon, so that no second day begins.
        let hour = std::time::UNIX_EPOCH.elapsed().unwrap().as_secs().cast_signed() / 3600 % 24;
        command
            .env("TZ", format!("NOON{}", hour - 12))
            .env("TERM", "xterm")
            .env_remove("NO_COLOR")
            .envs(variables.iter().copied());
        let child = Child(command.stdin(end()).stdout(end()).stderr(end()).spawn().unwrap());
        let terminal = Self { child, keys, output: Arc::default() };
        let (mut from, output, mut bytes) =
            (terminal.keys.try_clone().unwrap(), terminal.output.clone(), [0; 4096]);
        std::thread::spawn(move || {
            while let Ok(count @ 1..) = from.read(&mut bytes) {
                let (emulator, all) = &mut *output.lock().unwrap();
                emulator.process(&bytes[..count]);
                all.extend(&bytes[..count]);
            }
        });
        terminal
    }

    pub fn keys(&self, keys: &str) -> &Self {
        (&self.keys).write_all(keys.as_bytes()).unwrap();
        self
    }

    pub fn resize(&self, columns: u16, rows: u16) -> &Self {
        self.output
            .lock()
            .unwrap()
            .0
            .screen_mut()
            .set_size(rows.try_into().unwrap(), columns.try_into().unwrap());
        set_size(&self.keys, columns, rows);
        self
    }

    pub fn screen(&self) -> vt100::Screen {
        self.output.lock().unwrap().0.screen().clone()
    }

    pub fn has_written(&self, sequence: &str) -> bool {
        String::from_utf8_lossy(&self.output.lock().unwrap().1).contains(sequence)
    }

    /// Returns the screen with the same date and time in every run.
    pub fn text(&self) -> String {
        let text: String =
            self.screen().rows(0, 200).map(|it| it.trim_end().to_owned() + "\n").collect();
        let text =
            Regex::new("[0-9]{4}-[0-9]{2}-[0-9]{2}").unwrap().replace_all(&text, "2026-01-01");
        Regex::new("[0-9]{2}:[0-9]{2}").unwrap().replace_all(&text, "12:00").into()
    }

    #[track_caller]
    pub fn see(&self, text: &str) -> &Self {
        assert!(eventually(|| self.text().contains(text)), "no {text:?} in\n{}", self.text());
        self
    }

    #[track_caller]
    pub fn see_no(&self, text: &str) -> &Self {
        assert!(eventually(|| !self.text().contains(text)), "{text:?} in\n{}", self.text());
        self
    }

    /// Waits until the screen is that of a file.
    #[track_caller]
    pub fn matches(&self, name: &str) -> &Self {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("golden/{name}.txt"));
        let golden = fs::read_to_string(&path).unwrap_or_default();
        if !eventually(|| self.text() == golden) {
            assert!(
                std::env::var_os("BLESS").is_some(),
                "{name} is\n{}instead of\n{golden}",
                self.text()
            );
            fs::write(path, self.text()).unwrap();
        }
        self
    }
}

fn set_size(terminal: &File, ws_col: u16, ws_row: u16) {
    tcsetwinsize(terminal, Winsize { ws_row, ws_col, ws_xpixel: 0, ws_ypixel: 0 }).unwrap();
}
