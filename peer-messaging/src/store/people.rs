//! People and their keys (`peer.rs`), the quotas of strangers (`stranger.rs`), and the list of
//! conversations (`conversation.rs`).

pub(super) mod conversation;
pub(crate) mod peer;
pub(crate) mod stranger;
