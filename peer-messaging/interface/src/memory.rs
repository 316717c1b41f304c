//! Admission of work that needs much memory. Rust ends a process whose allocation fails, and the
//! kernel one that exceeds its container's limit. That process may be what keeps the user online.

mod system;

use std::sync::{Mutex, MutexGuard, PoisonError};

use crate::text::language::{Phrase, phrase};

/// Memory that is left for the rest of the client, in bytes.
const MARGIN_BYTES: u64 = 16 << 20;

/// Waits for other such work, and checks that `bytes` can be allocated. The caller keeps the guard
/// until it has freed them. Fails with the explanation. Blocks.
pub(crate) fn claim(bytes: u64) -> Result<MutexGuard<'static, ()>, Phrase> {
    static TURN: Mutex<()> = Mutex::new(());
    let turn = TURN.lock().unwrap_or_else(PoisonError::into_inner);
    let (needed, mut trial) = (bytes.saturating_add(MARGIN_BYTES), Vec::<u8>::new());
    // A trial finds the limits of the process. Those of a container show only when pages are used.
    let is_granted = usize::try_from(needed).is_ok_and(|it| trial.try_reserve_exact(it).is_ok());
    drop(std::hint::black_box(trial));
    match is_granted && system::available_bytes().is_none_or(|it| it >= needed) {
        true => Ok(turn),
        false => Err(phrase!("error-memory", mib = needed.div_ceil(1 << 20))),
    }
}
