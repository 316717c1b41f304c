//! Permanently prevents a node from starting, and stores the reason for the operator.
//!
//! A node that is a copy of another one, or that contradicts committed entries, must not return
//! however often a supervisor restarts it.
//!
//! ```text
//! DATA/retired      the reason, in words
//! ```

use std::sync::{Arc, Mutex, PoisonError};

use thiserror::Error;

use crate::error::StartError;
use crate::identity::text_file::{DataFiles, TextFile};
use crate::runtime::tasks::TaskSet;

/// Reason why a node has shut down permanently.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("{0}")]
pub(crate) struct Retired(pub(crate) String);

/// Shuts a node down permanently. Cheap to clone.
#[derive(Clone, Debug)]
pub(crate) struct Retirement {
    file: TextFile,
    tasks: TaskSet,
    /// Whether the reason is stored. Several members may report it at the same time.
    written: Arc<Mutex<bool>>,
}

impl Retirement {
    /// Creates the handle for the node of the given directory.
    pub(crate) fn new(files: &DataFiles, tasks: &TaskSet) -> Retirement {
        Retirement { file: file(files), tasks: tasks.clone(), written: Arc::default() }
    }

    /// Tasks of the node.
    pub(crate) fn tasks(&self) -> &TaskSet {
        &self.tasks
    }

    /// Stores the reason why the node must never start again, and shuts it down. Blocks.
    pub(crate) fn retire(&self, why: &str) {
        let mut written = self.written.lock().unwrap_or_else(PoisonError::into_inner);
        if *written {
            return;
        }
        match self.file.write(&[why.to_owned()]) {
            Ok(()) => *written = true,
            Err(error) => {
                tracing::error!(
                    %error,
                    "failed to persist this node's retirement; do not start it again, but replace \
                     it with a new node and check the disk"
                );
            }
        }
        self.tasks.fail(Arc::new(Retired(why.to_owned())));
    }
}

/// Fails if the node was shut down permanently, even if the stored reason is damaged.
pub(crate) fn check(files: &DataFiles) -> Result<(), StartError> {
    match file(files).read() {
        Ok(None) => Ok(()),
        Ok(Some(lines)) => {
            Err(StartError::Retired { path: files.directory().to_owned(), why: lines.join(" ") })
        }
        Err(error) => Err(error),
    }
}

fn file(files: &DataFiles) -> TextFile {
    files.file("retired")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::runtime::fatal_error::FatalError;

    #[test]
    fn a_retired_node_says_why_at_every_start() {
        let keep = tempfile::tempdir().unwrap();
        let files = DataFiles::real(keep.path());
        let fatal_error = FatalError::default();
        let tasks = TaskSet::of_this_node(&fatal_error);
        check(&files).unwrap();
        Retirement::new(&files, &tasks).retire("it was copied");
        assert!(tasks.failed().is_cancelled());
        for _ in 0..2 {
            let refused = check(&files).unwrap_err();
            let StartError::Retired { why, .. } = refused else { panic!("{refused}") };
            assert_eq!(why, "it was copied");
        }
        assert_eq!(fatal_error.cause().unwrap().to_string(), "it was copied");
        std::fs::write(file(&files).path(), "garbled").unwrap();
        check(&files).unwrap_err();
    }
}
