//! The layouts of a member's queries and answers, against which a client checks its own.

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::schema::compare::{Effect, compare};
use crate::schema::layout::Layout;
use crate::schema::trace::layout_of;
use crate::schema::{payload, text, value};

/// Description of the queries that a state machine answers. Clients check their types against it.
#[derive(Clone, Debug)]
pub struct QueryTypes {
    query: Layout,
    found: Layout,
}

impl QueryTypes {
    /// Describes queries `Q` and answers `F`, both encoded with `codec`.
    #[must_use]
    pub fn of<Q: DeserializeOwned, F: DeserializeOwned>() -> QueryTypes {
        QueryTypes { query: layout_of::<Q>(), found: layout_of::<F>() }
    }

    /// Describes nothing, for queries in another encoding.
    #[must_use]
    pub fn unchecked() -> QueryTypes {
        QueryTypes { query: Layout::unchecked(), found: Layout::unchecked() }
    }
}

/// Returns the layouts of queries and of answers as text.
#[must_use]
pub fn to_texts(types: &QueryTypes) -> [String; 2] {
    [&types.query, &types.found].map(|layout| {
        let mut written = String::new();
        text::write(layout, &mut written).map(|()| written).unwrap_or_default()
    })
}

/// Reads these texts. One that is no layout leaves its type unchecked.
#[must_use]
pub fn from_texts(query: &str, found: &str) -> QueryTypes {
    let read = |layout: &str| text::read(layout.lines()).unwrap_or_else(Layout::unchecked);
    QueryTypes { query: read(query), found: read(found) }
}

/// Returns the first difference by which the member would read a query wrong.
pub fn misreads<Q: Serialize>(types: &QueryTypes, query: &Q) -> Option<String> {
    value::difference(&types.query, query).map(|rest| format!("Query{rest}"))
}

/// Returns the first difference by which `F` would read the member's answers wrong.
#[must_use]
pub fn misread_by<F: DeserializeOwned>(types: &QueryTypes) -> Option<String> {
    let mut differences = compare(&types.found, &layout_of::<F>(), "Found").into_iter();
    differences.find(|(effect, _)| *effect == Effect::Misread).map(|(_, what)| what)
}

/// Returns `true` if decoding a query of a recursive type could overflow the stack.
#[must_use]
pub fn is_too_deep(types: &QueryTypes, query: &[u8], levels: u32) -> bool {
    payload::is_too_deep(&types.query, query, levels)
}

/// Returns `true` if the member certainly has no query for these bytes.
#[must_use]
pub fn rejects(types: &QueryTypes, query: &[u8]) -> bool {
    payload::rejects(&types.query, query)
}
