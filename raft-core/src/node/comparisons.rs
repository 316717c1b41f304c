//! Runs the comparisons of all rows (`consensus/divergence/rows.rs`), and keeps what they find.
//!
//! A round begins soon after a start, after a migration, after any other sign of a difference, on
//! demand, before a backup, and at least once a day.
//! Rounds need the present level, and never let it begin.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use raft_core_wire::member::NodeId;
use raft_core_wire::rpc::propose::{Patience, deadline};
use raft_core_wire::rpc::reply::Outcome;
use telegraph_proto::raft as proto;
use tokio::time::{Instant, sleep, timeout};

use crate::consensus::divergence::rows::Round;
use crate::identity::text_file::DataFiles;
use crate::membership::registry::MemberRegistry;
use crate::node::running::Running;
use crate::proposals::forward::Forward;
use crate::reads::Reads;
use crate::runtime::tasks::blocking;
use crate::types::entry_kind::{EngineEntry, with_row_sums};
use crate::types::level::Level;
use crate::types::store_link::StoreLink;

/// Name of the task in `status`, and of the file that keeps its findings.
const TASK: &str = "rows-differ";

/// Longest time between two rounds.
const INTERVAL: Duration = Duration::from_hours(24);

/// Time for which a leader waits before it begins a round. A follower waits three times as long, so
/// that one round usually serves all who want it.
const DELAY: Duration = Duration::from_millis(700);

/// Timeout of a proposal, and pause after one has failed.
const RETRY: Duration = Duration::from_secs(3);

/// Time for which a caller waits for its round to begin, which a turn may delay.
const BEGINNING_WAIT: Duration = Duration::from_secs(30);

/// Time for which a caller at least waits for the other members, once this one has its sums.
const OTHERS_WAIT: Duration = Duration::from_secs(5);

/// Number of the tables that a message names.
const TABLES_SHOWN: usize = 20;

/// What has differed from each member at the last round in which both took part.
pub(super) type Findings = BTreeMap<NodeId, String>;

#[derive(Clone)]
pub(super) struct Comparisons {
    forward: Arc<Forward>,
    registry: Arc<MemberRegistry>,
}

/// Starts the tasks, if the store sums its rows.
pub(super) fn start(running: &Running) {
    let Some(store) = running.observer.store.get() else { return };
    let comparisons = Comparisons::of(running);
    let _ = running.engine.row_comparison().registry.set(Arc::clone(&comparisons.registry));

    let tasks = &running.leading.tasks;
    tasks.spawn(comparisons.clone().begin_rounds(Arc::clone(store), running.reads.clone()));
    tasks.spawn(comparisons.clone().propose_sums());
    tasks.spawn(comparisons.judge(running.files.clone()));
}

impl Comparisons {
    pub(super) fn of(running: &Running) -> Comparisons {
        let registry = Arc::clone(&running.members.registry);
        Comparisons { forward: Arc::clone(&running.forward), registry }
    }

    async fn begin_rounds(self, store: Arc<StoreLink>, reads: Reads) {
        let engine = &self.forward.engine;
        let mut doubted = store.doubted.subscribe();
        let mut rounds = engine.row_comparison().round.subscribe();
        if engine.applied().wait_for(|_| engine.level_in_use() > Level::FIRST).await.is_err() {
            return;
        }
        // The other members no longer wait for this one in the rounds that it has missed.
        loop {
            match reads.linearizable(deadline(RETRY)).await {
                Ok(present) => break store.compare_rows_after(present.index),
                Err(_) => sleep(RETRY).await,
            }
        }

        loop {
            let last = rounds.borrow_and_update().at.index;
            let wanted = *doubted.borrow_and_update();
            if wanted < last {
                tokio::select! {
                    _ = doubted.changed() => {}
                    _ = rounds.changed() => {}
                    () = sleep(INTERVAL) => store.compare_rows_after(last),
                }
                continue;
            }

            let delay = if self.forward.proposer.leads() { DELAY } else { DELAY * 3 };
            if timeout(delay, rounds.wait_for(|round| round.at.index > wanted)).await.is_err() {
                let _ = self.begin_round(deadline(RETRY)).await;
                let _ = timeout(RETRY, rounds.wait_for(|round| round.at.index > wanted)).await;
            }
        }
    }

    async fn begin_round(&self, deadline: Instant) -> Outcome {
        let entry = EngineEntry::CompareRows(self.registry.identity().cluster_id);
        self.forward.propose(entry.command(), Patience::until(deadline)).await
    }

    async fn propose_sums(self) {
        let engine = &self.forward.engine;
        let rows = engine.row_comparison();
        let mut rounds = rows.round.subscribe();
        loop {
            let Some((at, coming)) = rows.take_coming() else {
                let _ = rounds.changed().await;
                continue;
            };
            // The store gives a sum up for a later one, or for lack of room.
            let Ok(tables) = coming.await else {
                rows.give_up(at);
                continue;
            };
            let sums = proto::RowSums {
                at: Some(proto::Position { term: at.term, index: at.index }),
                node_id: self.registry.identity().node_id,
                build: engine.build().unwrap_or_default().0,
                tables,
            };
            let command = with_row_sums(&sums);
            rows.finish(sums);

            while rounds.borrow().at == at {
                let patience = Patience::until(deadline(RETRY));
                if self.forward.propose(command.clone(), patience).await.is_ok() {
                    break;
                }
                let _ = timeout(RETRY, rounds.wait_for(|round| round.at != at)).await;
            }
        }
    }

    async fn judge(self, files: DataFiles) {
        let engine = &self.forward.engine;
        let mut rounds = engine.row_comparison().round.subscribe();
        let mut memberships = engine.members_changed();
        let file = files.file(TASK);
        let mut saved =
            blocking(move || read(file.read().ok().flatten().unwrap_or_default())).await;

        loop {
            let round = rounds.borrow_and_update().clone();
            self.fence_if_outvoted(&round);

            let mut findings = saved.clone();
            self.update(&mut findings, &round);
            findings.retain(|id, _| !engine.members().removed.contains(id));
            self.report(&findings);
            if findings != saved {
                let (files, kept) = (files.clone(), findings.clone());
                let written = blocking(move || save(&files, &kept)).await;
                engine.observer().task_errors.record("rows-file", "save what differs", &written);
                saved = findings;
            }

            tokio::select! {
                _ = rounds.changed() => {}
                _ = memberships.changed() => {}
            }
        }
    }

    pub(super) fn fence_if_outvoted(&self, round: &Round) {
        let engine = &self.forward.engine;
        let members = engine.members();
        let voters = Vec::from_iter(members.voters.iter().map(|it| it.member.id));
        if let Some(tables) = round.outvoted_in(&voters).filter(|_| !members.changing) {
            let reason = format!("its rows in {} differed from a majority's", list(&tables));
            engine.guards().fence.raise(format!("{reason} at {}", round.at));
        }
    }

    /// Begins a round. Returns it once it has this node's sums, and either `is_settled` or has
    /// waited long enough for the other members.
    pub(super) async fn run_round(
        &self,
        is_settled: impl Fn(&Round) -> bool,
    ) -> Result<Round, String> {
        let began = Instant::now();
        let begun = self.begin_round(deadline(BEGINNING_WAIT)).await;
        let first =
            begun.map_err(|error| format!("the comparison has not begun: {error}"))?.position;

        // Another member may begin a later round meanwhile, which then takes the place of this one.
        let mut rounds = self.forward.engine.row_comparison().round.subscribe();
        loop {
            let has_ended = |it: &Round| it.at >= first && (it.own.is_some() || it.is_given_up);
            if rounds.wait_for(has_ended).await.is_ok_and(|it| it.is_given_up) {
                return Err("this node has given up summing its rows; its log says why".into());
            }

            let _ =
                timeout(OTHERS_WAIT.max(began.elapsed() * 2), rounds.wait_for(&is_settled)).await;
            let round = rounds.borrow().clone();
            if round.own.is_some() {
                return Ok(round);
            }
        }
    }

    /// Returns the members whose sums a round lacks.
    pub(super) fn absent(&self, round: &Round) -> Vec<NodeId> {
        let others = self.forward.engine.other_members().into_iter();
        others.filter(|id| !round.others.contains_key(id)).collect()
    }

    pub(super) fn update(&self, findings: &mut Findings, round: &Round) {
        let at = round.at;
        for (id, tables) in round.differences() {
            let names = list(&tables);
            match id == self.registry.identity().node_id {
                _ if tables.is_empty() => findings.remove(&id),
                true => findings.insert(id, format!("this node's file is damaged in {names}")),
                false => {
                    let other = self.name(id);
                    findings.insert(id, format!("rows in {names} differ from {other} at {at}"))
                }
            };
        }
    }

    fn report(&self, findings: &Findings) {
        let errors = &self.forward.engine.observer().task_errors;
        if findings.is_empty() {
            errors.clear(TASK);
        } else if errors.fail(TASK, describe(findings)) {
            tracing::error!(
                found = describe(findings),
                "the members have different rows; make them equal as the runbook says"
            );
        }
    }

    pub(super) fn name(&self, id: NodeId) -> String {
        let member = self.registry.member(id).filter(|member| !member.name.is_empty());
        member.map_or_else(|| format!("node {id}"), |member| member.name)
    }
}

fn list(tables: &[String]) -> String {
    let shown = tables[..tables.len().min(TABLES_SHOWN)].join(", ").replace(['\n', '\r'], " ");
    if tables.len() > TABLES_SHOWN { shown + " and more" } else { shown }
}

pub(super) fn describe(findings: &Findings) -> String {
    let all = Vec::from_iter(findings.values().map(String::as_str)).join("; ");
    format!("{all}. See \"Members have different rows\" in the runbook")
}

fn read(lines: Vec<String>) -> Findings {
    let finding = |line: &String| {
        let (id, text) = line.split_once(' ')?;
        Some((id.parse().ok()?, text.to_owned()))
    };
    lines.iter().filter_map(finding).collect()
}

fn save(files: &DataFiles, findings: &Findings) -> std::io::Result<()> {
    let lines = Vec::from_iter(findings.iter().map(|(id, text)| format!("{id} {text}")));
    if lines.is_empty() { files.file(TASK).remove() } else { files.file(TASK).write(&lines) }
}
