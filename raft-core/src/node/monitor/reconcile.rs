//! Membership reconciler of a leader. It completes interrupted membership changes, corrects
//! outdated member records, and promotes or replaces members if the cluster assembles itself.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use crate::consensus::Engine;
use crate::formation::membership_controller::MembershipController;
use crate::formation::next_change::awaits_learner;
use crate::membership::registry::MemberRegistry;
use crate::types::membership::MembershipChange;
use crate::types::status::Role;

/// Pause before a check, in which further announcements arrive, and interval between checks while
/// something is left to do. Short compared with the time it takes to notice that a node has moved.
const PAUSE: Duration = Duration::from_millis(200);

/// Interval between checks while there are standbys, which may get the vote of a silent voter.
const STANDBY_INTERVAL: Duration = Duration::from_secs(2);

/// Timeout for committing a correction. It ends only the wait: the change goes on, and is tried
/// again if it fails.
const CORRECTION_TIMEOUT: Duration = Duration::from_secs(5);

/// Reconciles the membership of one cluster.
#[derive(Debug)]
pub(crate) struct MembershipReconciler {
    /// Consensus engine.
    pub(crate) engine: Engine,
    /// Registry of the members, with their announcements.
    pub(crate) registry: Arc<MemberRegistry>,
    /// Promotes and replaces members; `None` if only operators do.
    pub(crate) controller: Option<MembershipController>,
}

impl MembershipReconciler {
    /// Reconciles the membership whenever this node leads, until it stops.
    pub(crate) async fn run(self) {
        let (mut members, mut registry) = (self.engine.members_changed(), self.registry.changed());
        let (mut summary, mut term) = (self.engine.summary(), None);
        while summary.wait_for(|summary| summary.role == Role::Leader).await.is_ok() {
            sleep(PAUSE).await;
            members.mark_unchanged();
            registry.mark_unchanged();
            if self.engine.finish_change().await {
                tracing::info!("completed a membership change that was left half done");
            }
            self.correct().await;
            if let Some(controller) = &self.controller {
                term = controller.reconcile(term).await;
            }
            if self.is_settled() {
                let has_standby =
                    self.controller.is_some() && !self.engine.members().learners.is_empty();
                tokio::select! {
                    () = sleep(STANDBY_INTERVAL), if has_standby => {}
                    _ = members.changed() => {}
                    _ = registry.changed() => {}
                    _ = summary.wait_for(|summary| summary.role != Role::Leader) => {}
                }
            }
        }
    }

    /// Corrects all outdated member records in one change.
    async fn correct(&self) {
        let corrections = self.registry.corrections();
        if corrections.is_empty() || self.engine.members().changing {
            return;
        }
        let ids: Vec<_> = corrections.iter().map(|record| record.member.id).collect();
        let deadline = Instant::now() + CORRECTION_TIMEOUT;
        match self.engine.change(MembershipChange::Update(corrections), deadline).await {
            Ok(position) => tracing::info!(?ids, %position, "updated member records"),
            Err(error) => tracing::debug!(
                ?ids,
                %error,
                "failed to update member records; will retry"
            ),
        }
    }

    /// Returns whether nothing is left to do until a member or the membership changes, or a voter
    /// is silent for long. A learner that is not a standby may have to be promoted at any time.
    fn is_settled(&self) -> bool {
        let members = self.engine.members();
        let awaits_learner =
            self.controller.as_ref().is_some_and(|it| awaits_learner(&members, it.aims.expect));
        !members.changing && !awaits_learner && self.registry.corrections().is_empty()
    }
}
