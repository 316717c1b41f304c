//! What a leader remembers about the stores of all members.

use std::collections::VecDeque;
use std::sync::Mutex;

use tokio::time::Instant;

#[derive(Debug, Default)]
pub(crate) struct Stores {
    pub(crate) survey: Mutex<Option<(Instant, Survey)>>,
    /// The room that the commands of recent turns take, each after its index.
    pub(crate) needs: Mutex<VecDeque<(u64, u64)>>,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Survey {
    /// Number of commands without a turn for which a majority of the voters has room.
    pub(crate) ordinary_commands: u32,
    pub(crate) has_mixed_builds: bool,
}
