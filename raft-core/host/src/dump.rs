//! Writes a state as lines of JSON.

use std::io::{Write, sink};

use raft_core::command::codec;
#[cfg(feature = "tables")]
use raft_core_redb::internal::inspection::RawTable;
use raft_core_wire::schema::StoredForm;
use serde::Serialize;
use serde::de::DeserializeOwned;

/// Writes a state in memory as one line.
pub(crate) fn state<M: Serialize + DeserializeOwned>(
    state: &M,
    to: &mut dyn Write,
) -> anyhow::Result<()> {
    // serde_json refuses maps whose keys are tuples or structs, which many states have.
    match serde_json::to_writer(sink(), state) {
        Ok(()) => serde_json::to_writer(&mut *to, state).map_err(std::io::Error::from)?,
        Err(_) => StoredForm::of::<M>().write_json(&mut &codec::encode(state)?[..], to)?,
    }
    Ok(writeln!(to)?)
}

/// Writes a line for each row. A name also selects the tables within a field, as of `Timers`.
#[cfg(feature = "tables")]
pub(crate) fn tables(
    mut tables: Vec<RawTable>,
    wanted: Option<&str>,
    to: &mut dyn Write,
) -> anyhow::Result<()> {
    if let Some(wanted) = wanted {
        let names = Vec::from_iter(tables.iter().map(|it| it.name.as_str())).join(", ");
        tables.retain(|it| it.name == wanted || it.name.starts_with(&format!("{wanted}.")));
        anyhow::ensure!(!tables.is_empty(), "there is no table `{wanted}`; give one of {names}");
    }
    for mut table in tables {
        let name = serde_json::to_string(&table.name)?;
        while let Some(row) = table.next().transpose()? {
            let members = members_of_row(&table, &row)
                .unwrap_or_else(|| format!(r#""encoded":"{}""#, hex::encode(&row)));
            writeln!(to, r#"{{"table":{name},{members}}}"#)?;
        }
    }
    Ok(())
}

/// Returns `None` if a hand-written `Deserialize` hides the form of the row.
#[cfg(feature = "tables")]
fn members_of_row(table: &RawTable, mut row: &[u8]) -> Option<String> {
    let mut text = br#""key":"#.to_vec();
    table.key.write_json(&mut row, &mut text).ok()?;
    text.extend(br#","value":"#);
    table.value.write_json(&mut row, &mut text).ok()?;
    String::from_utf8(text)
        .ok()
        .filter(|_| row.is_empty())
        .map(raft_core_ops::internal::embedded::json_line::within_one_line)
}
