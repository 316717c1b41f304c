//! Task that brings a node into its cluster and keeps it reachable there.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use raft_core_net::discovery::Discovery;
use raft_core_wire::member::ClusterId;
use telegraph_proto::raft::join_reply;
use tokio::sync::watch;
use tokio::time::sleep;

use crate::consensus::Engine;
use crate::consensus::admission::refusal::FormError;
use crate::formation::cluster_plan::InitialMembers;
use crate::formation::decision::{
    Decision, HelloResult, LocalNode, PeerState, clusters_of, decide,
};
use crate::formation::hello::{HelloAnswer, HelloClient, peers_of};
use crate::formation::join::{JoinResult, join};
use crate::formation::peer::Peer;
use crate::formation::search::{await_names, candidates};
use crate::formation::state::FormationState;
use crate::formation::sweep_responder::SweepResponder;
use crate::formation::veto;
use crate::identity::adoption::adopt_cluster;
use crate::identity::hold;
use crate::identity::text_file::DataFiles;
use crate::membership::registry::MemberRegistry;
use crate::runtime::blocking::is_simulated;
use crate::runtime::tasks::{self, blocking};
use crate::telemetry::event::Event;
use crate::telemetry::events::Events;
use crate::types::membership::MemberRecord;
use crate::types::status::Status;
use crate::types::waiting::{BlockReason, WaitReason};

/// Number of rounds without an answer after which the address range is swept as well.
const LONELY_ROUNDS: u32 = 3;
/// Number of rounds between sweeps while new nodes answer: a cluster does not look for them.
const ROUNDS_PER_SWEEP: u32 = 10;

/// Maximum number of addresses per round that are known only from other nodes' answers.
const REPORTED_MAX: usize = 64;

/// State of the task.
#[derive(Debug)]
pub(crate) struct ClusterJoiner {
    /// Known nodes, and the promise of this node.
    pub(crate) formation_state: Arc<FormationState>,
    /// Registry of this node and the other members.
    pub(crate) registry: Arc<MemberRegistry>,
    /// Consensus engine of this node.
    pub(crate) engine: Engine,
    /// Client for calls to other nodes.
    pub(crate) hello_client: HelloClient,
    /// Receives the decisions as events.
    pub(crate) events: Events,
    /// Status of this node.
    pub(crate) status: watch::Sender<Status>,
    /// Files of the data directory, among them the node's identity.
    pub(crate) files: DataFiles,
}

impl ClusterJoiner {
    /// Brings the node into a cluster, if it has none, and keeps it reachable until the node stops.
    /// A failed write is reported and tried again.
    pub(crate) async fn run(mut self) {
        let discovery = self.discovery();
        let errors = &self.engine.observer().task_errors;
        let responder =
            SweepResponder::start(&self.formation_state, self.registry.identity(), errors).await;
        if !self.registry.belongs() {
            self.gather(&discovery).await;
            responder.renew(&self.formation_state, self.registry.identity());
        } else {
            self.form_again().await;
        }
        self.attend(&discovery).await;
        drop(responder);
    }

    fn discovery(&self) -> Discovery {
        let mut discovery = self.formation_state.settings.discovery.clone();
        // The cache is read on another thread.
        if !is_simulated() {
            discovery.cache_file.get_or_insert_with(|| self.files.directory().join("addresses"));
        }
        discovery
    }

    /// Repeats rounds until the node belongs to a cluster.
    async fn gather(&mut self, discovery: &Discovery) {
        let (mut lonely, mut round) = (0_u32, 0);
        let mut awaits_names = self.formation_state.settings.bootstrap_expect == 1;
        loop {
            round = (round + 1) % ROUNDS_PER_SWEEP;
            let answers = self.look(discovery, lonely >= LONELY_ROUNDS || round == 0).await;
            self.events.awaited.set_silent(self.hello_client.silent());
            // A node that can form a cluster alone must not take a slow lookup for solitude.
            if answers.is_empty()
                && std::mem::take(&mut awaits_names)
                && await_names(discovery).await
            {
                continue;
            }
            lonely = if answers.is_empty() { lonely.saturating_add(1) } else { 0 };
            let veto = answers.iter().find_map(HelloAnswer::veto);
            let heard: Vec<HelloResult> = answers.into_iter().map(|answer| answer.heard).collect();
            for fresh in heard.iter().filter(|h| matches!(h.state, PeerState::Fresh { .. })) {
                self.formation_state.record(fresh.peer.clone());
            }
            // The range has not been swept yet, so there may still be other nodes.
            if (1..=LONELY_ROUNDS).contains(&lonely) && discovery.sweep.is_some() {
                self.pause().await;
                continue;
            }
            if self.act(&heard, veto).await {
                return;
            }
            self.pause().await;
        }
    }

    /// Carries out the decision of a round. Returns `true` once the node belongs to a cluster.
    async fn act(&mut self, heard: &[HelloResult], veto: Option<String>) -> bool {
        if !self.see(heard).await {
            return false;
        }
        if self.engine.guards().never_votes && clusters_of(heard).is_empty() {
            let why = WaitReason::Admission(
                "this node cannot form a cluster because it never votes, and no cluster answers \
                 yet"
                .into(),
            );
            self.events.emit_lasting(Event::Waiting { why });
            return false;
        }
        // Once a cluster was seen, no other node can obtain a promise from this one.
        let own = LocalNode {
            peer: self.formation_state.own.clone(),
            expect: self.formation_state.settings.bootstrap_expect,
            promise: self.formation_state.promises.given(),
            seen: self.formation_state.promises.seen(),
        };
        let is_unbound = own.promise.is_none() && own.seen.is_empty();
        if is_unbound && let Some(why) = veto::in_force(&self.engine, veto).await {
            self.events.emit_lasting(Event::Blocked { why });
            return false;
        }
        match decide(&own, heard) {
            Decision::Wait(why) => self.events.emit_lasting(Event::Waiting { why }),
            Decision::Refuse(why) => self.events.emit_lasting(Event::Blocked { why }),
            Decision::Ask { formation, whom } => self.ask(formation, whom).await,
            Decision::Form(formation) => return self.form(&formation).await,
            Decision::Join { cluster, at } => return self.join(cluster, heard, &at).await,
        }
        false
    }

    /// Durably records the clusters that answer, before any decision. Returns `false` if that
    /// fails.
    async fn see(&self, heard: &[HelloResult]) -> bool {
        let (formation_state, clusters) = (Arc::clone(&self.formation_state), clusters_of(heard));
        if clusters.is_empty() {
            return true;
        }
        let kept = blocking(move || formation_state.promises.see(clusters)).await;
        self.is_kept(kept)
    }

    /// Durably promises a formation, and then asks the other members to promise it.
    async fn ask(&mut self, formation: InitialMembers, whom: Vec<(Peer, String)>) {
        let (formation_state, list) = (Arc::clone(&self.formation_state), formation.clone());
        match blocking(move || formation_state.give(list)).await {
            Ok((_, true)) => self.events.emit(promised(&formation)),
            Ok((_, false)) => {}
            Err(why) => {
                let why = BlockReason::Storage(why);
                return self.events.emit_lasting(Event::Blocked { why });
            }
        }
        let asked = whom.iter().map(|(peer, at)| {
            let asked = self.hello_client.ask_promise(&formation, peer, at);
            async move { (peer, asked.await) }
        });
        for (peer, answer) in futures_util::future::join_all(asked).await {
            if let Err(why) = answer {
                tracing::info!(
                    peer = peer.member.name,
                    why,
                    "a peer did not agree to form the cluster; will retry. If this repeats, check \
                     `why`, the network, and that the nodes have the same discovery settings"
                );
            }
        }
    }

    /// Forms the promised cluster. All members must have promised it.
    async fn form(&mut self, formation: &InitialMembers) -> bool {
        let cluster = formation.cluster_id();
        let (formation_state, list) = (Arc::clone(&self.formation_state), formation.clone());
        let files = self.files.clone();
        let adopted = blocking(move || {
            formation_state.promises.redeem(&list, || adopt_cluster(&files, cluster))
        });
        // `None` if the promise was released at the last moment.
        let Some(adopted) = adopted.await else { return false };
        if !self.is_kept(adopted) {
            return false;
        }
        self.belong(cluster);
        self.initialize(formation).await;
        self.events.emit(Event::Formed { cluster_id: cluster, members: formation.public() });
        true
    }

    /// Completes the formation if the node stopped between joining the cluster and writing its
    /// first entry. All members had promised by then.
    async fn form_again(&mut self) {
        let given = self.formation_state.promises.given();
        let ours = self.registry.identity().cluster_id;
        if let Some(formation) = given.filter(|given| given.cluster_id() == ours)
            && self.engine.is_fresh()
        {
            self.initialize(&formation).await;
        }
    }

    async fn initialize(&self, formation: &InitialMembers) {
        let records: Vec<MemberRecord> = formation.members().iter().map(Peer::record).collect();
        self.registry.follow(records.clone(), &BTreeSet::new());
        match self.engine.initialize(records).await {
            // `Exists`: another member's first entry arrived earlier. It is identical.
            Ok(()) | Err(FormError::Exists | FormError::Stopped) => {}
        }
    }

    /// Asks the cluster to admit this node.
    async fn join(&mut self, cluster: ClusterId, heard: &[HelloResult], at: &[String]) -> bool {
        let members = heard.iter().filter(|h| at.contains(&h.at)).map(|h| (h.peer.clone(), &h.at));
        let members: Vec<(Peer, String)> = members.map(|(peer, at)| (peer, at.clone())).collect();
        if let Some((_, by)) = members.first() {
            self.events.emit_lasting(Event::Joining { cluster_id: cluster, by: by.clone() });
        }
        let (listed, removed, is_held) = match join(&self.hello_client, cluster, members).await {
            JoinResult::Yes { listed, removed, is_held } => (listed, removed, is_held),
            JoinResult::Refused(reason, detail) => {
                let why = BlockReason::Refused { reason, detail };
                self.events.emit_lasting(Event::Blocked { why });
                return false;
            }
            JoinResult::NotNow(why) => {
                let why = WaitReason::Admission(why);
                self.events.emit_lasting(Event::Waiting { why });
                return false;
            }
        };
        // The hold comes first, so that no crash leaves a member of a held cluster without it.
        let files = self.files.clone();
        let adopted = blocking(move || {
            hold::set(&files, is_held).map_err(|error| error.to_string())?;
            adopt_cluster(&files, cluster).map_err(|error| error.to_string())
        });
        if !self.is_kept(adopted.await) {
            return false;
        }
        self.engine.guards().is_held.store(is_held, Ordering::Relaxed);
        self.registry.follow(listed, &removed);
        self.belong(cluster);
        self.events.emit(Event::Joined { cluster_id: cluster });
        true
    }

    /// Returns whether the cluster id was stored, and reports a failure. The next round tries
    /// again.
    fn is_kept<E: fmt::Display>(&self, outcome: Result<(), E>) -> bool {
        if let Err(error) = &outcome {
            let why = format!("failed to persist the cluster id: {error}");
            self.events.emit_lasting(Event::Blocked { why: BlockReason::Storage(why) });
        }
        outcome.is_ok()
    }

    fn belong(&self, cluster: ClusterId) {
        self.registry.adopt(cluster);
        tasks::mark_cluster(cluster);
        self.status.send_modify(|status| status.cluster_id = cluster);
    }

    /// Runs while the node belongs to a cluster: stores the addresses of the other members for the
    /// next start, and looks for the members while there is no leader.
    async fn attend(&mut self, discovery: &Discovery) {
        let (mut kept, mut lonely) = (Vec::new(), 0_u32);
        let (mut summary, mut registry) = (self.engine.summary(), self.registry.changed());
        loop {
            self.pause().await;
            registry.mark_unchanged();
            if self.engine.leader().is_some() {
                lonely = 0;
                if self.remember(discovery, &mut kept).await {
                    tokio::select! {
                        _ = registry.changed() => {}
                        _ = summary.wait_for(|summary| summary.leader.is_none()) => {}
                    }
                }
                continue;
            }
            let answers = self.look(discovery, lonely >= LONELY_ROUNDS).await;
            lonely = lonely.saturating_add(1);
            let ours = self.registry.identity().cluster_id;
            for answer in answers {
                let is_ours = matches!(
                    answer.heard.state, PeerState::Member { cluster, .. } if cluster == ours
                );
                if is_ours {
                    self.found(answer).await;
                }
            }
        }
    }

    /// Records the address of a member that has answered, unless the member is a copy. A node whose
    /// log is still empty does not call the leader by itself, so it reports its own address here.
    /// One that knows none of the present members learns here that it was removed.
    async fn found(&self, answer: HelloAnswer) {
        let peer = &answer.heard.peer;
        if (self.engine.is_fresh() || self.registry.listed(peer.member.id).is_none())
            && let Ok(reply) = self.hello_client.ask_join(peer.member.id, &answer.heard.at).await
            && let Some(join_reply::Result::Refused(refused)) = reply.result
        {
            self.registry.hear_of_removal(&refused);
        }
        let listed = self.registry.listed(peer.member.id).and_then(|listed| listed.incarnation);
        if listed.is_none_or(|listed| listed == peer.incarnation)
            && let (Some(caller), Some(said)) = (answer.reply.caller, answer.reply.member)
        {
            self.registry.record(&caller, MemberRecord::from(said));
        }
    }

    /// Stores the addresses of the other members for the next start. Returns `false` if that fails.
    async fn remember(&self, discovery: &Discovery, kept: &mut Vec<String>) -> bool {
        let us = self.registry.identity().node_id;
        let others = self.registry.members().into_keys().filter(|id| *id != us);
        let found = others.filter_map(|id| self.registry.addresses(id).into_iter().next());
        let found: Vec<String> = found.collect();
        if found == *kept {
            self.engine.observer().task_errors.clear("address-cache");
            return true;
        }
        // The file may be in the data directory, which must not change once the node has stopped.
        let discovery = discovery.clone();
        let (stored, found) = blocking(move || (discovery.remember_blocking(&found), found)).await;
        let errors = &self.engine.observer().task_errors;
        if let Some(error) = errors.record("address-cache", "save the members' addresses", &stored)
        {
            tracing::warn!(
                %error,
                "failed to save the members' addresses; the next start may use outdated ones, \
                 check the disk"
            );
        }
        if stored.is_ok() {
            *kept = found;
        }
        stored.is_ok()
    }

    /// Sends a hello to all known and discovered addresses, and to the nodes that those have met.
    async fn look(&self, discovery: &Discovery, sweep: bool) -> Vec<HelloAnswer> {
        let mut addresses = candidates(discovery, sweep).await;
        addresses.extend(
            self.formation_state.recent_peers().into_iter().map(|peer| peer.member.address),
        );
        if let Some(promise) = self.formation_state.promises.given() {
            addresses.extend(promise.members().iter().map(|peer| peer.member.address.clone()));
        }
        let us = self.registry.identity().node_id;
        let others = self.registry.members().into_keys().filter(|id| *id != us);
        addresses.extend(others.flat_map(|id| self.registry.addresses(id)));
        let own = &self.formation_state.own.member.address;
        let addresses: BTreeSet<String> = addresses.into_iter().filter(|a| a != own).collect();
        let mut answers = self.hello_client.send_hellos(addresses.iter().cloned().collect()).await;
        let reported: BTreeSet<String> = answers.iter().flat_map(peers_of).collect();
        let reported =
            reported.difference(&addresses).filter(|address| *address != own).take(REPORTED_MAX);
        answers.extend(self.hello_client.send_hellos_to(reported.cloned().collect()).await);
        answers
    }

    async fn pause(&self) {
        // Between half and one and a half times the configured pause, so that nodes started
        // together do not stay in step. Without randomness they do, which is harmless.
        let (time, mut byte) = (self.formation_state.settings.round_pause, [0_u8]);
        let _ = self.formation_state.random.fill(&mut byte);
        sleep(time / 2 + time * u32::from(byte[0]) / 255).await;
    }
}

/// Returns the event that reports a promise.
pub(crate) fn promised(formation: &InitialMembers) -> Event {
    Event::Promised { cluster_id: formation.cluster_id(), members: formation.public() }
}
