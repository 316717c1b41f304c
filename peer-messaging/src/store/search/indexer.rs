//! Thread that indexes the newest messages beside the writer, so that no message waits for it.
//!
//! It prepares its changes on one version of the rows. They are valid as long as no message was
//! edited or removed since. Otherwise, and if the thread falls behind, the writer does the work
//! itself.

use std::sync::Arc;

use raft_core_base::disk::threads::{self, Thread};

use crate::store::engine::memtable::Memtable;
use crate::store::engine::{Commit, Slot, with_engine};
use crate::store::error::StoreError;
use crate::store::rows::sealer::Sealer;
use crate::store::rows::view::View;

/// Thread that is at work, if any. It returns the revision that it has seen, and its changes.
#[derive(Default)]
pub(crate) struct Indexer(Option<Thread<Result<(u64, Memtable), StoreError>>>);

impl Indexer {
    /// Starts the thread or commits its work, if either is due. The writer calls it after a commit.
    pub(crate) fn step(&mut self, slot: &Slot, sealer: &Arc<Sealer>) -> Result<(), StoreError> {
        let behind = tails_to_index(slot, sealer)?;
        if behind == 1 && self.0.is_none() {
            let (slot, sealer) = (slot.clone(), sealer.clone());
            let prepare = move || {
                with_engine(&slot, |engine| {
                    let version = engine.current().clone();
                    version.prepare(|rows| {
                        let view = View::new(rows, &sealer);
                        view.extend_index().and_then(|()| view.revision())
                    })
                })
            };
            self.0 = threads::spawn("message-index", prepare).ok();
        } else if behind > 1 || self.0.as_ref().is_some_and(Thread::is_finished) {
            self.finish(slot, sealer)?;
            while tails_to_index(slot, sealer)? > 1 {
                self.finish(slot, sealer)?;
            }
        }
        Ok(())
    }

    /// Waits for the thread, and commits one step. A crash only makes the step due again.
    pub(crate) fn finish(&mut self, slot: &Slot, sealer: &Sealer) -> Result<(), StoreError> {
        let prepared = self.0.take().and_then(|thread| thread.join().ok()?.ok());
        with_engine(slot, |engine| {
            engine.write(Commit::Deferred, |rows| {
                let view = View::new(rows, sealer);
                if let Some((revision, changes)) = prepared
                    && revision == view.revision()?
                {
                    rows.apply(changes);
                }
                view.extend_index()
            })
        })
    }
}

fn tails_to_index(slot: &Slot, sealer: &Sealer) -> Result<u64, StoreError> {
    with_engine(slot, |engine| View::new(engine.current().rows(), sealer).tails_to_index())
}
