//! The file that describes the types of the stored data. Backups carry its text.

use crate::error::StartError;
use crate::identity::text_file::DataFiles;

const NAME: &str = "schema";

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

/// Replaces the text, durably. An empty text creates no file.
pub(crate) fn write(files: &DataFiles, text: &[u8]) -> Result<(), StartError> {
    if text.is_empty() {
        return Ok(());
    }
    let lines: Vec<String> = String::from_utf8_lossy(text).lines().map(str::to_owned).collect();
    let file = files.file(NAME);
    file.write(&lines).map_err(|error| file.failed(error))
}
