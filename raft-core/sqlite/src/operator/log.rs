//! The entries as `log` prints them. Their seeds are left out, because tokens are made from those.

use raft_core::command::Protocol;
use serde::{Deserialize, Serialize, Serializer};
use serde_json::{Value, json};

use crate::database::machine::{Call, Command, Parameter, Reply};
use crate::database::rows::Outcome;
use crate::error::Rejected;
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
            Kind::Command(command) | Kind::Seeded(_, command) => {
                let Command::Transaction { calls, .. } = command;
                serializer.collect_seq(calls.iter().map(listed))
            }
            Kind::Migration(migration) | Kind::Script(migration) => {
                json!({"migration": migration.number, "sql": migration.sql}).serialize(serializer)
            }
        }
    }
}

impl Serialize for ListedReply {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let listed = match self.0.clone().map(Outcome::all_of) {
            Ok(Ok(outcomes)) => Value::from_iter(outcomes.iter().map(of_outcome)),
            Ok(Err(error)) => json!({"rejected": error.to_string()}),
            Err(Rejected::Migrated) => json!("migrated"),
            Err(reason) => json!({"rejected": reason.to_string()}),
        };
        listed.serialize(serializer)
    }
}

fn listed(call: &Call) -> ListedCall<'_> {
    let of_parameter = |parameter: &Parameter| match parameter {
        Parameter::Value(value) => of_value(value.as_ref()),
        Parameter::Returned { statement, column } => json!({"returned": [statement, column]}),
    };
    let parameters = call.parameters.iter().map(of_parameter).collect();
    ListedCall { sql: &call.sql, parameters, expect_rows: call.expected_rows }
}
