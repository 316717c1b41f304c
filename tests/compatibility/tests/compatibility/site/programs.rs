//! The programs of one build.

use std::path::{Path, PathBuf};
use std::process::Output;

use serde_json::Value;
use telegraph_service::testing::{Process, built, run, shown, text};

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Programs {
    /// A release, in the directory that `RELEASE_PROGRAMS` names.
    Old,
    /// The present code.
    New,
}

impl Programs {
    pub(crate) fn path(self, name: &str) -> String {
        let release = || std::env::var("RELEASE_PROGRAMS").expect("the script names the release");
        let path = match self {
            Self::Old => Path::new(&release()).join(name),
            Self::New => built(name),
        };
        assert!(path.exists(), "no {}: run `cargo build --bins --examples`", path.display());
        text(&path).into()
    }

    pub(crate) fn run(self, name: &str, arguments: &[impl AsRef<str>]) -> Output {
        run(&self.path(name), &arguments.iter().map(AsRef::as_ref).collect::<Vec<_>>())
    }

    /// Prepares a process. Unless `hours_ahead` is 0, libfaketime shifts the real date for it.
    pub(crate) fn process(
        self,
        name: &str,
        arguments: Vec<String>,
        log: PathBuf,
        hours_ahead: i32,
    ) -> Process {
        if hours_ahead == 0 {
            return Process::new(&self.path(name), arguments, log);
        }
        let line = vec![
            format!("FAKETIME={hours_ahead:+}h"),
            "FAKETIME_DONT_FAKE_MONOTONIC=1".into(),
            "LD_PRELOAD=/usr/$LIB/faketime/libfaketimeMT.so.1".into(),
            self.path(name),
        ];
        Process::new("/usr/bin/env", [line, arguments].concat(), log)
    }
}

/// Returns what a successful program has printed: one JSON value, or a list of several.
pub(crate) fn printed(output: &Output) -> Value {
    assert!(output.status.success(), "{}", shown(output));
    let values = serde_json::Deserializer::from_slice(&output.stdout).into_iter();
    let mut values: Vec<Value> = values.map(Result::unwrap).collect();
    if values.len() == 1 { values.remove(0) } else { values.into() }
}
