//! Backups on request and on a schedule, and new clusters from them. Each part uses only those
//! below it.
//!
//! | part | content |
//! |---|---|
//! | `scheduler.rs` | what a running node does by itself: backups, archived log, retention |
//! | `request.rs` | a backup on request, from a running or a stopped node |
//! | `restore.rs` | finding the backup of a moment, and starting a new cluster from it |
//! | `layout.rs` | the names in a store, and the histories that they form |
//! | `store.rs` | directories and buckets, and reading and writing their files, encrypted or not |

#[cfg(feature = "fuzzing")]
pub mod fuzzing;
pub(crate) mod layout;
pub(crate) mod recipients_file;
pub mod request;
pub mod restore;
pub mod scheduler;
pub mod store;
