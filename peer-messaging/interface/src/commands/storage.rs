//! Commands that keep or discard the data of a profile.

use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;

use clap::{Args, ValueEnum};
use peer_messaging::conversation;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use telegraph_proto::rest::Secret;
use telegraph_sdk::client::Client;
use telegraph_sdk::error::ClientError;
use telegraph_sdk::internal::local_file::blocking;
use telegraph_sdk::password::Password;

use crate::archive::backup;
use crate::archive::export::{self, Exported, Imported};
use crate::commands::entry::{Reply, entries};
use crate::output::file::size;
use crate::text::language::{Phrase, phrase, t};
use crate::text::time::{duration, parse_duration};

/// Shortest retention. `6m` must not delete a history that was meant to be kept for six months.
const MIN_RETENTION_SECONDS: u32 = 86_400;

entries!(
    /// Shows or sets how long this device keeps messages and files. Older ones are deleted at once.
    ///
    /// Unread and undelivered messages stay. The other side keeps its copies: see `timer`.
    #[derive(Args)]
    #[traits(is_long = true)]
    async fn Retention(
        client: &Client,
        /// Age from which messages are deleted, such as 30d or 52w (at least 1d), or off. In JSON:
        /// seconds, or 0.
        #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
        messages: Option<u32>,
        /// The same for files. Their messages stay.
        #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
        files: Option<u32>,
    ) -> OneOf<RetentionAges> {
        if messages.iter().chain(&files).any(|it| (1..MIN_RETENTION_SECONDS).contains(it)) {
            return Err(ClientError::ShortRetention);
        }
        let messenger = client.messenger().await?;
        let old = messenger.retention()?;
        let new = conversation::Retention {
            messages_seconds: messages.unwrap_or(old.messages_seconds),
            files_seconds: files.unwrap_or(old.files_seconds),
        };
        if new != old {
            messenger.set_retention(new).await?;
        }
        Ok(RetentionAges { messages: new.messages_seconds, files: new.files_seconds }.into())
    }

    /// Ages in seconds from which this device deletes; 0 for never.
    fn RetentionAges(messages: u32, files: u32) -> String {
        let [messages, files] =
            [messages, files].map(|it| duration(*it).unwrap_or_else(|| t!("no-limit")));
        t!("retention", messages, files)
    }

    /// Gives unused space back, and overwrites what is left of deleted messages and files.
    ///
    /// An SSD, a snapshot or a backup can keep such remains all the same, encrypted. This needs
    /// room for a copy of the messages.
    #[derive(Args)]
    #[traits(is_long = true)]
    async fn Compact(client: &Client) -> OneOf<Phrase> {
        let (messenger, store) =
            (client.messenger().await?, client.internal().profile().store_file());
        let files = [store.with_added_extension("wal"), store];
        let taken =
            || size(files.iter().flat_map(|it| it.metadata()).map(|it| it.blocks() * 512).sum());
        let before = taken();
        messenger.compact().await?;
        Ok(phrase!("compacted", before, after = taken()).into())
    }

    /// Writes the history to a new file, by its absolute path. The format `age` needs a passphrase.
    #[traits(is_long = true, has_path = true)]
    async fn Export(
        client: &Client,
        path: PathBuf,
        format: ExportFormat,
        #[schemars(with = "Option<String>")] passphrase: Option<Secret>,
    ) -> OneOf<Exported> {
        let (messenger, owner) = (client.messenger().await?, client.link().await?);
        let written = blocking(move || match format {
            ExportFormat::Age => export::encrypted(
                &messenger,
                &owner,
                &path,
                &Password::new(passphrase.as_ref().map_or("", |it| &it.0))?,
            ),
            _ if passphrase.is_some() => Err(ClientError::PlainFormat),
            ExportFormat::Jsonl => export::json_lines(&messenger, &path),
            ExportFormat::Html => export::html(&messenger, &owner, &path),
        });
        written.await.map(Into::into)
    }

    /// Adds what is missing here from an export in the format `age`.
    #[traits(is_long = true, has_path = true)]
    async fn Import(
        client: &Client,
        path: PathBuf,
        #[schemars(with = "String")] passphrase: Secret,
    ) -> OneOf<Imported> {
        let (messenger, own) = (client.messenger().await?, client.link().await?);
        let (accounts, passphrase) = (client.own_accounts().await?, Password::new(&passphrase.0)?);
        let import = move || export::import(&messenger, &own, &accounts, &path, &passphrase);
        blocking(import).await.map(Into::into)
    }

    /// Writes the whole profile to a new file.
    #[traits(is_long = true, has_path = true)]
    async fn Backup(
        client: &Client,
        path: PathBuf,
        #[schemars(with = "String")] passphrase: Secret,
    ) -> OneOf<Phrase> {
        let (profile, messenger, owner) =
            (client.internal().profile().clone(), client.messenger().await?, client.link().await?);
        let done = phrase!("backed-up", path = path.display());
        blocking(move || {
            backup::write(&profile, &messenger, &owner, &path, &Password::new(&passphrase.0)?)
        })
        .await?;
        Ok(done.into())
    }
);

/// Format of an export.
#[derive(Debug, Clone, Copy, PartialEq, ValueEnum, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum ExportFormat {
    /// Encrypted, with contacts and files. For `import`, or for `age -d FILE | tar x`.
    Age,
    /// Unencrypted: one message on each line, as JSON.
    Jsonl,
    /// Unencrypted: a page to read.
    Html,
}

impl Reply for Exported {
    fn text(&self) -> String {
        let Exported { messages, files, disappearing, .. } = *self;
        let path = self.path.display();
        let mut lines = vec![match self.encrypted {
            true => t!("exported", path, messages, files),
            false => t!("exported-plain", path, messages),
        }];
        lines.extend((disappearing > 0).then(|| t!("exported-without", disappearing)));
        lines.extend(self.unreadable.iter().map(|number| t!("exported-unreadable", number)));
        lines.join("\n")
    }
}

impl Reply for Imported {
    fn text(&self) -> String {
        let mut lines = vec![t!("imported", messages = self.messages, files = self.files)];
        lines.extend((self.changed > 0).then(|| t!("imported-changed", count = self.changed)));
        lines.extend((self.kept > 0).then(|| t!("imported-kept", count = self.kept)));
        lines.extend(self.has_retention.then(|| t!("imported-retention")));
        lines.extend(self.other_keys.iter().map(|who| t!("imported-other-key", who)));
        lines.join("\n")
    }
}
