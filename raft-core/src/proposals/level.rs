//! Lets the present level begin for a store that uses it: before the first command that this node
//! leads once all members can apply the level.

use std::time::Duration;

use tokio::sync::Mutex;
use tokio::time::timeout;

use crate::consensus::Engine;
use crate::consensus::admission::in_flight::Permit;
use crate::consensus::admission::refusal::NotLeading;
use crate::types::entry_kind::EngineEntry;
use crate::types::level::Level;

/// Time after which a command is sent back, because the level has not begun yet.
const WAIT: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub(crate) struct LevelGate {
    /// Held by the command that submits the entry.
    beginning: Mutex<()>,
}

impl LevelGate {
    /// Returns whether the level precedes the commands that this node submits from now on. Fails if
    /// it is due, but has not begun.
    pub(crate) async fn open(&self, engine: &Engine) -> Result<bool, NotLeading> {
        if engine.observer().store.get().is_none() {
            return Ok(false);
        }
        if engine.level_in_use() >= Level::PRESENT {
            return Ok(true);
        }
        if !engine.unable_to_apply(Level::PRESENT).is_empty() {
            return Ok(false);
        }

        let _ = timeout(WAIT, Box::pin(self.begin(engine))).await;
        (engine.level_in_use() >= Level::PRESENT).then_some(true).ok_or(NotLeading::NotNow)
    }

    /// Waits for the entry, because consensus may refuse it and yet take the next one, as when a
    /// quorum has been silent for a moment.
    async fn begin(&self, engine: &Engine) {
        let _beginning = self.beginning.lock().await;
        let entry = EngineEntry::BeginLevel(Level::PRESENT).command();
        if engine.level_in_use() < Level::PRESENT
            && let Ok(mut submitted) = engine.submit(&entry, None, Permit::unlimited()).await
        {
            let _ = engine.answer(&mut submitted).await;
        }
    }
}
