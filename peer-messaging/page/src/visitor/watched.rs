//! What a page has in view, so that its stream of events can tell when that changes.

use tokio::sync::watch;

/// Parameters with which one page has last fetched its list and its conversation.
pub(crate) type Watched = watch::Sender<Place>;

#[derive(Debug, Clone, Default)]
pub(crate) struct Place {
    /// Empty while no conversation is open.
    pub(crate) whom: String,
    pub(crate) at: Option<u64>,
    pub(crate) reveal: bool,
    pub(crate) query: String,
}
