//! The manager's part in the commands that it shares with other services.

use std::io;
use std::path::Path;
use std::time::Duration;

use futures_util::future::BoxFuture;
use identity_store::{Command, IdentityStore, accounts_in_snapshot};
use raft_core::internal::contents::BackupContents;
use raft_core_ops::internal::admin::query::{self, LocalNode};
use raft_core_ops::internal::backup::restore::contents::{Content, counted};
use raft_core_ops::internal::backup::restore::trial::{self, Trial};
use raft_core_ops::internal::commands::particulars::{AuditLog, Particulars};
use rustix::process::geteuid;

use crate::admin::Act;
use crate::config::program::PROGRAM;
use crate::operator::overview;
use crate::storage::data_dir::VIEW;

pub const MANAGER: Particulars = Particulars {
    program: PROGRAM,
    content,
    audit_log: Some(AuditLog { file: "audit.log", record }),
    clock_consequence: "It ends the sessions and invitations, and erases the deleted accounts, \
        whose time runs out within the gap. It also rules out a rollback to a release before \
        0.1.1.",
    after_new_voters: Some("`roster renew`, so that clients count the present voters"),
    after_restore: Some(
        "When all vote, compare their keys and run `roster renew --force`. On one server, repeat \
         the set-up instead.",
    ),
    after_new_authority: "If they have a roster, then run `roster renew`. Clients learn the new CA \
        within minutes of being online, which may take weeks for all of them; those that miss it \
        need the file by hand.",
    voters_label: "voters    ",
    applied_column: 10,
    status_lines: overview::lines,
    status_json: overview::add_to_json,
};

/// Returns the manager that runs with a data directory. Each call may take `limit`.
pub(crate) fn node_at(data_dir: &Path, limit: Duration) -> LocalNode {
    LocalNode { program: PROGRAM, data_dir: data_dir.into(), limit }
}

/// Converts the answer of a manager that did not do what it was asked for.
pub fn refusal(status: tonic::Status) -> anyhow::Error {
    query::refusal(PROGRAM, &status)
}

/// Counts the accounts of a backup. That is an upper bound, because its log is not applied: a
/// registration in it may have been rejected, or undone by a deletion.
fn content(mut backup: BackupContents) -> anyhow::Result<Content> {
    if backup.is_typed() {
        return Ok(Content::Foreign("not a backup of managers".into()));
    }
    let mut accounts = match backup.image()?.map(|mut image| accounts_in_snapshot(&mut image)) {
        Some(Err(error)) => return Ok(Content::Foreign(error.to_string())),
        Some(Ok(count)) => count,
        None => 0,
    };
    while let Some(command) = backup.next_command()? {
        accounts += u64::from(matches!(Command::decode(&command), Ok(Command::Register { .. })));
    }
    Ok(match accounts {
        0 => Content::Empty("no accounts"),
        _ => Content::Data(format!("up to {}", counted(accounts, "account"))),
    })
}

/// Loads the backup of `backups --try-restore`, and counts its accounts exactly. It blocks.
pub fn load<'a>(
    Trial { builder, directory }: Trial,
) -> BoxFuture<'a, anyhow::Result<Option<Content>>> {
    Box::pin(async move {
        let builder = builder.configure(|it| it.readable_version = Command::NEWEST_VERSION);
        let lineage = *builder.prepare()?.as_bytes();
        let (store, reader) = IdentityStore::open(&directory.join(VIEW), lineage)?;
        let node = builder.start_on_disk(store).await?;
        trial::applied(&node).await?;

        let accounts = reader.counts()?.accounts;
        node.halt().await;
        Ok(Some(match accounts {
            0 => Content::Empty("no accounts"),
            _ => Content::Data(counted(accounts, "account")),
        }))
    })
}

fn record(data_dir: &Path, act: &'static str, subject: String) -> io::Result<()> {
    let act = Act::new(act, subject, Some(geteuid().as_raw()), Some(std::process::id()));
    act.record(data_dir, "done")
}
