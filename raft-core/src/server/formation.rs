//! Calls for cluster formation: hello, promise and join.

use std::sync::atomic::Ordering;

use telegraph_proto::raft as proto;
use telegraph_proto::raft::join_refused::Reason;
use telegraph_proto::raft::join_reply::Result as Reply;
use tonic::Status;

use crate::error::CallerRejected;
use crate::formation::joiner::promised;
use crate::formation::peer::Peer;
use crate::formation::veto;
use crate::membership::client::check_release;
use crate::membership::registry::admitted::AdmittedCaller;
use crate::runtime::blocking::spawn_blocking;
use crate::server::{FormationService, Service};
use crate::telemetry::metrics::Rpc;
use crate::transport::format::{FORMAT, check_reader};
use crate::transport::socket::Remote;
use crate::types::level::Level;
use crate::types::name::InvalidPeer;
use crate::types::release::{RELEASE, RULES};

impl Service {
    /// Answers a hello call.
    pub(crate) async fn answer_hello(
        &self,
        at: Remote,
        request: proto::HelloRequest,
    ) -> Result<proto::HelloReply, Status> {
        let caller = request.caller.as_ref();
        if let Some(unlisted) = caller.filter(|caller| self.members.registry.is_unlisted(caller)) {
            let id = unlisted.from_node_id;
            let said = request.member.as_ref();
            if said.is_none_or(|said| said.node_id != id || said.address.is_empty()) {
                return Err(self.refuse(at, caller, &CallerRejected::Unknown(id)));
            }
        }
        let admitted = self.admit(Rpc::Hello, at, caller).await?;
        let is_new_node = admitted.id != 0 && !admitted.is_member;
        if is_new_node {
            if let Some(assembly) = &self.assembly
                && !self.members.registry.belongs()
                && let Ok(peer) = applicant(request.member, &admitted)
            {
                assembly.formation_state.record(peer);
            }
            return Ok(self.hello_reply(&admitted).await);
        }
        if admitted.is_member {
            check_release(admitted.id, request.release)
                .map_err(|rejection| self.refuse(at, caller, &rejection))?;
        }
        check_reader(request.oldest_readable_version, request.newest_readable_version)
            .map_err(|rejection| self.refuse(at, caller, &rejection))?;
        if let Some(types) = self.members.types.as_ref().filter(|_| admitted.is_member) {
            let met = types.meet(admitted.id, &request.schema);
            met.map_err(|change| self.refuse(at, caller, &change.into()))?;
        }
        if let (true, Some(caller), Some(said)) = (admitted.is_member, caller, request.member) {
            self.members.registry.record(caller, said.into());
        }
        Ok(self.hello_reply(&admitted).await)
    }

    /// Creates a hello reply that describes this node.
    async fn hello_reply(&self, to: &AdmittedCaller) -> proto::HelloReply {
        let formation_veto = veto::own(&self.engine).await;
        let lax_tables = if to.is_member { self.lax_tables.describe().await } else { None };
        let registry = &self.members.registry;
        let applied = *self.engine.applied().borrow();
        let mut reply = proto::HelloReply {
            caller: Some(registry.caller_to(to.id)),
            member: Some(registry.own().into()),
            oldest_readable_version: FORMAT,
            newest_readable_version: FORMAT,
            rules: RULES,
            release: RELEASE,
            has_strict_mode: self.proposer.has_strict_mode(),
            lax_tables,
            formation_veto,
            fresh: self.engine.is_fresh(),
            leader_node_id: self.engine.leader().unwrap_or_default(),
            time_unix_ms: self.engine.now_unix_ms(),
            bootstrap_expect: u32::try_from(registry.members().len()).unwrap_or(u32::MAX),
            schema: self.members.schema(),
            query_types: self.queries.as_ref().filter(|_| to.id == 0).map(|it| it.types.clone()),
            applied: applied.map(|at| proto::Position { term: at.term, index: at.index }),
            voters: u32::try_from(self.engine.members().voters.len()).unwrap_or(u32::MAX),
            is_held: self.engine.guards().is_held.load(Ordering::Relaxed),
            restore_point: self.engine.restore_point().filter(|_| to.is_member).map(Into::into),
            ..proto::HelloReply::default()
        };
        if let Some(FormationService { formation_state, .. }) = &self.assembly {
            reply.bootstrap_expect = formation_state.settings.bootstrap_expect;
            if !registry.belongs() {
                formation_state.answer(&mut reply);
            }
        }
        reply
    }

    /// Promises to form a cluster, or returns the reason for the refusal.
    pub(crate) async fn answer_promise(
        &self,
        at: Remote,
        request: proto::PromiseRequest,
    ) -> Result<proto::PromiseReply, Status> {
        let admitted = self.admit(Rpc::Promise, at, request.caller.as_ref()).await?;
        let Some(assembly) = &self.assembly else {
            return Err(Status::failed_precondition(
                "the node at that address does not use automatic cluster assembly",
            ));
        };
        // The caller may not have heard of the veto yet.
        if let Some(detail) = veto::own(&self.engine).await {
            return Ok(proto::PromiseReply { promised: false, detail });
        }
        let listed = request.members.iter().find(|member| member.node_id == admitted.id).cloned();
        let promise = match applicant(listed, &admitted) {
            Ok(from) => {
                let formation_state = assembly.formation_state.clone();
                // A promise must be durable before it is given.
                let given = spawn_blocking(move || formation_state.promise(&from, request)).await;
                given.unwrap_or_else(|error| Err(error.to_string()))
            }
            Err(why) => Err(why.to_string()),
        };
        Ok(match promise {
            Ok((formation, new)) => {
                if new {
                    assembly.controller.events.emit(promised(&formation));
                }
                proto::PromiseReply { promised: true, detail: String::new() }
            }
            Err(detail) => proto::PromiseReply { promised: false, detail },
        })
    }

    /// Adds a node to the cluster, or returns the leader or the reason for a refusal. The node may
    /// already belong to this cluster, if a leader has added it in an entry that was never
    /// committed.
    pub(crate) async fn add_node(
        &self,
        admitted: AdmittedCaller,
        said: Option<proto::Member>,
    ) -> Result<proto::JoinReply, Status> {
        let registry = &self.members.registry;
        let Some(FormationService { controller, .. }) = &self.assembly else {
            if registry.listed(registry.identity().node_id).is_none() {
                // The cluster is being formed and another member knows of it first: this is no
                // refusal.
                return Err(Status::unavailable("this node belongs to no cluster yet"));
            }
            return Err(Status::failed_precondition(
                "automatic joining is disabled: an operator must add members to this cluster",
            ));
        };
        let invalid = |why: InvalidPeer| Status::invalid_argument(why.to_string());
        let level = Level(said.as_ref().map_or(0, |said| said.level));
        let peer = applicant(said, &admitted).map_err(invalid)?;
        if !registry.belongs() {
            return Err(Status::failed_precondition("this node belongs to no cluster yet"));
        }

        let needed = self.engine.level_in_use();
        if level < needed {
            let detail = format!(
                "upgrade raft-core on the joining node: the log has entries of level {needed}, and \
                 that node applies those up to level {level}"
            );
            let reason = Reason::Version.into();
            let refused = proto::JoinRefused { reason, detail, is_replaced: false };
            return Ok(proto::JoinReply { result: Some(Reply::Refused(refused)) });
        }

        let cluster_id = registry.identity().cluster_id;
        Ok(controller.answer(&peer, cluster_id, || self.leader_hint()).await)
    }
}

/// Reads the caller's description of itself. Its id and incarnation must match those of its
/// `Caller`.
fn applicant(said: Option<proto::Member>, admitted: &AdmittedCaller) -> Result<Peer, InvalidPeer> {
    let peer = Peer::read(said.unwrap_or_default())?;
    match peer.member.id == admitted.id && peer.incarnation == admitted.incarnation {
        true => Ok(peer),
        false => Err(InvalidPeer("a join request must name the node that sends it")),
    }
}
