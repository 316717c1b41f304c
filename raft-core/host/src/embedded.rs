//! [backups]: crate::backups
//! [evolution]: raft_core::guide::evolution
//! [idempotency-keys]: raft_core::guide::guarantees#idempotency-keys
//! [ledger]: crate#other-documents
//! [overload]: raft_core::guide::guarantees#overload
//! [runbook]: crate#other-documents
//! [sqlite]: crate#other-documents
//! [tables]: crate#other-documents
//! [tutorial]: crate::tutorial
//!
#![cfg_attr(doc, doc = include_str!("../../../docs/library/existing-service.md"))]

#[doc(inline)]
pub use raft_core_ops::{Error, Operator, OperatorCommand, Running, Settings};
