//! Requests about files.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use telegraph_sdk::local_file::parse_path;

use crate::commands::request::arguments::{MessageRef, Outgoing};

/// Request about a file. On the socket, paths are absolute, and no request waits for a transfer.
#[derive(Debug, Clone, PartialEq, Subcommand, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum FileCommand {
    /// Lists the newest 40 files with their numbers and states.
    List {
        /// Shows older messages: the newest below this number.
        #[arg(long, value_name = "NUMBER")]
        before: Option<u64>,
    },
    /// Copies a file into the profile, and offers it. Then stay online: `run`, or `files wait`.
    Send(NewFile),
    /// Accepts a file or ends your pause, and shows the progress. It continues where it stopped.
    #[command(visible_alias = "resume")]
    Accept {
        /// Number or id of the message.
        message: MessageRef,
        /// Returns at once, and leaves the transfer to `telegraph run`.
        #[arg(long)]
        #[serde(default)]
        background: bool,
    },
    /// Pauses a transfer in either direction, until `files resume`.
    Pause(FileRef),
    /// Stays online and shows the progress until a transfer is over, without a time limit.
    Wait(FileRef),
    /// Writes a complete file in the clear. Nothing is overwritten, opened or run.
    Save {
        /// Number or id of the message.
        message: MessageRef,
        /// New file, or a folder in which the file gets its own name.
        #[arg(value_parser = parse_path)]
        path: PathBuf,
    },
    /// Draws a picture in the terminal: PNG, JPEG, GIF or WebP.
    Show(FileRef),
    /// Declines or withdraws a file, and deletes it from the profile. Its message stays.
    #[command(visible_alias = "decline")]
    Remove(FileRef),
}

#[derive(Debug, Clone, PartialEq, Args, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FileRef {
    /// Number or id of the message.
    pub message: MessageRef,
}

#[derive(Debug, Clone, PartialEq, Args, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NewFile {
    /// Username of the recipient.
    pub(super) username: String,
    /// File to send. It is sent as it is, with any place and time that a photo contains.
    #[arg(value_parser = parse_path)]
    path: PathBuf,
    /// Text that goes with it.
    #[arg(long, value_name = "TEXT")]
    caption: Option<String>,
    /// Id of the message, a UUID of version 7. Repeating this with the same id offers the file
    /// once.
    #[arg(long, value_name = "UUID")]
    id: Option<String>,
}

impl From<NewFile> for Outgoing {
    fn from(NewFile { username, path, caption, id }: NewFile) -> Self {
        Self {
            id,
            to: username,
            text: caption.unwrap_or_default(),
            file: Some(path),
            ..Self::default()
        }
    }
}
