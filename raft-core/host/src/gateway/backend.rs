//! The typed node behind the gateway, and the application's decisions about rights.

use std::sync::Arc;

use raft_core_wire::codec;
use raft_core_wire::codec::Variants;
use raft_core_wire::schema::Checksum;

use crate::gateway::body::UnknownFields;
use crate::gateway::exchange::{Exchange, require_scope};
use crate::gateway::problem::{Kind, Problem};
use crate::service::{ChangeOf, CommandOf, Service};
use crate::tokens::Caller;

type Allows<T> = Arc<dyn Fn(&Caller, &T) -> bool + Send + Sync>;
type Shows<T> = Arc<dyn Fn(&Caller, &mut T) -> bool + Send + Sync>;

/// A command, query or change needs its scope, and must also pass all functions of its kind. A way
/// to read without any is closed if the other way has one.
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
        exchange: &Exchange,
        command: &CommandOf<S>,
    ) -> Result<raft_core::Command, Problem> {
        admit(exchange, "commands")?;
        check(&self.rights.commands, &exchange.caller, command, "command")?;
        Ok(self.node.encode(command)?)
    }

    pub(super) fn encode_query(
        &self,
        exchange: &Exchange,
        query: &S::Query,
    ) -> Result<Vec<u8>, Problem> {
        self.admit_read(exchange, "queries", "authorize_query", !self.rights.queries.is_empty())?;
        check(&self.rights.queries, &exchange.caller, query, "query")?;
        let bytes = self.query_variants.encode(query);
        let bytes = bytes.map_err(|error| {
            Kind::Unprocessable.because(format!("failed to encode the query: {error}"))
        })?;
        let checked = codec::within_limits(|| drop(codec::decode::<S::Query>(&bytes)));
        checked
            .map(|()| bytes)
            .ok_or_else(|| Kind::BadRequest.because("the query is nested too deeply"))
    }

    pub(super) fn admit_feed(&self, exchange: &Exchange) -> Result<(), Problem> {
        self.admit_read(exchange, "changes", "filter_changes", !self.rights.changes.is_empty())
    }

    /// Admits a handler's own read of the state, which none of the functions can judge.
    pub(super) fn admit_direct_read(&self, exchange: &Exchange) -> Result<(), Problem> {
        let has_passed_scope = exchange.progress().has_passed_scope;
        self.admit_read(exchange, "queries", "require_scope", has_passed_scope)
    }

    /// Reduces a change to what the caller may see. Returns `false` if that is nothing.
    pub(super) fn shows(&self, caller: &Caller, change: &mut ChangeOf<S>) -> bool {
        self.rights.changes.iter().all(|shows| shows(caller, change))
    }

    /// Admits a way to read. `method` is how an application gives it a rule.
    fn admit_read(
        &self,
        exchange: &Exchange,
        scope: &str,
        method: &str,
        has_rule: bool,
    ) -> Result<(), Problem> {
        let restricts_reads = !self.rights.queries.is_empty() || !self.rights.changes.is_empty();
        if restricts_reads && !has_rule {
            return Err(Kind::Forbidden.because(format!(
                "this service restricts what callers read, and has no rule for this way to read; \
                 its program must call `{method}`"
            )));
        }
        admit(exchange, scope)
    }
}

/// Requires a scope, unless the handler has required one of its own choice.
fn admit(exchange: &Exchange, scope: &str) -> Result<(), Problem> {
    if exchange.progress().has_passed_scope {
        return Ok(());
    }
    require_scope(&exchange.caller, scope)
}

fn check<T>(rules: &[Allows<T>], caller: &Caller, value: &T, noun: &str) -> Result<(), Problem> {
    rules.iter().all(|allows| allows(caller, value)).ok_or_else(|| {
        let detail = format!("this caller may not send this {noun}; ask the operator for access");
        Kind::Forbidden.because(detail)
    })
}
