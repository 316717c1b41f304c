//! The rehearsal of pending migrations at a start.
//!
//! It follows the replay and precedes consensus. So a build that is refused has not told any member
//! of its version, and its rollout stops at the first node.

use crate::consensus::machine::worker::Machine;
use crate::consensus::start::recovery::stopped;
use crate::error::StartError;
use crate::types::level::Level;
use crate::types::obstacle::Obstacle;

/// What a start does about pending migrations.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Rehearsal {
    /// The node proposes no migration.
    Skipped,
    /// The store reports a failure, and the node starts.
    Reported,
    /// This build is new here, and the previous one can still open the data. A migration that only
    /// this build has must pass.
    Required {
        /// Highest command version of the previous build.
        previous_version: u32,
    },
}

impl Rehearsal {
    pub(crate) async fn run(self, machine: &Machine) -> Result<(), StartError> {
        let previous_version = match self {
            Rehearsal::Skipped => return Ok(()),
            Rehearsal::Reported => u32::MAX,
            Rehearsal::Required { previous_version } => previous_version,
        };

        // The migrations may need tables that an empty member has yet to receive.
        let rehearsed = machine.run(|it| {
            it.holds_data().unwrap_or(false).then(|| it.internal().rehearse(Level::PRESENT))
        });
        match rehearsed.await.map_err(stopped)?.flatten() {
            Some(Obstacle::Differs(why)) => Err(StartError::Migration(why)),
            Some(Obstacle::Fails { version, why }) if version > previous_version => {
                Err(StartError::Migration(format!(
                    "{why}. That was a rehearsal, which has changed nothing. Start the previous \
                     build, and correct the data or the migration. If the other members have had \
                     the migration already, replace this node with an empty one"
                )))
            }
            _ => Ok(()),
        }
    }
}
