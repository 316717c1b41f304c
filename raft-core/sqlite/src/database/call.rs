//! Takes one write of a caller to its end, through as many attempts as that needs.

use std::sync::Arc;
use std::time::Duration;

use raft_core::ReadLevel;
use raft_core::error::{CommandError, ProposeError};
use raft_core::internal::Marks;
use tokio::time::sleep;

use crate::database::command::{Command, Compiled, Effect, Steps, Verdict, Writes};
use crate::database::compiler::{Form, Writing};
use crate::database::job::{Attempted, Closure, Order, Seen, Work};
use crate::database::member::{Answered, Key, Patience};
use crate::database::plan::Cause;
use crate::database::runner::Runner;
use crate::database::trial::Stop;
use crate::error::Error;
use crate::limits::Limit;
use crate::machine::Input;

/// Pauses after which a write is tried again that has found too little room for now. They must end,
/// because some turn is always pending while small writes take turns too.
const ROOM_PAUSES: [Duration; 3] =
    [Duration::from_millis(50), Duration::from_millis(250), Duration::from_secs(1)];

pub(crate) struct Call<'a> {
    pub(crate) runner: &'a Arc<Runner>,
    pub(crate) key: Option<Key>,
    /// The only term in which the write may be applied.
    pub(crate) term: Option<u64>,
    pub(crate) patience: Patience,
}

/// How a write has ended without an error of this crate.
pub(crate) enum Done {
    /// The value is the encoded one of a closure, if that has run for an earlier request.
    Committed { effects: Vec<Effect>, earlier_value: Option<Vec<u8>> },
    /// The closure has failed, or has only read.
    Unwritten,
}

/// What follows from an answer of the log.
enum Next {
    Done(Done),
    /// The write itself has lost a race.
    Lost,
    NeedsTurn,
    /// The answer was that of an earlier request, which has left the key unused.
    Again,
}

impl Call<'_> {
    /// Applies a list of statements, and returns the effect of each step.
    pub(crate) async fn list(mut self, steps: Steps) -> Result<Vec<Effect>, Error> {
        let member = &self.runner.member;
        let steps = Arc::new(steps);
        let (migrations, forms) = member.compile(&steps, self.patience).await?;
        let mut before = Writing::Nothing;
        for form in steps.runs().map(|run| &forms[run.text as usize]) {
            form.check_counters(before)?;
            before = before.max(form.writing);
        }

        let is_long =
            Limit::ORDINARY.check(steps.list.len() as u64, steps.least_bytes() as u64).is_err();
        let mut cause =
            forms.iter().find_map(|form| form.cause()).or(is_long.then_some(Cause::Large));
        if !member.has_level()
            && let Some(effects) = Box::pin(self.before_level(&steps, migrations, &forms)).await?
        {
            return Ok(effects);
        }

        // A trial without a turn proves nothing for the write's position, but it keeps a careless
        // statement out of the log. For that, it must see the rows that others have just loaded.
        let is_in_doubt = || forms.iter().any(|form| form.is_in_doubt());
        if cause.is_none() && is_in_doubt() {
            member.node.node().wait_for_read(ReadLevel::Linearizable, self.patience.left()).await?;
        }
        while cause.is_none() && !is_in_doubt() {
            let write = member.write(Steps::clone(&steps), self.term);
            let command = Command::Writes(Writes::new(migrations, None, vec![write]));
            match self.propose(command.into()).await {
                Ok(Next::Done(done)) => return Ok(done.into_effects()),
                Ok(Next::NeedsTurn) => cause = Some(Cause::Large),
                Ok(Next::Lost | Next::Again) => {}
                Err(Error::Command(CommandError::Propose(ProposeError::LowDisk))) => {
                    cause = Some(Cause::Disk)
                }
                Err(error) => return Err(error),
            }
        }
        Ok(Box::pin(self.after_trial(Work::List(steps), cause)).await?.into_effects())
    }

    pub(crate) async fn closure(mut self, closure: Closure) -> Result<Done, Error> {
        self.runner.member.wait_for_level(self.patience).await?;
        self.after_trial(Work::Closure(closure), None).await
    }

    /// Proposes the command of 0.2.0 if that can express the write, or else waits for the level.
    async fn before_level(
        &mut self,
        steps: &Steps,
        migrations: u32,
        forms: &[Arc<Form>],
    ) -> Result<Option<Vec<Effect>>, Error> {
        let member = &self.runner.member;
        let is_new =
            |form: &Arc<Form>| matches!(form.cause(), Some(Cause::Recursive | Cause::Statistics));
        let calls = steps.as_calls(member.node.node().internal().max_entry_bytes());
        if let Some(calls) = calls.filter(|_| self.term.is_none() && !forms.iter().any(is_new)) {
            let command = Command::Transaction { calls, compiled: Compiled::here(migrations) };
            let answered = self.answer(Input::seeded(command), Marks::default()).await?;
            // No key can be used again before the level.
            self.check_request(&answered)?;
            if let Next::Done(done) = self.conclude(answered).await? {
                return Ok(Some(done.into_effects()));
            }
        }
        member.wait_for_level(self.patience).await.map(|()| None)
    }

    async fn after_trial(&mut self, work: Work, cause: Option<Cause>) -> Result<Done, Error> {
        let (term, patience) = (self.term, self.patience);
        let mut order = Order { work, cause, losses: 0, key: None, term, patience };
        let mut is_repeated = false;
        let mut is_current = false;
        let mut room_pauses = ROOM_PAUSES.into_iter();

        let failure = loop {
            order.key = self.key;
            match self
                .runner
                .attempt(order.clone(), std::mem::replace(&mut is_repeated, true))
                .await
            {
                Attempted::Answered(answered) => match self.judge(answered).await? {
                    Next::Done(done) => return Ok(done),
                    Next::Lost => order.losses += 1,
                    Next::NeedsTurn => order.cause = Some(Cause::Large),
                    Next::Again => {}
                },
                Attempted::Unwritten(seen, failure) => {
                    if self.has_seen_present(seen, &mut is_current).await? {
                        break failure;
                    }
                }
                Attempted::Again => {}
                Attempted::Crowded(error) => match room_pauses.next() {
                    Some(pause) if pause < patience.left() / 4 => sleep(pause).await,
                    _ => break Some(error),
                },
                Attempted::Stopped { stop, migrations } => match stop {
                    Stop::NeedsTurn(cause) => order.cause = Some(cause),
                    Stop::NeedsMigration(error) => {
                        self.runner
                            .member
                            .wait_for_migration_after(migrations, &error, patience)
                            .await?;
                    }
                    Stop::Failed(error) if !matches!(error, Error::Limit(_)) => return Err(error),
                    Stop::Failed(error) | Stop::WithoutRoom(error) | Stop::Rejected(error) => {
                        break Some(error);
                    }
                },
            }
        };

        // A repeated request sees what the first one has written, and may fail just for that.
        if let Some(done) = self.first_outcome().await? {
            return Ok(done);
        }
        failure.map_or(Ok(Done::Unwritten), Err)
    }

    /// Returns whether a write that enters no log has seen committed rows, which included all that
    /// was acknowledged before the call. `is_current` says that this member has had those before.
    async fn has_seen_present(&self, seen: Seen, is_current: &mut bool) -> Result<bool, Error> {
        if std::mem::replace(is_current, true) {
            return Ok(seen.is_committed);
        }
        let node = &self.runner.member.node;
        node.node().wait_for_read(ReadLevel::Linearizable, self.patience.left()).await?;
        Ok(seen.is_committed && node.progress.borrow().state.position.index <= seen.base)
    }

    /// Asks the log whether the key has been used.
    async fn first_outcome(&mut self) -> Result<Option<Done>, Error> {
        if self.key.is_none() {
            return Ok(None);
        }
        let migrations = self.runner.member.node.migrations();
        let question = Command::Writes(Writes::new(migrations, None, Vec::new()));
        let answered = self.answer(question.into(), Marks::of_empty_command()).await?;
        if !answered.verdict.uses_key() {
            return Ok(None);
        }
        Ok(if let Next::Done(done) = self.judge(answered).await? { Some(done) } else { None })
    }

    async fn propose(&mut self, input: Input<Command>) -> Result<Next, Error> {
        let answered = self.answer(input, Marks::default()).await?;
        self.judge(answered).await
    }

    async fn answer(&self, input: Input<Command>, marks: Marks) -> Result<Answered, Error> {
        let member = &self.runner.member;
        let session = match self.key {
            Some(_) => None,
            None => member.session(self.patience.left()).await?,
        };
        let proposing = member.propose(input, (self.key, session), marks, self.patience.left());
        Ok(proposing.await?.swap_remove(0))
    }

    async fn judge(&mut self, answered: Answered) -> Result<Next, Error> {
        if answered.verdict.uses_key() {
            self.check_request(&answered)?;
        } else if let Some(key) = &mut self.key {
            key.supersedes = Some(answered.position);
            if answered.is_replayed {
                return Ok(Next::Again);
            }
        }
        self.conclude(answered).await
    }

    fn check_request(&self, answered: &Answered) -> Result<(), CommandError> {
        match answered.is_other_request {
            true => Err(ProposeError::KeyReused { position: answered.position }.into()),
            false => Ok(()),
        }
    }

    async fn conclude(&self, answered: Answered) -> Result<Next, Error> {
        match answered.verdict {
            Verdict::Committed { effects, value, .. } => {
                let is_earlier = answered.is_replayed && self.key.is_some();
                Ok(Next::Done(Done::Committed {
                    effects,
                    earlier_value: is_earlier.then_some(value.0),
                }))
            }
            Verdict::Lost => Ok(Next::Lost),
            Verdict::NeedsTurn => Ok(Next::NeedsTurn),
            Verdict::Rejected(reason) => {
                Err(Box::pin(self.runner.member.node.rejection(answered.position, reason)).await)
            }
            Verdict::UnexpectedRows { statement, rows } => {
                Err(Error::UnexpectedRows { statement: statement as usize, rows })
            }
            Verdict::Deposed => Err(deposed()),
        }
    }
}

impl Done {
    fn into_effects(self) -> Vec<Effect> {
        if let Done::Committed { effects, .. } = self { effects } else { Vec::new() }
    }
}

/// Returns the error of a job whose member no longer leads.
pub(crate) fn deposed() -> Error {
    Error::Command(ProposeError::NotLeader { leader: None }.into())
}
