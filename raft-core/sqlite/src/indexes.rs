//! Finds the indexes that a changed collation or function has left out of order, at a start. The
//! first write that meets one would stop the node, and all members have the same.

use std::time::{Duration, Instant};

use rusqlite::{Connection, ErrorCode, Result};

use crate::error::Error;
use crate::file::File;
use crate::schema::{self, quote};
use crate::{additions, syntax};

/// Time that the check may add to the start of a build that has run here before. It may still have
/// another shared library.
const QUICK_CHECK: Duration = Duration::from_secs(1);

/// The SQL of each index, with that of its table, which may give a column its collation.
const INDEXES: &str = "SELECT t.name, t.sql || ' ' || ifnull(i.sql, '')
    FROM sqlite_schema t, pragma_index_list(t.name) l LEFT JOIN sqlite_schema i ON i.name = l.name
    WHERE t.type = 'table' AND t.rootpage ORDER BY 1";

/// Rebuilds such indexes. Fails if the rows do not allow that.
#[allow(unused_mut, reason = "newer versions of rusqlite need it")]
pub(crate) fn mend(file: &File, is_new_build: bool) -> Result<(), Error> {
    let mut db = file.open()?;
    db.execute_batch("PRAGMA ignore_check_constraints = ON")?;
    let until = Instant::now() + QUICK_CHECK;

    for table in depending_tables(&db)? {
        let _ = db.progress_handler(1000, Some(move || !is_new_build && Instant::now() > until));
        let damage = schema::damage(&db, &table);
        let _ = db.progress_handler(0, None::<fn() -> bool>);
        match damage {
            Ok(None) => {}
            Err(error) if error.sqlite_error_code() == Some(ErrorCode::OperationInterrupted) => {
                break;
            }
            _ => rebuild(&mut db, &table)?,
        }
    }
    Ok(())
}

fn depending_tables(db: &Connection) -> Result<Vec<String>> {
    let functions = additions::functions(db)?;
    let collations = additions::collations(db)?;
    let mut tables = Vec::new();
    for (table, sql) in schema::rows::<(String, String)>(db, INDEXES, [])? {
        let tokens = syntax::tokens(&sql);
        let collates = |[word, name]: &[String; 2]| {
            word == "collate" && collations.iter().any(|it| it == name.trim_matches('\''))
        };
        if tokens.array_windows().any(collates)
            || functions.iter().any(|it| syntax::calls(&tokens, &it.name))
        {
            tables.push(table);
        }
    }
    tables.dedup();
    Ok(tables)
}

fn rebuild(db: &mut Connection, table: &str) -> Result<(), Error> {
    let db = db.transaction()?;
    let rebuilt = db.execute_batch(&format!("REINDEX main.{}", quote(table)));
    let why = match rebuilt.and_then(|()| schema::damage(&db, table)) {
        Ok(None) => {
            tracing::warn!(
                table,
                "rebuilt an index that did not fit this build's collations and functions; no \
                 action is needed"
            );
            return Ok(db.commit()?);
        }
        Ok(Some(why)) => why,
        Err(error) => error.to_string(),
    };
    Err(Error::File(format!(
        "the indexes of {table} do not fit this build's collations and functions, and cannot be \
         rebuilt ({why}). Start the previous build, and correct the rows, or give the new \
         collation another name and rebuild the table in a migration"
    )))
}
