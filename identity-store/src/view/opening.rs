//! Opens the tree of a data directory, or an empty one in the place of a damaged one.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use crate::database::Database;
use crate::database::on_disk::Directory;
use crate::error::StoreError;
use crate::tables::keys;
use crate::view::audit::Audit;
use crate::view::data_dir::DataDir;
use crate::view::tree::Tree;

/// Opens the tree of a locked directory. A view that does not open, is inconsistent or failed
/// during its last use is set aside for an empty one. Also returns the number of those.
///
/// A mark on disk exists while the view is being opened. If opening aborts the process, as a panic
/// does in release builds, the third start uses an empty view instead of aborting again. A process
/// that died before all was verified may have met such damage, so the next one reads it all here.
pub(crate) fn open(data_dir: &DataDir, lazy_pairs: u64) -> Result<(Tree, u64), StoreError> {
    let lazy_pairs = if data_dir.is_unverified() { u64::MAX } else { lazy_pairs };
    let mut rebuilds = 0;
    if data_dir.is_suspect()? {
        set_aside(data_dir, "it failed during the previous run")?;
        DataDir::end_opening(data_dir.path())?;
        rebuilds += 1;
    }
    data_dir.clear_suspect_mark()?;
    data_dir.begin_opening()?;
    let attempt = || caught(|| checked(Arc::new(Directory(data_dir.create_view()?)), lazy_pairs));
    let tree = match attempt() {
        Err(error) if error.is_view_fault() => {
            set_aside(data_dir, &error.to_string())?;
            rebuilds += 1;
            Ok(attempt()?)
        }
        tree => tree,
    };
    DataDir::end_opening(data_dir.path())?;
    let tree = tree?;
    data_dir.set_unverified(tree.unverified().is_pending())?;
    Ok((tree, rebuilds))
}

/// Opens the tree of a database, if its records and indexes are consistent. From `lazy_pairs` on,
/// that may be known only of the part that each start reads.
pub(crate) fn checked(database: Arc<dyn Database>, lazy_pairs: u64) -> Result<Tree, StoreError> {
    let mut audit = Audit::default();
    let tree = Tree::open(database, lazy_pairs, |key, value| audit.add(key, value))?;
    tree.unverified().verify(tree.current().state(), &[], &keys::clock())?;
    audit.finish().map(|()| tree)
}

/// Turns a panic, which is sled's response to some kinds of damage, into an error.
pub(crate) fn caught<T>(read: impl FnOnce() -> Result<T, StoreError>) -> Result<T, StoreError> {
    catch_unwind(AssertUnwindSafe(read)).unwrap_or_else(|panic| {
        let text = panic.downcast_ref::<&str>().map(|text| (*text).to_owned());
        let text = text.or_else(|| panic.downcast_ref::<String>().cloned());
        Err(StoreError::View(format!("it panicked: {}", text.unwrap_or_default()).into()))
    })
}

fn set_aside(data_dir: &DataDir, why: &str) -> Result<(), StoreError> {
    let path = data_dir.set_aside()?;
    let kept = path.display();
    tracing::error!(
        why, %kept,
        "the account database is unusable and is set aside; it will be rebuilt automatically, so \
         wait for the start to finish"
    );
    Ok(())
}
