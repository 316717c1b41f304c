//! Applies the commands of a `Database`. These rules are part of the log's format.

use bytes::Bytes;
use raft_core::Position;
use raft_core::internal::{Level, program_checksum};
use raft_core::state_machine::{Entry, MachineError};
use rusqlite::{Result, ffi};
use sha2::{Digest as _, Sha256};

use crate::authorizer::Author;
use crate::batch::{Batch, Explain};
use crate::database::command::{
    Call, Command, Compiled, Reply, Step, Steps, Verdict, Write, Writes,
};
use crate::database::execution::{Execution, Proposer, READ_BYTES_MAX};
use crate::database::machine::Statements;
use crate::error::Rejected;
use crate::guards::Guards;
use crate::limits::{self, Limit};
use crate::machine::{Input, Kind, Seed};
use crate::store::Store;
use crate::syntax;
use crate::terms::{Occasion, Terms};

/// Is the [`Apply`](crate::batch::Apply) of a `Database`.
pub(crate) fn apply_entry(
    batch: &mut Batch<'_>,
    entry: &Entry,
    explain: Explain<'_>,
) -> Result<Bytes, MachineError> {
    entry.apply_typed::<Store<Statements>, _>(|input| {
        apply(batch, input, &Occasion::of(entry)).map_err(|error| explain(error.into()))
    })
}

/// Returns the terms of a write, apart from its time.
pub(crate) fn terms_of(write: &Write, position: Position) -> Terms {
    Terms {
        author: if write.is_tried { Author::Tried } else { Author::Statements },
        position,
        level: Level::PRESENT,
        now_unix_ms: write.now_unix_ms.unwrap_or_default(),
        // The position is left out, so that a trial finds the same values.
        random: Some(Sha256::new_with_prefix(write.seed)),
        is_utc: write.is_utc,
        limit: (!write.is_tried).then_some(Limit::ORDINARY),
        keeps_codes: true,
        ..Terms::default()
    }
}

/// Returns the size of the largest value that a write may handle.
pub(crate) fn value_bytes(write: &Write, guards: &Guards) -> u64 {
    // The values of FTS4 depend on a member's batches, so no member may come near the limit.
    let is_ordinary = !write.is_tried && !guards.watch().traits.has_old_fts;
    if is_ordinary { limits::ORDINARY_VALUE_BYTES } else { limits::BYTES_MAX }
}

fn apply(
    batch: &mut Batch<'_>,
    input: Input<Command>,
    at: &Occasion,
) -> Result<Result<Reply, Rejected>> {
    let (seed, command) = match input.0 {
        Kind::Command(command) => (None, command),
        Kind::Seeded(seed, command) => (Some(seed), command),
        migration => return batch.apply::<Statements>(Input(migration), at),
    };
    if at.version.max(1) > batch.migrated.number {
        return Ok(Err(Rejected::NotMigrated));
    }
    match command {
        Command::Transaction { calls, compiled } => transaction(batch, calls, compiled, seed, at),
        Command::Writes(writes) => each(batch, writes, at).map(Ok),
    }
}

fn transaction(
    batch: &mut Batch<'_>,
    calls: Vec<Call>,
    compiled: Compiled,
    seed: Option<Seed>,
    at: &Occasion,
) -> Result<Result<Reply, Rejected>> {
    let steps = Steps::of_calls(calls);
    let terms = Terms { limit: Some(Limit::WITHOUT_TURNS), ..at.terms(Author::Statements, seed) };
    let mut execution = Execution::of_list(proposer(batch, compiled, false), limits::BYTES_MAX);
    batch.write(0, terms, |it| {
        execution.run_all(&it.db, it.guards, &steps)?;
        let reply = match execution.unexpected {
            Some((statement, rows)) => {
                it.guards.undo(&it.db)?;
                Reply::UnexpectedRows { statement, rows }
            }
            None => Reply::Committed(execution.effects),
        };
        it.guards.check_command(&it.db).map(|()| reply)
    })
}

fn each(batch: &mut Batch<'_>, writes: Writes, at: &Occasion) -> Result<Reply> {
    let Writes { compiled, program, base, writes } = writes;
    let proposer = proposer(batch, compiled, program != program_checksum());
    // Whether the next write finds the very state in which it has been run.
    let mut is_exact = base.is_some() && base == at.position.index.checked_sub(1);

    let mut verdicts = Vec::with_capacity(writes.len());
    for (nth, write) in writes.into_iter().enumerate() {
        // Two builds may return other values from the same rows, and would then judge differently.
        let can_compare = proposer.has_compiled && !at.circumstances.has_mixed_builds;
        let needs_exact = write.is_tried || (write.closure.is_some() && !can_compare);
        let verdict = match write.term {
            Some(term) if term != at.position.term => Verdict::Deposed,
            _ if needs_exact && !is_exact => Verdict::Lost,
            _ => one(batch, (nth, write), proposer, is_exact, at)?,
        };
        if batch.db.is_autocommit() {
            break;
        }
        is_exact &= matches!(verdict, Verdict::Committed { .. });
        verdicts.push(verdict);
    }
    Ok(Reply::Each(verdicts))
}

fn one(
    batch: &mut Batch<'_>,
    (nth, write): (usize, Write),
    proposer: Proposer,
    is_exact: bool,
    at: &Occasion,
) -> Result<Verdict> {
    let now_unix_ms = write.now_unix_ms.unwrap_or(at.circumstances.date_unix_ms);
    let is_plain = !write.is_tried && is_plain(&write.steps);
    let terms = Terms { now_unix_ms, is_plain, ..terms_of(&write, at.position) };
    let mut execution = Execution::of_list(proposer, value_bytes(&write, batch.guards));
    let Write { steps, is_tried, closure, .. } = write;
    let is_closure = closure.is_some();
    if is_closure {
        execution = execution.for_closure(if is_tried { u64::MAX } else { READ_BYTES_MAX }, false);
    }
    batch.harvest.is_large |= is_tried;

    let outcome = batch.write(nth, terms, |it| {
        execution.run_all(&it.db, it.guards, &steps)?;
        let has_seen_the_same =
            is_exact || closure.as_ref().map(|it| it.digest) == execution.digest();
        let undone = match execution.unexpected {
            Some((statement, rows)) => Verdict::UnexpectedRows { statement, rows },
            None if !has_seen_the_same => Verdict::Lost,
            None => {
                it.guards.check_command(&it.db)?;
                return Ok(Verdict::Committed {
                    effects: execution.effects,
                    value: closure.map(|it| it.value).unwrap_or_default(),
                    stored: it.guards.watch().tally.checksum(),
                });
            }
        };
        it.guards.undo(&it.db).map(|()| undone)
    })?;

    Ok(outcome.unwrap_or_else(|reason| match reason {
        // The closure has not seen this failure, so it has to run again.
        _ if is_closure && !is_exact => Verdict::Lost,
        Rejected::Sqlite(ffi::SQLITE_TOOBIG) if !is_tried => Verdict::NeedsTurn,
        reason => Verdict::Rejected(reason),
    }))
}

/// Returns whether steps do the same with and without a savepoint around them. One that they leave
/// open would otherwise outlast their write.
fn is_plain(steps: &Steps) -> bool {
    let uses_savepoints =
        |text: &String| matches!(syntax::verb(text).as_str(), "savepoint" | "release" | "rollback");
    steps.list.iter().all(|step| matches!(step, Step::Run(_) | Step::LastRowId))
        && !steps.texts.iter().any(uses_savepoints)
}

fn proposer(batch: &Batch<'_>, compiled: Compiled, is_other_program: bool) -> Proposer {
    Proposer {
        // After a later migration, the schema itself may be why a statement does not compile.
        has_compiled: compiled.migrations == batch.migrated.number,
        may_have_more: is_other_program || compiled.sqlite > rusqlite::version_number(),
    }
}
