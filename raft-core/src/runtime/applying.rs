//! Knows which command a thread is applying, so that a panic, an error or a hang has a position.

use std::any::Any;
use std::cell::{Cell, RefCell};
use std::fmt;
use std::io::Write as _;
use std::panic::{self, AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Once};

use raft_core_wire::position::Position;

use crate::runtime::running_commands::{Commands, RunningCommands};
use crate::runtime::tasks::panic_text;

/// What an operator must know first after any panic of a state machine.
pub(crate) const INTACT: &str = "The stored data is intact, so keep the data directory";

thread_local! {
    /// First and last of the commands, one of which is being applied.
    static APPLYING: Cell<Option<[Position; 2]>> = const { Cell::new(None) };
    /// The command that was applied last, if it has failed.
    static FAILED: Cell<Option<Position>> = const { Cell::new(None) };
    /// Where the running batch is shown to other threads.
    static SHOWN: RefCell<Option<Arc<RunningCommands>>> = const { RefCell::new(None) };
}

/// A panic of a state machine while it applied a command. Nothing is damaged; the
/// [runbook](crate::guide::operations#a-panic-in-apply) has the ways out.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub struct ApplyPanic {
    /// Position of the command. For a machine that does not use
    /// [`Entry::applying`](crate::state_machine::Entry::applying), the first of its batch.
    pub position: Position,
    /// The same position, or for such a machine the last of the batch.
    pub last_position: Position,
    /// Text of the panic.
    pub message: String,
}

impl ApplyPanic {
    fn on_this_thread(panic: &(dyn Any + Send)) -> Option<ApplyPanic> {
        let [position, last_position] = APPLYING.get()?;
        Some(ApplyPanic { position, last_position, message: panic_text(panic) })
    }
}

impl fmt::Display for ApplyPanic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ApplyPanic { position, last_position, message } = self;
        write!(f, "`apply` panicked on {}", Commands([*position, *last_position]))?;
        write!(
            f,
            ": {message}. {INTACT}. Start a corrected build on it, or restore a backup that ends \
             before {position} (\"A panic in apply\" in raft-core's operations guide)"
        )
    }
}

/// Runs `apply` for the commands at these positions. A panic leaves them noted for [`catching`].
fn applying<T>(positions: Option<[Position; 2]>, apply: impl FnOnce() -> T) -> T {
    let outer = APPLYING.replace(positions);
    let result = apply();
    APPLYING.set(outer);
    result
}

/// Runs `apply` for a batch, and shows it in `running`. An error comes with the commands at fault.
pub(crate) fn applying_batch<T, E>(
    running: &Arc<RunningCommands>,
    batch: Option<Commands>,
    apply: impl FnOnce() -> Result<T, E>,
) -> Result<T, (E, Option<Commands>)> {
    FAILED.set(None);
    running.set_batch(batch);
    let outer = SHOWN.replace(Some(Arc::clone(running)));
    let result = applying(batch.map(|it| it.0), apply);
    SHOWN.set(outer);
    running.set_batch(None);
    result.map_err(|error| (error, FAILED.take().map(|at| Commands([at; 2])).or(batch)))
}

/// Narrows the batch that the engine has noted to one command. Outside a node it only runs `apply`.
pub(crate) fn applying_one<T>(position: Position, apply: impl FnOnce() -> T) -> T {
    let show = |at| SHOWN.with_borrow(|shown| shown.iter().for_each(|it| it.set_command(at)));
    FAILED.set(None);
    show(position);
    let result = applying(APPLYING.get().and(Some([position; 2])), apply);
    show(Position::default());
    result
}

/// Notes that the error with which the batch ends is that of this command.
pub(crate) fn note_failure(position: Position) {
    FAILED.set(Some(position));
}

/// Runs work whose panic is no fault of a command.
pub fn outside_apply<T>(work: impl FnOnce() -> T) -> T {
    applying(None, work)
}

/// Runs a job of the state machine, and describes its panic.
pub(crate) fn catching<T>(
    job: impl FnOnce() -> T,
) -> Result<T, Box<dyn std::error::Error + Send + Sync>> {
    applying(None, || {
        catch_unwind(AssertUnwindSafe(job)).map_err(|panic| {
            // The panic has skipped the end of its batch.
            if let Some(running) = SHOWN.take() {
                running.set_batch(None);
            }
            let elsewhere = || format!("it panicked: {}. {INTACT}", panic_text(&*panic)).into();
            ApplyPanic::on_this_thread(&*panic).map_or_else(elsewhere, Into::into)
        })
    })
}

/// Reports a panic in `apply` before the previous hook runs. With `panic = "abort"`, or a hook that
/// exits, there is no later chance, and a buffered log line would be lost.
pub(crate) fn install_panic_hook() {
    static INSTALLED: Once = Once::new();
    INSTALLED.call_once(|| {
        let previous = panic::take_hook();
        panic::set_hook(Box::new(move |info| {
            if let Some(report) = ApplyPanic::on_this_thread(info.payload()) {
                // On a closed pipe, `eprintln!` would panic here, and so abort the process.
                let _ = writeln!(std::io::stderr(), "raft-core: {report}");
            }
            previous(info);
        }));
    });
}
