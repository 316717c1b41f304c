//! The comparisons of all rows (`comparisons.rs`) for which somebody waits.

use std::time::Duration;

use raft_core_wire::position::Position;
use tokio::time::{sleep, timeout};

use crate::consensus::divergence::rows::Round;
use crate::identity::fence;
use crate::node::NodeInternals;
use crate::node::comparisons::{Comparisons, Findings, describe};
use crate::node::running::Running;
use crate::types::level::Level;

/// Longest wait until a fence has been saved.
const SAVE_WAIT: Duration = Duration::from_secs(10);

/// Time between two looks whether it has.
const SAVE_PAUSE: Duration = Duration::from_millis(10);

impl NodeInternals<'_> {
    /// Compares all rows with those of every other member, and returns the position.
    ///
    /// # Errors
    /// If any differ, or if a member has not taken part within `limit`. The text says which.
    pub async fn compare_rows(self, limit: Duration) -> Result<Position, String> {
        if self.running.observer.store.get().is_none() {
            return Err("this service has no SQLite database, and compares its state anyway".into());
        }
        let comparisons = Comparisons::of(&self.running);
        let comparing = async {
            let level = self.begin_level(Level::PRESENT, limit).await;
            level.map_err(|error| format!("the comparison has not begun: {error}"))?;
            comparisons.run_round(|round| comparisons.absent(round).is_empty()).await
        };
        let round = tokio::select! {
            round = timeout(limit, comparing) => {
                round.map_err(|_| format!("the comparison has not ended within {limit:?}"))??
            }
            reason = self.stopped() => return Err(reason.to_string()),
        };

        let mut findings = Findings::new();
        comparisons.update(&mut findings, &round);
        let mut problems = Vec::from_iter((!findings.is_empty()).then(|| describe(&findings)));
        problems.extend(comparisons.absent(&round).into_iter().map(|id| {
            format!("{} has not taken part; it may be down or fenced", comparisons.name(id))
        }));
        if problems.is_empty() { Ok(round.at) } else { Err(problems.join(". ")) }
    }

    /// Compares all rows until another member confirms them. If a majority outvotes this node
    /// instead, its fence is on its disk when this returns, so that a backup tells of it.
    pub async fn compare_before_backup(self) {
        let Running { engine, files, .. } = &*self.running;
        let can_compare = engine.observer().store.get().is_some()
            && engine.level_in_use() > Level::FIRST
            && !engine.other_members().is_empty();
        if !can_compare || self.is_fenced() {
            return;
        }

        let comparisons = Comparisons::of(&self.running);
        let is_settled =
            |round: &Round| round.is_confirmed() || comparisons.absent(round).is_empty();
        tokio::select! {
            round = comparisons.run_round(is_settled) => {
                round.iter().for_each(|round| comparisons.fence_if_outvoted(round));
            }
            _ = self.stopped() => return,
        }

        let saving = async {
            while self.is_fenced() && !fence::is_saved(files) {
                sleep(SAVE_PAUSE).await;
            }
        };
        let _ = timeout(SAVE_WAIT, saving).await;
    }
}
