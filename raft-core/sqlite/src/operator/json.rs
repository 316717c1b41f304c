//! SQLite's values as the operator's commands print them.

use rusqlite::types::ValueRef;
use serde_json::{Value, json};

use crate::database::outcome::Outcome;
use crate::row::Row;

/// A value that JSON cannot express becomes an object, whose key tells its kind.
pub(super) fn of_value(value: ValueRef<'_>) -> Value {
    match value {
        ValueRef::Null => Value::Null,
        ValueRef::Integer(number) => number.into(),
        ValueRef::Real(number) if number.is_finite() => number.into(),
        ValueRef::Real(number) => json!({"real": number.to_string()}),
        ValueRef::Text(bytes) => match str::from_utf8(bytes) {
            Ok(text) => text.into(),
            Err(_) => json!({"text_hex": hex::encode(bytes)}),
        },
        ValueRef::Blob(bytes) => json!({"hex": hex::encode(bytes)}),
    }
}

pub(super) fn of_outcome(outcome: &Outcome) -> Value {
    let of_row = |row: &Row| Value::from_iter(row.values().map(of_value));
    let rows = Value::from_iter(outcome.rows.iter().map(of_row));
    json!({"changed": outcome.changed(), "rows": rows})
}
