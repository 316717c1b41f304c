//! Queries: reads of the members' state, at any level of consistency.
//!
//! Any member answers at any level. The client stays with the one that answered last, and moves on
//! if that one is down, cut off, behind, overloaded or too old for the query (`asking.rs`).

mod asking;
mod error;

use std::fmt;
use std::marker::PhantomData;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use raft_core_wire::answer::Answer;
use raft_core_wire::codec;
pub use raft_core_wire::read_level::ReadLevel;
use raft_core_wire::schema::{QueryTypes, queries};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::client::Client;
pub use crate::query::error::QueryError;

/// A client for queries of type `Q` with answers of type `F`. Cheap to clone; clones share
/// connections.
///
/// Both must be the members' own types, or have the same encoding. A member that would read the
/// query wrong, or whose answer this client would, is not asked.
///
/// ```no_run
/// use raft_core_client::query::{QueryClient, QueryError, ReadLevel};
/// # async fn example(client: raft_core_client::Client) -> Result<(), QueryError> {
/// # let timeout = std::time::Duration::from_secs(5);
///
/// let stock = QueryClient::<String, Option<u64>>::new(client);
/// let apples = stock.query(&"apples".into(), ReadLevel::Linearizable, timeout).await?;
/// println!("{:?} at {}", apples.value, apples.position);
/// # Ok(())
/// # }
/// ```
pub struct QueryClient<Q, F> {
    client: Client,
    is_checked: bool,
    /// Last description whose answers `F` was found to read.
    matched: Arc<Mutex<Option<Arc<QueryTypes>>>>,
    types: PhantomData<fn(&Q) -> F>,
}

impl<Q: Serialize + Sync, F: DeserializeOwned> QueryClient<Q, F> {
    /// Creates a client for queries over `client`.
    #[must_use]
    pub fn new(client: Client) -> QueryClient<Q, F> {
        QueryClient { client, is_checked: true, matched: Arc::default(), types: PhantomData }
    }

    /// Turns off the comparison with the members' types.
    #[must_use]
    pub fn unchecked(self) -> QueryClient<Q, F> {
        QueryClient { is_checked: false, ..self }
    }

    /// Returns the answer of a state that is as recent as `level` requires, with its position.
    /// Tries other members until `timeout` has passed; see [`QueryError`].
    pub async fn query(
        &self,
        query: &Q,
        level: ReadLevel,
        timeout: Duration,
    ) -> Result<Answer<F>, QueryError> {
        let payload = codec::encode(query)?.into();
        let check = |types: &Arc<QueryTypes>| self.difference(query, types);
        let found = asking::ask(&self.client.caller, payload, level, timeout, &check).await?;
        match codec::decode(&found.value) {
            Ok(value) => Ok(Answer { position: found.position, value }),
            Err(error) => Err(QueryError::Schema {
                what: format!("failed to decode the answer (`Found`): {error}"),
            }),
        }
    }

    fn difference(&self, query: &Q, types: &Arc<QueryTypes>) -> Option<String> {
        if !self.is_checked {
            return None;
        }
        queries::misreads(types, query).or_else(|| {
            let mut matched = self.matched.lock().unwrap_or_else(PoisonError::into_inner);
            if matched.as_ref().is_some_and(|matched| Arc::ptr_eq(matched, types)) {
                return None;
            }
            let difference = queries::misread_by::<F>(types);
            *matched = difference.is_none().then(|| Arc::clone(types));
            difference
        })
    }
}

impl Client {
    /// Works like [`QueryClient::query`] with bytes, for a state machine with its own encoding.
    pub async fn query(
        &self,
        query: impl Into<Bytes>,
        level: ReadLevel,
        timeout: Duration,
    ) -> Result<Answer<Bytes>, QueryError> {
        asking::ask(&self.caller, query.into(), level, timeout, &|_| None).await
    }
}

impl<Q, F> Clone for QueryClient<Q, F> {
    fn clone(&self) -> QueryClient<Q, F> {
        QueryClient { client: self.client.clone(), matched: Arc::clone(&self.matched), ..*self }
    }
}

impl<Q, F> fmt::Debug for QueryClient<Q, F> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("QueryClient").field(&self.client).finish()
    }
}
