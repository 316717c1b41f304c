//! The hold of a restored cluster, which takes no writes until it has enough voters.
//!
//! A restore makes a cluster of one voter. If each node is restored, or one beside an old cluster,
//! several clusters would acknowledge writes. Only one of them can gather a majority of the
//! expected voters. A restore writes the file, a node that joins a held cluster copies it, and each
//! node removes its own once it knows of that majority, or of a leader without the hold. Nothing
//! else creates the file.

use std::io;

use crate::config::Config;
use crate::identity::text_file::DataFiles;

const FILE: &str = "restore-hold";

/// Returns the number of voters that ends the hold. With a list of members, all are restored as
/// voters, so there is nothing to wait for.
pub(crate) fn needed_voters(config: &Config) -> usize {
    let expected = config.assembly.as_ref().map_or(0, |assembly| assembly.bootstrap_expect);
    expected as usize / 2 + 1
}

/// Returns whether a node starts with the hold.
pub(crate) fn holds(config: &Config, files: &DataFiles) -> bool {
    needed_voters(config) > 1 && is_set(files)
}

fn is_set(files: &DataFiles) -> bool {
    files.file(FILE).exists()
}

/// Sets or ends the hold, durably. Blocks.
pub(crate) fn set(files: &DataFiles, is_held: bool) -> io::Result<()> {
    match (is_set(files), is_held) {
        (false, true) => files.file(FILE).write(&["held".into()]),
        (true, false) => files.file(FILE).remove(),
        _ => Ok(()),
    }
}
