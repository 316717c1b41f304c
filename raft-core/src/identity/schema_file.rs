//! The file that describes the types of the stored data. Backups carry its text.

use raft_core_wire::schema::{Schema, with_binding_names};

use crate::error::StartError;
use crate::identity::text_file::DataFiles;

const NAME: &str = "schema";

/// Last line of a text that comes from a backup.
const RESTORED: &str = "restored";

/// Returns the text; empty if there is no file.
pub(crate) fn read(files: &DataFiles) -> Result<String, StartError> {
    match files.file(NAME).read() {
        Err(StartError::Damaged(why)) => {
            let why = format!(
                "{why}; this file is an exception and needs no new node: delete it, and start the \
                 build that ran here last"
            );
            Err(StartError::Damaged(why.into()))
        }
        lines => Ok(lines?.unwrap_or_default().join("\n")),
    }
}

/// Returns the description in the text. If it is that of the last build that ran here, its names
/// are binding whichever release wrote it. A backup may be older than a rename.
pub(crate) fn parse(text: &str) -> Option<Schema> {
    let schema = Schema::parse(text.as_bytes())?;
    Some(if is_restored(text) { schema } else { with_binding_names(schema) })
}

/// Returns whether the text comes from a backup, so that no build has run here yet.
pub(crate) fn is_restored(text: &str) -> bool {
    text.ends_with(RESTORED)
}

/// Writes the text of a backup.
pub(crate) fn restore(files: &DataFiles, text: &[u8]) -> Result<(), StartError> {
    let text = text.trim_ascii_end();
    if text.is_empty() || text.ends_with(RESTORED.as_bytes()) {
        return write(files, text);
    }
    write(files, &[text, RESTORED.as_bytes()].join(&b'\n'))
}

/// Replaces the text, durably. An empty text creates no file.
pub(crate) fn write(files: &DataFiles, text: &[u8]) -> Result<(), StartError> {
    if text.is_empty() {
        return Ok(());
    }
    let lines: Vec<String> = String::from_utf8_lossy(text).lines().map(str::to_owned).collect();
    let file = files.file(NAME);
    file.write(&lines).map_err(|error| file.failed(error))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_earlier_release_binds_the_names_in_its_directory_but_not_in_its_backups() {
        let with = |name| format!("version 1\nState 1\n  -: struct Account\n    {name}: bool\n");
        let earlier = with("wants_newsletter");
        let renamed = Schema::parse(with("is_admin").as_bytes()).unwrap();
        let directory = tempfile::tempdir().unwrap();
        let files = DataFiles::real(directory.path());
        let opens = || renamed.reads(&parse(&read(&files).unwrap()).unwrap()).is_ok();

        write(&files, earlier.as_bytes()).unwrap();
        assert!(!opens());
        restore(&files, earlier.as_bytes()).unwrap();
        assert!(opens());
    }
}
