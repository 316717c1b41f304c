//! What the service's `connect` has added to a connection.

use rusqlite::{Connection, Result, ffi};

use crate::error::failure;
use crate::schema;

const FUNCTIONS: &str = "SELECT DISTINCT lower(name), narg, flags & 0x800 != 0
    FROM pragma_function_list WHERE NOT builtin";

const COLLATIONS: &str = "SELECT lower(name) FROM pragma_collation_list
    WHERE lower(name) NOT IN ('binary', 'nocase', 'rtrim')";

/// The first of these returns random bytes of its connection, and the second names the build.
const LOCAL_FTS_FUNCTIONS: [(&str, i32); 2] = [("fts5_locale", 2), ("fts5_source_id", 0)];

#[derive(PartialEq, Eq)]
pub(crate) struct Function {
    /// In lower case.
    pub(crate) name: String,
    pub(crate) arguments: i32,
    pub(crate) is_deterministic: bool,
}

/// Lists its functions. Those of SQLite's own modules, such as FTS, are left out.
pub(crate) fn functions(db: &Connection) -> Result<Vec<Function>> {
    let list = |db: &Connection| {
        let function =
            |(name, arguments, is_deterministic)| Function { name, arguments, is_deterministic };
        Ok::<_, rusqlite::Error>(Vec::from_iter(
            schema::rows(db, FUNCTIONS, [])?.into_iter().map(function),
        ))
    };
    let bare = list(&Connection::open_in_memory()?)?;

    let mut added = list(db)?;
    added.retain(|function| !bare.contains(function));
    Ok(added)
}

/// Lists the functions of `connect` and of FTS that may differ between the members.
pub(crate) fn undeclared_functions(db: &Connection) -> Result<Vec<Function>> {
    let mut all = functions(db)?;
    all.retain(|function| !function.is_deterministic);

    let local = |(name, arguments): (&str, i32)| Function {
        name: name.to_owned(),
        arguments,
        is_deterministic: false,
    };
    all.extend(LOCAL_FTS_FUNCTIONS.map(local));
    Ok(all)
}

/// Lists the names of its collations, in lower case.
pub(crate) fn collations(db: &Connection) -> Result<Vec<String>> {
    schema::texts(db, COLLATIONS, [])
}

/// Fails if it has left a temporary object, which a member would lose or keep as its history goes.
pub(crate) fn check_no_temporary_objects(db: &Connection) -> Result<()> {
    let all = "SELECT type || ' ' || name FROM sqlite_temp_schema";
    let Some(object) = schema::texts(db, all, [])?.pop() else { return Ok(()) };
    let why = format!("`connect` leaves the temporary {object}; create it in a migration instead");
    Err(failure(ffi::SQLITE_MISUSE, why))
}

/// Returns the words for a call of a function that has not promised the same results everywhere.
pub(crate) fn undeclared(function: &str) -> String {
    match is_of_fts(function) {
        true => format!("the function {function}, which differs between the members,"),
        false => {
            format!("the function {function}, which `connect` adds without SQLITE_DETERMINISTIC,")
        }
    }
}

/// Returns what to do instead of such a call.
pub(crate) fn remedy(function: &str) -> &'static str {
    match is_of_fts(function) {
        true => "leave it out",
        false => {
            "add that flag if it gives the same result on every member, or else pass its value \
                  as a parameter"
        }
    }
}

fn is_of_fts(function: &str) -> bool {
    LOCAL_FTS_FUNCTIONS.iter().any(|(name, _)| name.eq_ignore_ascii_case(function))
}
