//! Restores a backup into a temporary node, which no other process can call.

use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use futures_util::future::BoxFuture;
use raft_core::membership::Member;
use raft_core::offline::restore::{Restore, restore};
use raft_core::{Config, Node, NodeBuilder, ReadLevel};
use tokio::task::spawn_blocking;

use crate::backup::restore::contents::Content;
use crate::certs::generate_authority;
use crate::cli::signals::Signals;
use crate::program::Program;

/// More entries or bytes than any backup has.
const ALL: u64 = 1 << 50;

/// A restored data directory, on which a program starts its state machine.
#[derive(Debug)]
pub struct Trial {
    pub builder: NodeBuilder,
    /// A temporary directory for the state machine's own files.
    pub directory: PathBuf,
}

/// A program's way to start a trial, [wait](applied) for it and halt it. It may describe the state.
pub type Load<'a> = &'a (dyn Fn(Trial) -> BoxFuture<'a, Result<Option<Content>>> + Sync);

/// Restores a plain backup below `room`, runs `work` with it, and deletes it.
pub async fn run<T, F: Future<Output = Result<T>>>(
    program: Program,
    backup: &Path,
    room: &Path,
    work: impl FnOnce(Trial) -> F,
) -> Result<T> {
    // A signal must not leave a copy of the data behind.
    let mut signals = Signals::listen()?;
    let scratch = tempfile::Builder::new()
        .permissions(Permissions::from_mode(0o700))
        .tempdir_in(room)
        .context("failed to create a temporary directory; set TMPDIR to one with enough room")?;

    // The only member is never called, and listens at a free port of the loopback address.
    let members = vec![Member::new(1, "127.0.0.1:7000")];
    let copy =
        Restore { data_dir: scratch.path().join("raft-data"), node_id: 1, members, attempt: 0 };
    let config = Config {
        node_id: copy.node_id,
        members: copy.members.clone(),
        data_dir: copy.data_dir.clone(),
        tls: Some(generate_authority(program)?.issue(&[])?),
        snapshot_after_entries: ALL,
        snapshot_after_bytes: ALL,
        // It would only warn of elections, which a sole member never loses.
        disk_check: false,
        // Nobody calls it, and the default would warn of a low limit of open files.
        max_connections: 8,
        ..Config::default()
    };
    let backup = backup.to_owned();
    spawn_blocking(move || restore(&backup, &copy)).await??;

    let builder = NodeBuilder::from(config)
        .configure(|config| config.internal.no_timers = true)
        .configure(|config| config.internal.is_temporary = true)
        .keep_reply_bytes(ALL);
    tokio::select! {
        done = Box::pin(work(Trial { builder, directory: scratch.path().into() })) => done,
        () = signals.stop() => bail!("the command was interrupted, so its output is incomplete"),
    }
}

/// Waits until the node of a trial has applied the whole backup.
pub async fn applied(node: &Node) -> Result<()> {
    node.wait_for_read(ReadLevel::Linearizable, Duration::from_hours(24)).await?;
    Ok(())
}
