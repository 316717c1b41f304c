//! Commands against the loss of a password, a history or a machine.

use std::path::PathBuf;

use clap::builder::BoolishValueParser;
use clap::{Args, Subcommand};
use telegraph_interface::commands::storage::ExportFormat;
use telegraph_sdk::client::recovery::KeyChoice;
use telegraph_sdk::internal::local_file::parse_path;

#[derive(Debug, Clone, Subcommand)]
pub(crate) enum Safekeeping {
    /// Replaces a forgotten or stolen password, with the recovery code. Prints a new code, once.
    ///
    /// All other sessions end. If another device may have your key, you get a new one. Messages and
    /// contacts in the profile stay. A new profile has none, and needs --invitation, or --manager
    /// and --ca as for `login`. If this is interrupted, repeat it in the same profile.
    Recover(Recovery),
    /// Writes your history to a file: encrypted, or as JSON Lines or HTML.
    ///
    /// Requests, drafts, disappearing messages and the account's key are left out. It needs no
    /// session, so it also works after your login on a new device.
    Export {
        #[command(flatten)]
        archive: Archive,
        /// Format. It is age unless the name ends in .jsonl or .html.
        #[arg(long, value_enum)]
        format: Option<ExportFormat>,
    },
    /// Adds the contacts, messages and files of an encrypted export of yours that are missing here.
    ///
    /// They stand where they happened. Messages that are here take later edits, reactions and read
    /// marks, and deletions for both. Importing twice adds nothing twice.
    Import(Archive),
    /// Writes the whole profile to an encrypted file, for `restore`. Works beside `run`.
    Backup(Archive),
    /// Turns a backup into a new profile, on this or another machine. Then run `login`.
    ///
    /// The profile must have no account yet: choose one with --profile. It lacks all that happened
    /// after the backup.
    Restore(Archive),
}

#[derive(Debug, Clone, Args)]
pub(crate) struct Recovery {
    /// Username of the account; optional in a profile that has one.
    pub(crate) username: Option<String>,
    /// Reads the recovery code from a file instead of prompting for it.
    #[arg(long, value_name = "FILE", env = "TELEGRAPH_CODE_FILE")]
    pub(crate) code_file: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) new: NewPassword,
    /// Finds the server by any invitation link to it, even a used one.
    #[arg(long, value_name = "LINK")]
    pub(crate) invitation: Option<String>,
}

#[derive(Debug, Clone, Args)]
pub(crate) struct PasswordChange {
    /// Reads the recovery code from a file, if a new key needs it.
    // A variable that is set for `recover` must not use up the code in a script that expects none.
    #[arg(long, value_name = "FILE")]
    pub(crate) code_file: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) new: NewPassword,
}

#[derive(Debug, Clone, Args)]
pub(crate) struct NewPassword {
    /// Reads the new password from a file.
    #[arg(long, value_name = "FILE", env = "TELEGRAPH_NEW_PASSWORD_FILE")]
    pub(crate) new_password_file: Option<PathBuf>,
    /// Replaces your key even if no other device is known to have it, to shut out a thief. Your
    /// name stays, and so does all that is in this profile.
    #[arg(long)]
    new_key: bool,
    /// Keeps your key. Contacts notice nothing, and other devices that have it can still write in
    /// your name.
    #[arg(long, conflicts_with = "new_key")]
    keep_key: bool,
}

impl NewPassword {
    pub(crate) fn key_choice(&self) -> KeyChoice {
        KeyChoice::of(self.new_key, self.keep_key)
    }
}

#[derive(Debug, Clone, Args)]
pub(crate) struct Deletion {
    /// Skips the confirmation prompt.
    #[arg(long, env = "TELEGRAPH_YES", value_parser = BoolishValueParser::new())]
    pub(crate) yes: bool,
    /// Asks for the recovery code, and deletes for ever at once.
    #[arg(long = "final")]
    pub(crate) is_final: bool,
    /// Reads the recovery code from a file. Implies --final.
    // A variable that is set for `recover` must not make a deletion final.
    #[arg(long, value_name = "FILE")]
    pub(crate) code_file: Option<PathBuf>,
}

#[derive(Debug, Clone, Args)]
pub(crate) struct Archive {
    /// File that `export` writes for `import`, or `backup` for `restore`. It is never overwritten.
    #[arg(value_parser = parse_path)]
    pub(crate) file: PathBuf,
    /// Reads the passphrase from a file instead of prompting. You choose it when the export or the
    /// backup is written, and nothing can replace it.
    #[arg(long, value_name = "FILE")]
    pub(crate) passphrase_file: Option<PathBuf>,
}
