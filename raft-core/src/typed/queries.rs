//! Queries that remote clients put to an in-memory state machine.

use bytes::Bytes;
use raft_core_wire::codec::{self, Variants};
use raft_core_wire::schema::QueryTypes;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::reads::queries::TOO_DEEP;
use crate::state_machine::MachineError;
use crate::typed::protocol::variants;
use crate::typed::state_machine::StateMachine;

/// State machine that answers queries of `raft-core-client`, if it is started with
/// [`start_with_queries`](crate::NodeBuilder::start_with_queries). See the
/// [guide](crate::guide::queries).
pub trait Queries: StateMachine {
    /// Question of a client; at most 64 KiB when encoded.
    type Query: DeserializeOwned;

    /// Answer to it; at most 4 MiB when encoded.
    type Found: Serialize + DeserializeOwned;

    /// Answers a query, on the state machine's thread. This member applies no command meanwhile. A
    /// panic fails this query alone, unless the program is built to abort at a panic.
    fn query(&self, query: Self::Query) -> Self::Found;
}

/// The queries of `M`, for code that does not require it to have any.
#[derive(Debug)]
pub(super) struct Encoded<M> {
    pub(super) types: QueryTypes,
    pub(super) variants: Variants,
    pub(super) answer: fn(&M, &Variants, &[u8]) -> Result<Bytes, MachineError>,
}

impl<M: Queries> Encoded<M> {
    pub(super) fn new() -> Encoded<M> {
        let types = match M::CHECKS_TYPES {
            true => QueryTypes::of::<M::Query, M::Found>(),
            false => QueryTypes::unchecked(),
        };
        Encoded {
            types,
            variants: variants::<M::Found>(M::CHECKS_TYPES),
            answer: |state, found, query| answer_with(found, query, |it| Ok(state.query(it))),
        }
    }
}

/// Decodes a query within the limits, has `answer` answer it, and encodes that.
pub fn answer_with<Q: DeserializeOwned, F: Serialize + DeserializeOwned>(
    variants_of_answer: &Variants,
    query: &[u8],
    answer: impl FnOnce(Q) -> Result<F, MachineError>,
) -> Result<Bytes, MachineError> {
    let query = codec::within_limits(|| codec::decode(query));
    let query = query.ok_or_else(|| MachineError::new(TOO_DEEP))?.map_err(|error| {
        MachineError::new(format!(
            "failed to read the query: {error}. Use the members' type of query"
        ))
    })?;
    let found = variants_of_answer.encode(&answer(query)?);
    found
        .map(Bytes::from)
        .map_err(|error| MachineError::new(format!("failed to return the answer: {error}")))
}
