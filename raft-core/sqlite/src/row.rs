//! Values that have left SQLite, and their conversion to Rust's types.

use rusqlite::types::{FromSql, ValueRef};

use crate::error::Error;
use crate::value::Value;

/// A row that a write has returned, or the key of a changed one.
#[derive(Clone, Debug, PartialEq)]
pub struct Row(pub(crate) Vec<Value>);

/// A type that a [`Row`] converts to: one of rusqlite's values for its first column, or a tuple of
/// up to twelve for as many columns. The compiler finds the `Shape`, which tells these apart.
pub trait FromRow<Shape>: Sized {
    /// Converts the row.
    fn from_row(row: &Row) -> Result<Self, Error>;
}

impl Row {
    /// Converts the value of a column, counted from 0. Fails with [`Error::UnreadableRow`].
    pub fn get<T: FromSql>(&self, column: usize) -> Result<T, Error> {
        let value = self.0.get(column).ok_or(rusqlite::Error::InvalidColumnIndex(column));
        let value = value.map_err(Error::UnreadableRow)?.as_ref();
        T::column_result(value).map_err(|why| {
            let kind = value.data_type();
            let error = rusqlite::Error::FromSqlConversionFailure(column, kind, why.into());
            Error::UnreadableRow(error)
        })
    }

    /// Returns the values of all columns.
    pub fn values(&self) -> impl Iterator<Item = ValueRef<'_>> {
        self.0.iter().map(Value::as_ref)
    }
}

impl FromRow<Row> for Row {
    fn from_row(row: &Row) -> Result<Row, Error> {
        Ok(row.clone())
    }
}

impl<T: FromSql> FromRow<()> for T {
    fn from_row(row: &Row) -> Result<T, Error> {
        row.get(0)
    }
}

macro_rules! tuples {
    ($($last:ident)?) => {};
    ($first:ident $($name:ident)+) => {
        impl<$($name: FromSql),+> FromRow<((),)> for ($($name,)+) {
            fn from_row(row: &Row) -> Result<Self, Error> {
                let mut columns = 0..;
                Ok(($(row.get::<$name>(columns.next().unwrap_or_default())?,)+))
            }
        }
        tuples!($($name)+);
    };
}

tuples!(Z A B C D E F G H I J K L);
