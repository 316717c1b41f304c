//! What a statement of a write has done.

use crate::database::command::Effect;
use crate::error::Error;
use crate::row::{FromRow, Row};

/// What one statement of a transaction has done.
#[derive(Clone, Debug, Default)]
pub struct Outcome {
    changed: u64,
    pub(crate) rows: Vec<Row>,
}

impl Outcome {
    /// Joins the effects of the steps that one statement has taken.
    pub(crate) fn of(effects: impl IntoIterator<Item = Effect>) -> Outcome {
        let mut outcome = Outcome::default();
        for Effect { changed, rows } in effects {
            outcome.changed += changed;
            outcome.rows.extend(rows.into_iter().map(Row));
        }
        outcome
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
