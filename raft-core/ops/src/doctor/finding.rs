//! Leaf: results of the checks of `doctor`.

/// Result of a check.
#[derive(Debug)]
pub enum Finding {
    Fine(String),
    /// Works, but should be looked at.
    Doubtful(String),
    /// A node does not work like this.
    Wrong(String),
}
