//! The format of the shared credentials file of AWS.

use std::collections::BTreeMap;

/// Returns the values of a section by their names in capitals. The file begins in `default`.
pub(in crate::backup) fn section(content: &str, wanted: &str) -> BTreeMap<String, String> {
    let mut values = BTreeMap::<String, String>::new();
    let mut section = "default";
    for line in content.lines().map(str::trim) {
        if let Some((name, _)) = line.strip_prefix('[').and_then(|it| it.split_once(']')) {
            section = name.trim();
        } else if let Some((name, value)) = line.split_once('=').filter(|_| section == wanted) {
            values.insert(name.trim().to_uppercase(), value.trim().trim_matches('"').into());
        }
    }
    values
}
