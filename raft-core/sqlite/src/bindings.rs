//! What differs between the supported versions of rusqlite.

use rusqlite::limits::Limit;
use rusqlite::types::ValueRef;
use rusqlite::{Connection, Result, ToSql};

/// Binds a value without a copy, including a text that is not UTF-8. Older versions need the
/// wrapper `ToSqlOutput` for that, and newer ones lack it. The import below shadows this stand-in
/// wherever rusqlite has the real one.
#[allow(dead_code, unused_imports, non_snake_case, reason = "each version uses one of the two")]
pub(crate) fn parameter(value: ValueRef<'_>) -> impl ToSql {
    struct ToSqlOutput;

    impl ToSqlOutput {
        fn Borrowed(value: ValueRef<'_>) -> ValueRef<'_> {
            value
        }
    }

    {
        use rusqlite::types::*;
        ToSqlOutput::Borrowed(value)
    }
}

/// Returns SQLite's extended code, which newer versions keep as a `NonZero`.
#[allow(clippy::useless_conversion, reason = "it is so only for older versions")]
pub(crate) fn extended_code(error: &rusqlite::Error) -> Option<i32> {
    error.sqlite_error().map(|it| it.extended_code.into())
}

/// Sets the size of the longest value, and returns the former one, which newer versions wrap in a
/// result.
pub(crate) fn replace_length_limit(db: &Connection, bytes: i32) -> Result<i32> {
    trait Former {
        fn wrapped(self) -> Result<i32>;
    }

    impl Former for i32 {
        fn wrapped(self) -> Result<i32> {
            Ok(self)
        }
    }

    impl Former for Result<i32> {
        fn wrapped(self) -> Result<i32> {
            self
        }
    }

    db.set_limit(Limit::SQLITE_LIMIT_LENGTH, bytes).wrapped()
}
