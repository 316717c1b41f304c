//! The entries as `log` prints them. Their seeds are left out, because tokens are made from those.

use raft_core::command::Protocol;
use serde::{Deserialize, Serialize, Serializer};
use serde_json::{Value, json};

use crate::database::command::{Command, Parameter, Reply, Step, Steps, Verdict, Writes};
use crate::database::outcome::Outcome;
use crate::error::{Error, Rejected};
use crate::machine::Kind;
use crate::operator::json::{of_outcome, of_value};

/// Its types are read as those of the log, and are written for an operator.
pub(super) struct Listing;

impl Protocol for Listing {
    type Command = ListedCommand;
    type Reply = ListedReply;
}

#[derive(Deserialize)]
#[serde(transparent)]
pub(super) struct ListedCommand(Kind<Command>);

#[derive(Deserialize)]
#[serde(transparent)]
pub(super) struct ListedReply(Result<Reply, Rejected>);

/// Unlike a map, it keeps the SQL in front.
#[derive(Serialize)]
struct ListedCall<'a> {
    sql: &'a str,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    parameters: Vec<Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    expect_rows: Option<u64>,
}

impl Serialize for ListedCommand {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match &self.0 {
            Kind::Command(command) | Kind::Seeded(_, command) => match command {
                Command::Transaction { calls, .. } => serializer.collect_seq(
                    calls.iter().map(|it| listed(&it.sql, &it.parameters, it.expected_rows)),
                ),
                Command::Writes(Writes { writes, .. }) => match &writes[..] {
                    [only] => listed_steps(&only.steps).serialize(serializer),
                    all => serializer.collect_seq(all.iter().map(|it| listed_steps(&it.steps))),
                },
            },
            Kind::Migration(migration) | Kind::Script(migration) => {
                json!({"migration": migration.number, "sql": migration.sql}).serialize(serializer)
            }
        }
    }
}

impl Serialize for ListedReply {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match &Vec::from_iter(Reply::verdicts(self.0.clone()).into_iter().map(of_verdict))[..] {
            [only] => only.serialize(serializer),
            all => all.serialize(serializer),
        }
    }
}

fn of_verdict(verdict: Verdict) -> Value {
    let why = match verdict {
        Verdict::Committed { effects, .. } if effects.is_empty() => return json!("committed"),
        Verdict::Committed { effects, .. } => {
            return effects.into_iter().map(|effect| of_outcome(&Outcome::of([effect]))).collect();
        }
        Verdict::Rejected(Rejected::Migrated) => return json!("migrated"),
        Verdict::Rejected(reason) => reason.to_string(),
        Verdict::UnexpectedRows { statement, rows } => {
            Error::UnexpectedRows { statement: statement as usize, rows }.to_string()
        }
        Verdict::Lost => "another write has come first, so its member tries it again".into(),
        Verdict::NeedsTurn => "it is large, so its member tries it again in a turn".into(),
        Verdict::Deposed => "its job's member no longer led".into(),
    };
    json!({"rejected": why})
}

fn listed_steps(steps: &Steps) -> Vec<ListedCall<'_>> {
    let of_step = |step: &Step| match step {
        Step::Run(run) => listed(steps.text(run), &run.parameters, run.expected_rows),
        Step::LastRowId => listed("SELECT last_insert_rowid()", &[], None),
        Step::DeferKeys => listed("PRAGMA defer_foreign_keys = ON", &[], None),
        Step::Statistics(_) => listed("ANALYZE", &[], None),
    };
    steps.list.iter().map(of_step).collect()
}

fn listed<'a>(sql: &'a str, parameters: &[Parameter], expect_rows: Option<u64>) -> ListedCall<'a> {
    let of_parameter = |parameter: &Parameter| match parameter {
        Parameter::Value(value) => of_value(value.as_ref()),
        Parameter::Returned { statement, column } => json!({"returned": [statement, column]}),
    };
    ListedCall { sql, parameters: parameters.iter().map(of_parameter).collect(), expect_rows }
}
