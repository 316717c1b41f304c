//! Entry points for `tests/fuzz`. Each panics if a property is violated.

use crate::backup::ini;
use crate::backup::inventory::{BackupName, Inventory};

/// Reads the names in a store, one on each line, and returns `true` if it has a backup. Retention
/// deletes only listed backups of the same history, and never the newest one.
#[must_use]
pub fn listing(names: &str) -> bool {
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
