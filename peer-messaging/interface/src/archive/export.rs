//! Export and import of the history.
//!
//! For each page, an encrypted export has `records/N` for the import, `messages/N.jsonl` for other
//! programs, and `files/NUMBER/NAME`.

use std::collections::HashMap;
use std::io;
use std::path::{Path, PathBuf};

use peer_messaging::conversation::Retention;
use peer_messaging::file::safe_name;
use peer_messaging::link::ContactLink;
use peer_messaging::{ExportPage, Merged, Message, Messenger};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use telegraph_proto::account::AccountId;
use telegraph_sdk::error::ClientError;
use telegraph_sdk::internal::local_file::{self, failed};
use telegraph_sdk::password::Password;
use tokio::runtime::Handle;

use crate::archive::container::{self, Purpose, Reader, invalid, read_part};
use crate::archive::html::Document;
use crate::response::row::MessageRow;

/// Content of an export.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize, JsonSchema)]
pub struct Exported {
    pub path: PathBuf,
    pub encrypted: bool,
    pub messages: u64,
    pub files: u64,
    /// Number of disappearing messages, which are left out.
    pub disappearing: u64,
    /// Numbers of the messages whose files could not be read.
    pub unreadable: Vec<u64>,
}

/// Additions by an import.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize, JsonSchema)]
pub struct Imported {
    pub messages: u64,
    pub files: u64,
    /// Number of messages here that took an edit, a deletion, a reaction or a stage.
    pub changed: u64,
    /// Number of messages here that keep another text or reaction than the export has.
    pub kept: u64,
    /// Number of the newest message that was here before. The imported ones have higher numbers.
    pub after: Option<u64>,
    /// Contacts who have another key here than in the export.
    pub other_keys: Vec<String>,
    /// True if a retention is set, which deletes old ones of them again.
    pub has_retention: bool,
}

/// Writes contacts, messages and files, encrypted.
pub(crate) fn encrypted(
    messenger: &Messenger,
    owner: &ContactLink,
    path: &Path,
    passphrase: &Password,
) -> Result<Exported, ClientError> {
    container::write(path, passphrase, (Purpose::Export, owner.to_string()), |archive| {
        for_each_page(messenger, path, |position, page, result| {
            result.encrypted = true;
            archive.add_bytes(&format!("records/{position:012}"), &page.records)?;
            if !page.messages.is_empty() {
                archive.add_bytes(
                    &format!("messages/{position:012}.jsonl"),
                    lines(&page.messages).as_bytes(),
                )?;
            }
            for Message { number, .. } in
                page.messages.iter().filter(|it| it.transfer.is_some_and(|it| it.is_stored))
            {
                // One damaged file must not keep the user from saving all the rest.
                let is_sound = messenger
                    .open_file(*number)
                    .is_ok_and(|mut it| io::copy(&mut it.1, &mut io::sink()).is_ok());
                match messenger.open_file(*number) {
                    Ok((offer, mut content)) if is_sound => {
                        archive.add(
                            &format!("files/{number}/{}", safe_name(&offer.name)),
                            offer.size_bytes,
                            &mut content,
                        )?;
                        result.files += 1;
                    }
                    _ => result.unreadable.push(*number),
                }
            }
            Ok(())
        })
    })
}

/// Writes one message on each line.
pub(crate) fn json_lines(messenger: &Messenger, path: &Path) -> Result<Exported, ClientError> {
    local_file::create(path, 0, |file| {
        for_each_page(messenger, path, |_, page, _| {
            file.write_all(lines(&page.messages).as_bytes()).map_err(failed(path))
        })
    })
}

/// Writes a page with all conversations.
pub(crate) fn html(
    messenger: &Messenger,
    owner: &ContactLink,
    path: &Path,
) -> Result<Exported, ClientError> {
    local_file::create(path, 0, |file| {
        let mut document = Document::new(owner.username.as_str());
        let result = for_each_page(messenger, path, |_, page, _| {
            page.messages.iter().for_each(|it| document.add(&it.into()));
            Ok(())
        })?;
        document.write(file).map_err(failed(path)).map(|()| result)
    })
}

/// Adds what is missing. After an interruption, another call adds the rest.
pub(crate) fn import(
    messenger: &Messenger,
    own: &ContactLink,
    own_accounts: &[AccountId],
    path: &Path,
    passphrase: &Password,
) -> Result<Imported, ClientError> {
    let (archive, runtime) = (Reader::open(path, passphrase, Purpose::Export)?, Handle::current());
    let owner: ContactLink = archive.manifest.owner.parse().map_err(invalid)?;
    if (&owner.username, owner.cluster_id) != (&own.username, own.cluster_id)
        || !own_accounts.contains(&owner.public_key.account_id())
    {
        return Err(ClientError::OtherAccount(owner.username));
    }
    let after = runtime.block_on(messenger.history(None, 1))?.pop().map(|it| it.number);
    let (mut result, mut wanted) = (Imported { after, ..Imported::default() }, HashMap::new());
    result.has_retention = messenger.retention()? != Retention::default();
    archive.for_each(|name, length, entry| {
        let mut parts = name.split('/');
        match (parts.next(), parts.next().and_then(|it| wanted.get(&it.parse::<u64>().ok()?))) {
            (Some("records"), _) => {
                let Merged { added: page, changed, kept, .. } =
                    runtime.block_on(messenger.merge(&read_part(entry)?))?;
                result.messages += page.messages;
                result.changed += changed;
                result.kept += kept;
                result.other_keys.extend(page.other_keys.iter().map(ToString::to_string));
                wanted = HashMap::from_iter(page.files);
            }
            (Some("files"), Some(number)) => {
                runtime.block_on(
                    messenger.import_file(*number, messenger.seal_file(entry, length)?),
                )?;
                result.files += 1;
            }
            _ => {}
        }
        Ok(())
    })?;
    Ok(result)
}

fn for_each_page(
    messenger: &Messenger,
    path: &Path,
    mut write: impl FnMut(u64, &ExportPage, &mut Exported) -> Result<(), ClientError>,
) -> Result<Exported, ClientError> {
    let (mut result, mut next) =
        (Exported { path: path.to_owned(), ..Exported::default() }, Some(0));
    while let Some(position) = next {
        let page = Handle::current().block_on(messenger.export(position))?;
        write(position, &page, &mut result)?;
        result.messages += page.messages.len() as u64;
        result.disappearing += page.disappearing;
        next = page.next;
    }
    Ok(result)
}

fn lines(messages: &[Message]) -> String {
    messages.iter().map(|it| serde_json::json!(MessageRow::from(it)).to_string() + "\n").collect()
}
