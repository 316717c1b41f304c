//! The commands and replies of a `Database`.
//!
//! Logs and backups contain the layout of these types, so only append variants.

use serde::{Deserialize, Serialize};

use crate::error::Rejected;
use crate::machine::Seed;
use crate::statistics::Statistics;
use crate::syntax;
use crate::value::{Blob, Value};

/// Number of a write's last texts among which a new step looks for its own.
const TEXTS_SEARCHED: usize = 16;

#[derive(Serialize, Deserialize)]
pub(crate) enum Command {
    /// The command of 0.2.0, which is proposed while a member still runs that release.
    Transaction {
        calls: Vec<Call>,
        compiled: Compiled,
    },
    Writes(Writes),
}

/// The circumstances in which the proposer has compiled all statements of a command.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) struct Compiled {
    /// Number of the last migration that its schema had had.
    pub(crate) migrations: u32,
    /// The version of its SQLite, such as 3046000.
    pub(crate) sqlite: i32,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct Call {
    pub(crate) sql: String,
    /// In the order of SQLite's indexes.
    pub(crate) parameters: Vec<Parameter>,
    pub(crate) expected_rows: Option<u64>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Parameter {
    Value(Value),
    /// A value in the first row that an earlier step has returned.
    Returned {
        statement: u32,
        column: u32,
    },
}

/// Transactions of one member, each of which is applied or undone by itself. Without any, it only
/// asks whether its key has been used.
#[derive(Serialize, Deserialize)]
pub(crate) struct Writes {
    pub(crate) compiled: Compiled,
    /// Checksum of the proposer's executable.
    pub(crate) program: u32,
    /// Index of the entry after which the proposer has run them, one after the other.
    pub(crate) base: Option<u64>,
    pub(crate) writes: Vec<Write>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct Write {
    pub(crate) steps: Steps,
    pub(crate) seed: Seed,
    /// Whether the proposer runs in UTC.
    pub(crate) is_utc: bool,
    /// The only term in which it may be applied.
    pub(crate) term: Option<u64>,
    /// The time that its trial has seen.
    pub(crate) now_unix_ms: Option<u64>,
    /// Whether it has no limit, and so may be applied only to the very state of its trial.
    pub(crate) is_tried: bool,
    pub(crate) closure: Option<Recording>,
}

/// What a closure has seen and returned.
#[derive(Serialize, Deserialize)]
pub(crate) struct Recording {
    /// Covers the rows, counts and codes of errors that its steps have returned.
    pub(crate) digest: [u8; 16],
    /// Its encoded value, if it has a key.
    pub(crate) value: Blob,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Steps {
    pub(crate) texts: Vec<String>,
    pub(crate) list: Vec<Step>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Step {
    Run(Run),
    /// A closure has asked for the last rowid.
    LastRowId,
    /// `PRAGMA defer_foreign_keys = ON`.
    DeferKeys,
    /// What an `ANALYZE` has found at the proposer.
    Statistics(Statistics),
}

/// One statement.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Run {
    /// Index in [`Steps::texts`].
    pub(crate) text: u32,
    /// In the order of SQLite's indexes.
    pub(crate) parameters: Vec<Parameter>,
    pub(crate) expected_rows: Option<u64>,
    /// Whether a closure has wanted only the first row.
    pub(crate) is_first_only: bool,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Reply {
    Committed(Vec<Effect>),
    /// Nothing was changed.
    UnexpectedRows {
        statement: u32,
        rows: u64,
    },
    /// The reply to [`Writes`].
    Each(Vec<Verdict>),
}

/// What one step has done. The names of its columns are left out, because SQLite does not promise
/// to keep those of expressions.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Effect {
    pub(crate) changed: u64,
    pub(crate) rows: Vec<Vec<Value>>,
}

/// What has become of one write. All but the first have changed nothing.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Verdict {
    Committed {
        /// Empty for a closure.
        effects: Vec<Effect>,
        value: Blob,
        /// Checksum of what it has stored. It is in the reply so that a replay is held to it.
        stored: u32,
    },
    Rejected(Rejected),
    UnexpectedRows {
        statement: u32,
        rows: u64,
    },
    /// Another write has come between its trial and its entry.
    Lost,
    /// It has exceeded the limit of an ordinary write.
    NeedsTurn,
    /// Its term was over.
    Deposed,
}

impl Command {
    /// Queries may accompany the deletions, as their conditions.
    pub(crate) fn frees_space(&self) -> bool {
        match self {
            Command::Transaction { calls, .. } => only_delete(calls.iter().map(|call| &call.sql)),
            // The question for a key passes too, because a deletion may need its answer.
            Command::Writes(Writes { writes, .. }) => {
                writes.iter().all(|write| write.steps.frees_space())
            }
        }
    }
}

impl Compiled {
    pub(crate) fn here(migrations: u32) -> Compiled {
        Compiled { migrations, sqlite: rusqlite::version_number() }
    }
}

impl Writes {
    pub(crate) fn new(migrations: u32, base: Option<u64>, writes: Vec<Write>) -> Writes {
        let program = raft_core::internal::program_checksum();
        Writes { compiled: Compiled::here(migrations), program, base, writes }
    }
}

impl Steps {
    /// Appends a statement. Its text is stored once for all that repeat it in a loop.
    pub(crate) fn push(&mut self, text: &str, run: Run) {
        let mut recent = self.texts.iter().enumerate().rev().take(TEXTS_SEARCHED);
        let known = recent.find(|(_, known)| *known == text).map(|(nth, _)| nth);
        let nth = known.unwrap_or_else(|| {
            self.texts.push(text.to_owned());
            self.texts.len() - 1
        });
        self.list.push(Step::Run(Run { text: nth as u32, ..run }));
    }

    pub(crate) fn text(&self, run: &Run) -> &str {
        self.texts.get(run.text as usize).map_or("", String::as_str)
    }

    pub(crate) fn runs(&self) -> impl Iterator<Item = &Run> {
        self.list.iter().filter_map(|step| if let Step::Run(run) = step { Some(run) } else { None })
    }

    pub(crate) fn frees_space(&self) -> bool {
        !self.list.iter().any(|step| matches!(step, Step::Statistics(_)))
            && only_delete(&self.texts)
    }

    /// Returns a size that the encoded steps have at least.
    pub(crate) fn least_bytes(&self) -> usize {
        self.texts.iter().map(String::len).chain(self.runs().map(Run::least_bytes)).sum()
    }

    /// Returns the steps as 0.2.0 has them, if it can, and unless that would repeat too much text.
    pub(crate) fn as_calls(&self, bytes_max: usize) -> Option<Vec<Call>> {
        let bytes: usize = self.runs().map(|run| self.text(run).len()).sum();
        let call = |run: &Run| Call {
            sql: self.text(run).to_owned(),
            parameters: run.parameters.clone(),
            expected_rows: run.expected_rows,
        };
        (bytes <= bytes_max && self.runs().count() == self.list.len())
            .then(|| self.runs().map(call).collect())
    }

    pub(crate) fn of_calls(calls: Vec<Call>) -> Steps {
        let mut steps = Steps::default();
        for Call { sql, parameters, expected_rows } in calls {
            steps.push(&sql, Run { expected_rows, ..Run::with(parameters) });
        }
        steps
    }
}

impl Run {
    pub(crate) fn with(parameters: Vec<Parameter>) -> Run {
        Run { text: 0, parameters, expected_rows: None, is_first_only: false }
    }

    pub(crate) fn least_bytes(&self) -> usize {
        let bytes = |parameter: &Parameter| match parameter {
            Parameter::Value(value) => 2 + value.as_ref().as_bytes().map_or(0, <[u8]>::len),
            Parameter::Returned { .. } => 3,
        };
        5 + self.parameters.iter().map(bytes).sum::<usize>()
    }

    /// Returns the steps whose values it uses.
    pub(crate) fn sources(&self) -> impl Iterator<Item = u32> {
        self.parameters.iter().filter_map(|parameter| match parameter {
            Parameter::Returned { statement, .. } => Some(*statement),
            Parameter::Value(_) => None,
        })
    }
}

impl Reply {
    /// Returns the verdict of each write.
    pub(crate) fn verdicts(reply: Result<Reply, Rejected>) -> Vec<Verdict> {
        let only = match reply {
            Ok(Reply::Each(verdicts)) => return verdicts,
            Ok(Reply::Committed(effects)) => {
                Verdict::Committed { effects, value: Blob::default(), stored: 0 }
            }
            Ok(Reply::UnexpectedRows { statement, rows }) => {
                Verdict::UnexpectedRows { statement, rows }
            }
            Err(reason) => Verdict::Rejected(reason),
        };
        vec![only]
    }
}

impl Verdict {
    /// Returns whether a later request under the same key gets this verdict again. It does after a
    /// failure of the statements themselves, but not after a lost race, a limit or a condition.
    pub(crate) fn uses_key(&self) -> bool {
        match self {
            Verdict::Committed { .. } => true,
            Verdict::Rejected(reason) => {
                ![Rejected::Sqlite(rusqlite::ffi::SQLITE_TOOBIG), Rejected::NotMigrated]
                    .contains(reason)
            }
            _ => false,
        }
    }
}

fn only_delete<'a>(texts: impl IntoIterator<Item = &'a String>) -> bool {
    let verbs = Vec::from_iter(texts.into_iter().map(|text| syntax::verb(text)));
    let adds_nothing = |verb: &String| {
        matches!(
            verb.as_str(),
            "delete" | "select" | "values" | "savepoint" | "release" | "rollback"
        )
    };
    verbs.iter().any(|verb| verb == "delete") && verbs.iter().all(adds_nothing)
}
