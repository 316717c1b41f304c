//! Descriptions of commands, replies and states, and the check that one build reads the data of
//! another. The encoding stores neither names nor types, so the bytes alone reveal no edit.
//!
//! - `layout.rs`: the description of one type; `text.rs`: its stored form.
//! - `trace.rs` finds the layout of a type through its `Deserialize`, which `probe.rs` answers.
//!   `request.rs` has the calls, and `sample.rs` makes values where the probe needs them.
//! - `compare.rs` checks a layout against another, `payload.rs` against bytes, and `value.rs`
//!   against a value.
//! - `description.rs`: the layouts of a service; `types.rs`: their source; `change.rs`: the error.
//! - `checksum.rs` sums encoded values whatever the order of their maps, and `specimens.rs` makes
//!   a value for each part of a type.
//! - `ordered.rs` gives equal commands equal bytes, for the hashes of idempotency keys.
//! - `queries.rs`: the layouts of queries, which are not stored.
//! - `stored_form.rs` and `json.rs` show encoded values to people.

mod change;
mod checksum;
mod compare;
mod description;
mod json;
pub(crate) mod layout;
pub(crate) mod ordered;
mod payload;
mod probe;
pub mod queries;
mod request;
mod sample;
pub(crate) mod specimens;
mod stored_form;
mod text;
pub(crate) mod trace;
mod types;
pub(crate) mod value;

#[cfg(test)]
mod tests;

pub use change::{SchemaChange, Subject};
pub use checksum::Checksum;
pub use description::{Comparison, Schema, Unchecked, with_binding_names};
pub use queries::QueryTypes;
pub use stored_form::StoredForm;
pub use types::{Types, accepted_digests, find_flaws, with_flaws};
