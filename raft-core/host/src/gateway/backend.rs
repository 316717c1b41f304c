//! The typed node behind the gateway, and the application's decisions about rights.

use std::sync::Arc;

use raft_core::command::codec::{self, Variants};
use raft_core::command::schema::Checksum;

use crate::gateway::body::UnknownFields;
use crate::gateway::problem::{Kind, Problem};
use crate::service::{ChangeOf, CommandOf, Service};
use crate::tokens::Caller;

type Allows<T> = Arc<dyn Fn(&Caller, &T) -> bool + Send + Sync>;
type Shows<T> = Arc<dyn Fn(&Caller, &mut T) -> bool + Send + Sync>;

/// A command, query or change must pass all functions of its kind.
pub(crate) struct Rights<S: Service> {
    pub(crate) commands: Vec<Allows<CommandOf<S>>>,
    pub(crate) queries: Vec<Allows<S::Query>>,
    pub(crate) changes: Vec<Shows<ChangeOf<S>>>,
}

pub(crate) struct Backend<S: Service> {
    pub(super) node: S::Node,
    pub(super) unknown_fields: UnknownFields,
    pub(super) command_checksum: Checksum,
    rights: Rights<S>,
    query_variants: Variants,
}

impl<S: Service> Backend<S> {
    pub(crate) fn new(node: S::Node, rights: &Rights<S>, unknown_fields: UnknownFields) -> Self {
        let (command_checksum, query_variants) = match node.schema() {
            Some(_) => (Checksum::for_type::<CommandOf<S>>(), Variants::of::<S::Query>()),
            None => (Checksum::unchecked(), Variants::default()),
        };
        let rights = Rights {
            commands: rights.commands.clone(),
            queries: rights.queries.clone(),
            changes: rights.changes.clone(),
        };
        Backend { node, unknown_fields, command_checksum, rights, query_variants }
    }

    pub(super) fn encode_command(
        &self,
        caller: &Caller,
        command: &CommandOf<S>,
    ) -> Result<raft_core::Command, Problem> {
        check(&self.rights.commands, caller, command, "command")?;
        Ok(self.node.encode(command)?)
    }

    pub(super) fn encode_query(
        &self,
        caller: &Caller,
        query: &S::Query,
    ) -> Result<Vec<u8>, Problem> {
        check(&self.rights.queries, caller, query, "query")?;
        let bytes = self.query_variants.encode(query);
        let bytes = bytes.map_err(|error| {
            Kind::Unprocessable.because(format!("failed to encode the query: {error}"))
        })?;
        let checked = codec::within_limits(|| drop(codec::decode::<S::Query>(&bytes)));
        checked
            .map(|()| bytes)
            .ok_or_else(|| Kind::BadRequest.because("the query is nested too deeply"))
    }

    /// Reduces a change to what the caller may see. Returns `false` if that is nothing.
    pub(super) fn shows(&self, caller: &Caller, change: &mut ChangeOf<S>) -> bool {
        self.rights.changes.iter().all(|shows| shows(caller, change))
    }
}

fn check<T>(rules: &[Allows<T>], caller: &Caller, value: &T, noun: &str) -> Result<(), Problem> {
    rules.iter().all(|allows| allows(caller, value)).then_some(()).ok_or_else(|| {
        let detail = format!("this caller may not send this {noun}; ask the operator for access");
        Kind::Forbidden.because(detail)
    })
}
