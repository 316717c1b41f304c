//! Decides which statements a command or a migration may have.

use rusqlite::hooks::{AuthAction, AuthContext, Authorization};

/// Tables that tell of a node's history or build.
pub(crate) const LOCAL_TABLES: [&str; 3] = ["dbstat", "sqlite_dbpage", "sqlite_stmt"];

/// Pragmas that set nothing. `ALTER TABLE`, FTS and R-trees run the last three themselves.
const PRAGMAS: [&str; 6] =
    ["table_info", "table_xinfo", "foreign_key_check", "quick_check", "data_version", "page_size"];

/// Further ones that a script may query. The module `fts5vocab` runs the first itself.
const SCRIPT_PRAGMAS: [&str; 5] =
    ["encoding", "foreign_key_list", "index_list", "index_info", "index_xinfo"];

/// Whose statements the connection runs.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Author {
    #[default]
    ThisCrate,
    Command,
    /// A command that carries its SQL.
    Statements,
    /// Such a command that has been tried, and so is known to end.
    Tried,
    /// A migration that 0.1.4 has logged. What it was denied must stay denied in every replay.
    OldMigration,
    Script,
}

pub(crate) fn verdict(author: Author, asked: &AuthContext<'_>) -> Authorization {
    let is_script = author == Author::Script;
    let is_migration = is_script || author == Author::OldMigration;
    let is_allowed = match asked.action {
        _ if author == Author::ThisCrate => true,
        AuthAction::Select | AuthAction::Function { .. } => true,
        // It is the only kind of statement that may never end.
        AuthAction::Recursive => author != Author::Statements,
        // Creating any temporary object inserts into the schema of that database.
        AuthAction::Insert { .. } if is_temporary(asked) && !is_script => false,
        AuthAction::Savepoint { savepoint_name: name, .. }
        | AuthAction::Read { table_name: name, .. }
        | AuthAction::Insert { table_name: name }
        | AuthAction::Update { table_name: name, .. }
        | AuthAction::Delete { table_name: name } => is_shared(name),
        AuthAction::Pragma { pragma_name, pragma_value } => {
            match pragma_name.to_ascii_lowercase().as_str() {
                "foreign_keys" if author == Author::OldMigration => return Authorization::Ignore,
                "user_version" | "application_id" => is_migration || pragma_value.is_none(),
                other => PRAGMAS.contains(&other) || (is_script && SCRIPT_PRAGMAS.contains(&other)),
            }
        }
        // An AUTOINCREMENT creates it. It could not be dropped, and would hide the real one.
        AuthAction::CreateTable { table_name: "sqlite_sequence" } if is_temporary(asked) => false,
        AuthAction::CreateTable { table_name: name }
        | AuthAction::CreateVtable { table_name: name, .. }
        | AuthAction::CreateIndex { table_name: name, .. }
        | AuthAction::CreateTrigger { table_name: name, .. }
        | AuthAction::CreateView { view_name: name }
        | AuthAction::AlterTable { table_name: name, .. }
        | AuthAction::Reindex { index_name: name }
        | AuthAction::DropTable { table_name: name }
        | AuthAction::DropVtable { table_name: name, .. }
        | AuthAction::DropIndex { table_name: name, .. }
        | AuthAction::DropTrigger { table_name: name, .. }
        | AuthAction::DropView { view_name: name } => is_migration && is_shared(name),
        AuthAction::CreateTempTable { table_name: name }
        | AuthAction::CreateTempIndex { table_name: name, .. }
        | AuthAction::CreateTempTrigger { table_name: name, .. }
        | AuthAction::CreateTempView { view_name: name }
        | AuthAction::DropTempTable { table_name: name }
        | AuthAction::DropTempIndex { table_name: name, .. }
        | AuthAction::DropTempTrigger { table_name: name, .. }
        | AuthAction::DropTempView { view_name: name } => is_script && is_shared(name),
        _ => false,
    };
    if is_allowed { Authorization::Allow } else { Authorization::Deny }
}

/// Names what was denied, for the text of an error.
pub(crate) fn subject(denied: &AuthContext<'_>) -> String {
    match denied.action {
        AuthAction::Pragma { pragma_name, .. } => format!("PRAGMA {pragma_name}"),
        AuthAction::Transaction { .. } => "BEGIN, COMMIT or ROLLBACK".into(),
        AuthAction::Attach { .. } | AuthAction::Detach { .. } => "another database".into(),
        AuthAction::Recursive => "a recursive query".into(),
        AuthAction::Analyze { .. } => "ANALYZE".into(),
        AuthAction::CreateTable { table_name: "sqlite_sequence" } if is_temporary(denied) => {
            "AUTOINCREMENT in a temporary table".into()
        }
        AuthAction::Savepoint { savepoint_name: name, .. }
        | AuthAction::Read { table_name: name, .. }
        | AuthAction::Insert { table_name: name }
        | AuthAction::Update { table_name: name, .. }
        | AuthAction::Delete { table_name: name }
            if !is_shared(name) =>
        {
            format!("the use of {name}")
        }
        _ if is_temporary(denied) => "a temporary object".into(),
        _ => "this change of the schema".into(),
    }
}

fn is_temporary(asked: &AuthContext<'_>) -> bool {
    asked.database_name == Some("temp")
}

fn is_shared(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    !name.starts_with("_raft") && !LOCAL_TABLES.contains(&name.as_str())
}
