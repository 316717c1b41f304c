//! Entry points for `tests/fuzz`. Each panics if a property is violated.

use std::fs;

use raft_core::internal::join::Moment;

use crate::backup::layout::choice::choose;
use crate::backup::layout::history::History;
use crate::backup::layout::names::{BackupName, Inventory};
use crate::backup::layout::piece_names::is_surplus;
use crate::backup::restore::bundle;
use crate::backup::restore::moment;
use crate::backup::store::encryption::{Identity, Recipients};
use crate::backup::store::ini;
use crate::backup::store::input::BUNDLE_MAGIC;

/// Reads the names in a store, one on each line, and returns `true` if it has a backup. Retention
/// deletes only listed backups of the same history, and never the newest one or its pieces.
#[must_use]
pub fn listing(names: &str) -> bool {
    // The same text serves as the value of `--until`, and as a bundle.
    if moment::point(names).is_ok() {
        return true;
    }
    if names.as_bytes().starts_with(BUNDLE_MAGIC)
        && let Ok(directory) = tempfile::tempdir()
    {
        return bundle::unpack(names.as_bytes(), directory.path()).is_ok();
    }

    let inventory = Inventory(names.lines().map(|name| (name.to_owned(), 1)).collect());
    let backups = inventory.backups();
    for backup in &backups {
        let name = backup.to_string();
        assert!(inventory.0.contains_key(&name), "{name} is not in the store");
        assert_eq!(BackupName::parse(&name).as_ref(), Some(backup));
    }
    let Some(newest) = backups.last() else { return false };
    for surplus in inventory.surplus(&newest.history, 60_000, 1) {
        assert!(surplus.history == newest.history && surplus < *newest, "{surplus} is deleted");
    }

    let history = History::among(names.lines(), &newest.history);
    assert!(history.chains().iter().all(|it| it.first.index <= it.last.index));
    for piece in history.pieces_after(newest.last).map(ToString::to_string) {
        assert!(inventory.0.contains_key(&piece), "{piece} is not in the store");
        assert!(!is_surplus(&piece, newest), "{piece} is deleted");
    }
    for name in inventory.0.keys().filter(|name| is_surplus(name, newest)) {
        assert!(name.starts_with(&newest.history), "{name} of another history is deleted");
    }

    let span = |it: &BackupName| History::among(names.lines(), &it.history).span("".as_ref());
    let spans = Vec::from_iter(backups.iter().filter_map(span));
    if let Err(doubt) = choose(&spans, Moment::Latest) {
        assert!(doubt.candidates.len() > 1, "one history is in doubt");
    }
    true
}

/// Reads a credentials file, and returns `true` if its default profile has a value. Another profile
/// neither changes it nor is hidden by it.
#[must_use]
pub fn credentials(content: &str) -> bool {
    let values = ini::section(content, "default");
    let longer = format!("{content}\n[other]\naws_access_key_id = foreign");
    assert_eq!(ini::section(&longer, "default"), values);
    assert_eq!(ini::section(&longer, "other")["AWS_ACCESS_KEY_ID"], "foreign");
    !values.is_empty()
}

/// Reads a file of age's keys, and returns `true` if it has public or private ones. Only a list of
/// recipients that is blank counts as no choice.
#[must_use]
pub fn keys(content: &[u8]) -> bool {
    let text = String::from_utf8_lossy(content).into_owned();
    let is_blank = text.chars().all(|it| it.is_whitespace() || it == ',');
    if let Ok(recipients) = Recipients::parse(&[text]) {
        assert_eq!(recipients.is_unset(), is_blank);
        return !is_blank;
    }
    let file = tempfile::NamedTempFile::new().expect("there is room for temporary files");
    fs::write(file.path(), content).expect("there is room for temporary files");
    Identity::read(file.path()).is_ok()
}
