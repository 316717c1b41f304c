//! Keeps a migration out of the log until it can succeed. Once it is there, the previous build no
//! longer starts, whether the migration has succeeded or not.

use std::time::Duration;

use raft_core_wire::error::ProposeError;
use raft_core_wire::member::NodeId;
use raft_core_wire::rpc::propose::{RETRY_PAUSE, deadline};
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

use crate::consensus::Engine;
use crate::consensus::machine::worker::Machine;
use crate::membership::client::MemberClient;
use crate::node::leading::lead::Lead;
use crate::node::leading::task::{Leading, PATIENCE};
use crate::types::level::Level;
use crate::types::obstacle::MIGRATION_TASK;
use crate::types::read_level::ReadLevel;
use crate::types::timers::WakeUp;

/// Time for which a migration is pending before a member looks for the cause by itself.
const PAUSE: Duration = Duration::from_secs(2);

/// Time for which a migration waits until the levels that members have reported are in the log.
const RECORDING_WAIT: Duration = Duration::from_secs(10);

/// Commands wait during a rehearsal, so one that is in vain is followed by a pause of this many
/// times its duration.
const PAUSE_FACTOR: u32 = 10;

/// Why the leader has not proposed a wake-up, or not with success.
pub(super) struct Hindrance {
    pub(super) why: String,
    /// The members that cannot read the command, if that is the reason.
    pub(super) outdated: Vec<NodeId>,
    /// Shortest time until the next attempt.
    pub(super) pause: Duration,
}

impl Hindrance {
    pub(super) fn new(why: impl ToString) -> Hindrance {
        Hindrance { why: why.to_string(), outdated: Vec::new(), pause: Duration::ZERO }
    }
}

impl From<ProposeError> for Hindrance {
    fn from(error: ProposeError) -> Hindrance {
        let hindrance = Hindrance::new(&error);
        match error {
            ProposeError::VersionNotReadable { by, .. } => Hindrance { outdated: by, ..hindrance },
            _ => hindrance,
        }
    }
}

#[derive(Clone)]
pub(crate) struct Migrations {
    machine: Machine,
    members: MemberClient,
}

impl Migrations {
    pub(crate) fn of(machine: &Machine, members: &MemberClient) -> Migrations {
        Migrations { machine: machine.clone(), members: members.clone() }
    }

    /// Fails unless the leader may propose the migration of this version now. Returns the pause
    /// that must follow if that proposal is refused.
    pub(super) async fn admit(&self, lead: &Lead, version: u32) -> Result<Duration, Hindrance> {
        self.check_voters(lead, version)?;

        // This comes last, so that few commands can change the data before the proposal.
        let level = self.coming_level(&lead.forward.engine).await;
        let pause = self.rehearse(level).await?;
        // A voter may have gone back to the previous build, to correct the data that has now
        // passed.
        self.check_voters(lead, version).map(|()| pause)
    }

    /// Returns the level at which a migration would run. It first waits a moment for members that
    /// may just not be recorded yet, as in a new cluster.
    async fn coming_level(&self, engine: &Engine) -> Level {
        let began = Instant::now();
        loop {
            let unable = engine.unable_to_apply(Level::PRESENT);
            let reported = unable.iter().map(|id| self.members.registry.reported_level(*id));
            let patience = match reported.min() {
                None => return Level::PRESENT,
                Some(None) => PAUSE,
                Some(Some(level)) if level >= Level::PRESENT => RECORDING_WAIT,
                Some(Some(_)) => Duration::ZERO,
            };
            if began.elapsed() >= patience {
                return Level::FIRST;
            }
            sleep(RETRY_PAUSE).await;
        }
    }

    /// A voter's hello tells of a rollback before its record in the membership does.
    fn check_voters(&self, lead: &Lead, version: u32) -> Result<(), Hindrance> {
        let engine = &lead.forward.engine;
        let recorded = engine.not_reading(version);
        let has_gone_back = |id: &NodeId| {
            let reported = self.members.registry.reported_version(*id);
            engine.has_voter(*id) && reported.is_some_and(|it| it.max(1) < version)
        };

        let mut by = engine.other_members();
        by.retain(|id| has_gone_back(id) && !recorded.contains(id));
        by.extend(recorded);
        if by.is_empty() {
            Ok(())
        } else {
            Err(ProposeError::VersionNotReadable { version, by }.into())
        }
    }

    /// Lets a member find out why a migration stays pending, and when its failure is mended. Its
    /// store reports that to the member's callers and operators. Runs until the node stops.
    pub(super) async fn follow(
        self,
        leading: Leading,
        mut wake_ups: watch::Receiver<Option<WakeUp>>,
    ) {
        let engine = &leading.forward.engine;
        let mut passed = None;
        while let Ok(Some(version)) = wake_ups
            .wait_for(|it| pending(it.as_ref()).is_some())
            .await
            .map(|it| pending(it.as_ref()))
        {
            sleep(PAUSE).await;
            let is_failing = engine.observer().task_errors.is_failing(MIGRATION_TASK);
            let is_overdue = passed != Some(version) && engine.not_reading(version).is_empty();
            if !is_failing && !is_overdue {
                continue;
            }

            // A member that is catching up may be about to receive the migration.
            let read = leading.reads.read(ReadLevel::Linearizable, deadline(PATIENCE)).await;
            if read.is_err() || pending(wake_ups.borrow().as_ref()) != Some(version) {
                continue;
            }
            match self.rehearse(self.coming_level(engine).await).await {
                Ok(_) => passed = Some(version),
                Err(hindrance) => sleep(hindrance.pause).await,
            }
        }
    }

    /// Returns the pause before another rehearsal.
    async fn rehearse(&self, level: Level) -> Result<Duration, Hindrance> {
        let began = Instant::now();
        let rehearsed = self.machine.run(move |machine| machine.internal().rehearse(level)).await;
        let pause = began.elapsed() * PAUSE_FACTOR;
        match rehearsed.map_err(Hindrance::new)? {
            Some(obstacle) => Err(Hindrance { pause, ..Hindrance::new(obstacle) }),
            None => Ok(pause),
        }
    }
}

/// Returns the version of the migration that a wake-up proposes.
fn pending(wake_up: Option<&WakeUp>) -> Option<u32> {
    wake_up.filter(|it| it.is_migration).map(|it| it.command.version)
}
