//! [backups]: crate::backups
//! [evolution]: raft_core::guide::evolution
//! [ledger]: crate#other-documents
//! [overload]: raft_core::guide::guarantees#overload
//! [recipes]: raft_core::guide::recipes
//! [runbook]: crate#other-documents
//! [safe-retries]: mod@crate::reference#safe-retries
//! [tutorial]: crate::tutorial
//!
#![cfg_attr(doc, doc = include_str!("../../../docs/library/existing-service.md"))]

#[doc(inline)]
pub use raft_core_ops::{Error, Operator, OperatorCommand, Running, Settings};
