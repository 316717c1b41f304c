//! What is stored: the tables (`table.rs`), their records (`record.rs`, `postings.rs`), their
//! encryption (`sealer.rs`), and the typed view that all other parts extend (`view.rs`).

pub(super) mod postings;
pub(crate) mod record;
pub(super) mod sealer;
pub(crate) mod table;
pub(crate) mod view;
