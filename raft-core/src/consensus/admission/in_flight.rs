//! Limits the commands that this node has accepted as leader and that consensus is not done with.
//!
//! There are two limits. The configured one bounds memory, and refuses at once. The other bounds
//! time: a command enters the log only if those before it will be done well within its deadline.
//! Until then it waits outside (`proposals/line.rs`), where it can still be refused for certain.
//! An estimate that is too cautious, as after a pause, thus only delays a command by a few rounds.
//!
//! Reads and later commands wait for all that is in the log. So no deadline, however late, lets the
//! log take more work than it needs to keep the cluster busy.
//!
//! A member may also take a *turn*. It waits in the same line until the log is empty, and all other
//! commands then wait for its end. Nothing but progress depends on a turn: a command names the
//! position at which it was tried, and its store refuses it anywhere else.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::Instant;

use crate::consensus::admission::pace::{Load, Pace};

/// Time of the work that the log may hold, unless the cluster needs longer for a single command.
const BACKLOG_TIME: Duration = Duration::from_secs(2);

/// Time for which a turn outlasts the last word of its holder, beyond what distance explains.
const LEASE: Duration = Duration::from_secs(1);

/// Commands in flight.
///
/// - A command of any size is admitted while the others are below both limits, so that small ones
///   cannot keep a large one out. The bytes therefore exceed their limit by less than one command.
/// - No command enters the log past one that waits.
#[derive(Debug)]
pub(crate) struct InFlight {
    state: Mutex<State>,
    pub(crate) limit: Load,
    /// Time of a command that distance alone explains.
    usual: Duration,
    /// Notified when a command leaves the log while others wait.
    pub(crate) room: Notify,
}

#[derive(Debug, Default)]
struct State {
    /// All commands that have a permit.
    admitted: Load,
    /// Those of them that have entered the log.
    entered: Load,
    /// Number of those that wait to enter it.
    waiting: usize,
    /// Number of entries before the entered ones that are not applied, as after an election.
    inherited: usize,
    /// What the last answered command had before it, and how long it took. This reveals a slow link
    /// or a slow disk of the log, of which the state machine's pace shows nothing.
    answered: Pace,
    /// Number of commands that `answered` does not hold back. It grows with each round that is no
    /// slower than usual, so that distance never throttles callers with short deadlines for long.
    granted: usize,
    /// Time of the quickest answer since the last command that found the log empty, including it.
    quickest: Duration,
    /// Time since which the cluster has worked on the entered commands without answering one.
    working_since: Option<Instant>,
    /// The id of the present turn, and the end of its lease.
    turn: Option<(u64, Instant)>,
}

/// What a command has to do with a turn, whose id it names.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Claim {
    #[default]
    None,
    Takes(u64),
    Uses(u64),
}

/// What the applier knows about its work.
pub(crate) trait Applying {
    /// Returns the recent pace of the state machine.
    fn pace(&self) -> Pace;

    /// Returns the number of entries in the log that are not applied.
    fn unapplied(&self) -> usize;

    /// Returns the number of commands for which the stores have room at a time.
    fn room(&self) -> usize;
}

/// Counts one command as in flight until it is dropped.
#[derive(Debug)]
pub(crate) struct Permit {
    of: Arc<InFlight>,
    bytes: usize,
    stage: Stage,
    pub(crate) claim: Claim,
}

#[derive(Clone, Copy, Debug)]
enum Stage {
    /// The command has not asked to enter the log. Those of the engine ask only in a turn.
    Admitted,
    Waiting,
    /// It has entered the log, which then had this load.
    Entered(Instant, Load),
    Answered(Instant, Load),
}

impl InFlight {
    pub(crate) fn new(limit: Load, usual: Duration) -> Arc<InFlight> {
        Arc::new(InFlight { state: Mutex::default(), limit, usual, room: Notify::new() })
    }

    /// Admits a command of that size. Returns `None` if a limit is reached.
    pub(crate) fn admit(self: &Arc<Self>, bytes: usize) -> Option<Permit> {
        let mut state = self.lock();
        let admitted = &mut state.admitted;
        if admitted.commands >= self.limit.commands || admitted.bytes >= self.limit.bytes {
            return None;
        }
        admitted.commands += 1;
        admitted.bytes += bytes;
        Some(Permit { of: Arc::clone(self), bytes, stage: Stage::Admitted, claim: Claim::None })
    }

    /// Returns whether more than three quarters of a limit are taken.
    pub(crate) fn is_crowded(&self) -> bool {
        let Load { commands, bytes } = self.load();
        let limit = self.limit;
        commands > limit.commands - limit.commands / 4 || bytes > limit.bytes - limit.bytes / 4
    }

    /// Renews the lease of a turn, unless another one has begun.
    pub(crate) fn keep_turn(&self, id: u64) {
        if let Some((_, until)) = self.lock().turn.as_mut().filter(|(held, _)| *held == id) {
            *until = self.end_of_lease();
        }
    }

    pub(crate) fn has_turn(&self) -> bool {
        self.lock().turn.is_some_and(|(_, until)| Instant::now() < until)
    }

    pub(crate) fn end_turn(&self, id: u64) {
        self.lock().turn.take_if(|(held, _)| *held == id);
        self.room.notify_one();
    }

    fn end_of_lease(&self) -> Instant {
        Instant::now() + LEASE + self.usual
    }

    pub(crate) fn load(&self) -> Load {
        self.lock().admitted
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn backlog(&self) -> Load {
        Load { commands: self.entered.commands + self.inherited, bytes: self.entered.bytes }
    }

    /// Returns the longest time for which the log may hold work. A backlog that is shorter than the
    /// way of a command would shrink with each round.
    fn backlog_time(&self, usual: Duration) -> Duration {
        BACKLOG_TIME.max(usual.max(self.quickest) * 2)
    }

    fn note_answer(&mut self, entered_at: Instant, load: Load, usual: Duration) {
        let now = Instant::now();
        let time = now - entered_at;
        self.working_since = Some(now);
        // Entries are applied in order, so all earlier ones are done.
        self.inherited = 0;
        self.quickest = if load.commands == 1 { time } else { self.quickest.min(time) };

        // A usual time sets no limit, unless a line would then pour into the log all at once.
        let is_usual = time <= usual;
        let sets_limit = !is_usual || self.waiting > 0;
        self.answered = if sets_limit { Pace::of(load, time) } else { Pace::default() };
        self.granted = if is_usual { load.commands + load.commands / 4 } else { 0 };
    }
}

impl Permit {
    /// Returns a permit for an entry of the engine itself, to which no limit applies.
    pub(crate) fn unlimited() -> Permit {
        let of = InFlight::new(Load::default(), Duration::ZERO);
        of.lock().admitted.commands = 1;
        Permit { of, bytes: 0, stage: Stage::Admitted, claim: Claim::None }
    }

    /// Lets the command enter the log, if that is empty or will be done in half of the time until
    /// `deadline`, and within the time of a backlog. The other half is for the command itself, and
    /// for errors of the estimate.
    ///
    /// Otherwise the command counts as waiting. Of those, only the next in the line may ask again.
    pub(crate) fn enter(&mut self, deadline: Instant, applying: &impl Applying) -> bool {
        if matches!(self.stage, Stage::Entered(..)) {
            return true;
        }
        let now = Instant::now();
        let half = deadline.saturating_duration_since(now) / 2;
        let pace = applying.pace();
        let room = applying.room();
        let was_waiting = matches!(self.stage, Stage::Waiting);

        let mut state = self.of.lock();
        let allowed = half.min(state.backlog_time(self.of.usual));
        // A part of the running batch is done already. Counting it lets the next one be replicated
        // meanwhile, so the state machine never idles. The bound is for a long pause.
        let done = state.working_since.map_or(Duration::ZERO, |since| now - since);
        let time = allowed + done.min(allowed / 2);
        let is_next = was_waiting || state.waiting == 0;
        let is_empty = state.entered.commands == 0;
        let backlog = state.backlog();
        let is_replicated =
            backlog.commands <= state.granted || state.answered.manages(backlog, time);
        let is_in_time = is_replicated && pace.manages(backlog, time);
        let fits = is_in_time && state.entered.commands < room;

        state.turn.take_if(|(_, until)| *until <= now);
        let may_enter = match (state.turn, self.claim) {
            (Some((held, _)), Claim::Takes(id) | Claim::Uses(id)) => held == id,
            (Some(_), Claim::None) => false,
            (None, Claim::Takes(_)) => is_next && is_empty,
            (None, _) => is_next && (is_empty || fits),
        };
        if !may_enter {
            state.waiting += usize::from(!was_waiting);
            self.stage = Stage::Waiting;
            return false;
        }

        if let Claim::Takes(id) = self.claim {
            state.turn = Some((id, self.of.end_of_lease()));
        }
        if is_empty {
            state.inherited = applying.unapplied();
            state.working_since = Some(now);
        }
        state.waiting -= usize::from(was_waiting);
        state.entered.commands += 1;
        state.entered.bytes += self.bytes;
        self.stage = Stage::Entered(now, state.backlog());
        true
    }

    /// Ends the flight of a command that consensus has answered.
    pub(crate) fn answered(mut self) {
        if let Stage::Entered(since, load) = self.stage {
            self.stage = Stage::Answered(since, load);
        }
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        let mut state = self.of.lock();
        state.admitted.commands -= 1;
        state.admitted.bytes -= self.bytes;
        match self.stage {
            Stage::Admitted => return,
            Stage::Waiting => return state.waiting -= 1,
            Stage::Entered(..) => {}
            Stage::Answered(since, load) => state.note_answer(since, load, self.of.usual),
        }
        state.entered.commands -= 1;
        state.entered.bytes -= self.bytes;
        let is_awaited = state.waiting > 0;
        drop(state);

        if is_awaited {
            self.of.room.notify_one();
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    /// A state machine that applies ten commands a second.
    struct Slow {
        unapplied: usize,
    }

    impl Applying for Slow {
        fn pace(&self) -> Pace {
            Pace::of(Load { commands: 10, bytes: 0 }, SECOND)
        }

        fn unapplied(&self) -> usize {
            self.unapplied
        }

        fn room(&self) -> usize {
            usize::MAX
        }
    }

    fn roomy() -> Arc<InFlight> {
        InFlight::new(Load { commands: 1000, bytes: 1000 }, SECOND)
    }

    /// Lets commands with this timeout enter until one has to wait, which is dropped.
    fn fill(in_flight: &Arc<InFlight>, timeout: Duration, unapplied: usize) -> Vec<Permit> {
        let enter = || {
            let mut permit = in_flight.admit(0).unwrap();
            permit.enter(Instant::now() + timeout, &Slow { unapplied }).then_some(permit)
        };
        std::iter::from_fn(enter).collect()
    }

    #[test]
    fn either_limit_refuses_and_the_last_command_may_have_any_size() {
        let in_flight = InFlight::new(Load { commands: 3, bytes: 100 }, SECOND);
        let (small, large) = (in_flight.admit(99).unwrap(), in_flight.admit(1000).unwrap());
        assert_eq!(in_flight.load(), Load { commands: 2, bytes: 1099 });
        assert!(in_flight.admit(0).is_none());
        drop(large);
        let last_byte = in_flight.admit(1).unwrap();
        assert!(in_flight.admit(0).is_none());
        drop((small, last_byte));
        let empty = [0; 3].map(|bytes| in_flight.admit(bytes).unwrap());
        assert!(in_flight.admit(0).is_none());
        drop(empty);
        assert_eq!(in_flight.load(), Load::default());
    }

    #[tokio::test(start_paused = true)]
    async fn the_log_takes_work_for_half_of_a_deadline_and_one_command_in_any_case() {
        assert_eq!(fill(&roomy(), 4 * SECOND, 0).len(), 21);
        assert_eq!(fill(&roomy(), 2 * SECOND, 0).len(), 11);
        assert_eq!(fill(&roomy(), Duration::ZERO, 0).len(), 1);
    }

    #[tokio::test(start_paused = true)]
    async fn a_late_deadline_lengthens_the_log_only_as_far_as_distance_requires() {
        for (usual, expected) in [(SECOND / 10, 21), (4 * SECOND, 81)] {
            let in_flight = InFlight::new(Load { commands: 1000, bytes: 1000 }, usual);
            assert_eq!(fill(&in_flight, 60 * SECOND, 0).len(), expected);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn patient_commands_share_rounds_even_if_each_round_takes_seconds() {
        let in_flight = roomy();
        let mut sizes = Vec::new();
        for _ in 0..4 {
            let round = fill(&in_flight, 600 * SECOND, 0);
            sizes.push(round.len());
            advance(5 * SECOND).await;
            round.into_iter().for_each(Permit::answered);
        }
        assert_eq!(sizes, [21, 43, 87, 101]);
    }

    #[tokio::test(start_paused = true)]
    async fn the_entries_of_the_last_leader_count_until_a_later_command_is_answered() {
        let in_flight = roomy();
        let mut entered = fill(&in_flight, 4 * SECOND, 15);
        assert_eq!(entered.len(), 6);
        entered.remove(0).answered();
        assert_eq!(fill(&in_flight, 4 * SECOND, 0).len(), 16);
        assert_eq!(fill(&roomy(), 4 * SECOND, 1000).len(), 1);
    }

    #[tokio::test(start_paused = true)]
    async fn late_answers_shorten_the_log_unless_distance_explains_them() {
        for (took, expected) in [(SECOND, 21), (2 * SECOND, 2)] {
            let in_flight = roomy();
            let lone = fill(&in_flight, Duration::ZERO, 0).remove(0);
            advance(took).await;
            lone.answered();
            assert_eq!(fill(&in_flight, 4 * SECOND, 0).len(), expected);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn further_commands_enter_while_a_batch_runs_but_not_without_end() {
        let in_flight = roomy();
        let mut entered = fill(&in_flight, 4 * SECOND, 0);
        for (time, further) in [(SECOND / 2, 5), (60 * SECOND, 5), (60 * SECOND, 0)] {
            advance(time).await;
            let next = fill(&in_flight, 4 * SECOND, 0);
            assert_eq!(next.len(), further);
            entered.extend(next);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_line_enters_in_growing_rounds_even_if_one_takes_half_of_its_deadline() {
        let in_flight = roomy();
        let mut state = in_flight.lock();
        state.waiting = 1;
        state.note_answer(Instant::now() - SECOND, Load { commands: 4, bytes: 0 }, SECOND);
        state.waiting = 0;
        drop(state);
        assert_eq!(fill(&in_flight, 2 * SECOND, 0).len(), 6);
    }

    #[tokio::test(start_paused = true)]
    async fn a_turn_waits_for_an_empty_log_and_holds_others_back_while_its_holder_lives() {
        let (in_flight, slow) = (roomy(), Slow { unapplied: 0 });
        let claiming = |claim| {
            let mut permit = in_flight.admit(0).unwrap();
            permit.claim = claim;
            permit
        };
        let enters = |permit: &mut Permit| permit.enter(Instant::now() + 60 * SECOND, &slow);

        let earlier = fill(&in_flight, Duration::ZERO, 0);
        let mut taking = claiming(Claim::Takes(7));
        assert!(!enters(&mut taking));
        drop(earlier);
        assert!(enters(&mut taking));
        drop(taking);

        let mut other = claiming(Claim::None);
        for _ in 0..3 {
            assert!(!enters(&mut other) && !enters(&mut claiming(Claim::Uses(8))));
            assert!(enters(&mut claiming(Claim::Uses(7))));
            advance(LEASE).await;
            in_flight.keep_turn(7);
        }
        advance(LEASE + SECOND).await;
        assert!(enters(&mut other));
    }

    #[tokio::test(start_paused = true)]
    async fn no_command_passes_one_that_waits() {
        let (in_flight, slow) = (roomy(), Slow { unapplied: 0 });
        let deadline = Instant::now() + 4 * SECOND;
        let entered = fill(&in_flight, 4 * SECOND, 0);
        let mut waiting = in_flight.admit(0).unwrap();
        assert!(!waiting.enter(deadline, &slow));

        drop(entered);
        assert_eq!(fill(&in_flight, 60 * SECOND, 0).len(), 0);
        assert!(waiting.enter(deadline, &slow));
        assert_eq!(fill(&in_flight, 4 * SECOND, 0).len(), 20);
    }
}
