//! What every typed proposal does before it is sent.

use std::sync::Arc;
use std::time::Duration;

use raft_core_wire::command::Command;
use raft_core_wire::error::CommandError;
use tokio::time::Instant;

use crate::node::Node;
use crate::typed::protocol::{Protocol, checked};
use crate::types::checked_types::CheckedTypes;
use crate::types::store_link::StoreLink;

/// Encodes commands, and holds them back until the store can apply them. It does not keep the node
/// alive.
#[derive(Clone)]
pub(super) struct Preparer {
    types: Option<Arc<CheckedTypes>>,
    store: Option<Arc<StoreLink>>,
}

impl Preparer {
    pub(super) fn of(node: &Node) -> Preparer {
        Preparer { types: node.types().cloned(), store: node.store_link().cloned() }
    }

    pub(super) fn encode<P: Protocol>(
        &self,
        command: &P::Command,
    ) -> Result<Command, CommandError> {
        checked::<P>(self.types.as_deref(), command)
    }

    /// Returns the encoded command, and what is left of `timeout` for its proposal.
    pub(super) async fn prepare<P: Protocol>(
        &self,
        command: &P::Command,
        timeout: Duration,
    ) -> Result<(Command, Duration), CommandError> {
        let command = self.encode::<P>(command)?;
        let left = self.wait_for_migration(command.version, timeout).await?;
        Ok((command, left))
    }

    /// Waits until a store with migrations has had this one, and returns the time that is left.
    /// What this member has applied precedes its next command in the log.
    pub(super) async fn wait_for_migration(
        &self,
        number: u32,
        timeout: Duration,
    ) -> Result<Duration, CommandError> {
        let applied = self.store.as_ref().and_then(|store| store.migrations.get());
        let Some(mut applied) = applied.filter(|it| *it.borrow() < number).cloned() else {
            return Ok(timeout);
        };

        // The wait also ends when the node stops, and the proposal then reports that.
        let began = Instant::now();
        let waiting = async move { drop(applied.wait_for(|last| *last >= number).await) };
        match Box::pin(tokio::time::timeout(timeout, waiting)).await {
            Ok(()) => Ok(timeout.saturating_sub(began.elapsed())),
            Err(_) => Err(CommandError::NotMigrated { migration: number }),
        }
    }
}
