//! Files that programs have written.

use std::path::{Path, PathBuf};

/// Returns all ordinary files below a directory.
pub fn files_below(directory: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for entry in std::fs::read_dir(directory).expect("the directory lists") {
        let path = entry.expect("the directory lists").path();
        match path.is_dir() {
            true => files.extend(files_below(&path)),
            false => files.extend(path.is_file().then_some(path)),
        }
    }
    files
}

pub fn text(path: &Path) -> &str {
    path.to_str().expect("temporary directories have plain names")
}
