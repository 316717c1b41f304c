//! What a write returns, as typed rows.

use rusqlite::types::{FromSql, ValueRef};

use crate::database::machine::{Effect, Reply};
use crate::database::value::Value;
use crate::error::Error;

/// What one statement of a transaction has done.
#[derive(Clone, Debug)]
pub struct Outcome {
    changed: u64,
    pub(crate) rows: Vec<Row>,
}

/// A row that a write has returned.
#[derive(Clone, Debug)]
pub struct Row(Vec<Value>);

/// A type that a [`Row`] converts to: one of rusqlite's values for its first column, or a tuple of
/// up to twelve for as many columns. The compiler finds the `Shape`, which tells these apart.
pub trait FromRow<Shape>: Sized {
    /// Converts the row.
    fn from_row(row: &Row) -> Result<Self, Error>;
}

impl Outcome {
    /// Returns the outcome of each statement of a transaction.
    pub(crate) fn all_of(reply: Reply) -> Result<Vec<Outcome>, Error> {
        match reply {
            Reply::Committed(effects) => Ok(effects.into_iter().map(Outcome::new).collect()),
            Reply::UnexpectedRows { statement, rows } => {
                Err(Error::UnexpectedRows { statement: statement as usize, rows })
            }
        }
    }

    fn new(Effect { changed, rows }: Effect) -> Outcome {
        Outcome { changed, rows: rows.into_iter().map(Row).collect() }
    }

    /// Returns the number of rows that the statement itself has inserted, updated or deleted.
    #[must_use]
    pub fn changed(&self) -> usize {
        self.changed as usize
    }

    /// Returns the first row of a query or a `RETURNING`. Fails with [`Error::UnreadableRow`] if
    /// there is none.
    pub fn row<T: FromRow<Shape>, Shape>(&self) -> Result<T, Error> {
        let first = self.rows.first().ok_or(rusqlite::Error::QueryReturnedNoRows);
        T::from_row(first.map_err(Error::UnreadableRow)?)
    }

    /// Returns all its rows.
    pub fn rows<T: FromRow<Shape>, Shape>(&self) -> Result<Vec<T>, Error> {
        self.rows.iter().map(T::from_row).collect()
    }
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
