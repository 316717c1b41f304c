//! Backups outside the folders of histories: those of a plain schedule, and those made by hand.
//!
//! A copy gives a file a new date, so only its head or its name says when it was made.

use std::path::PathBuf;

use anyhow::Result;
use raft_core::offline::contents::BackupOrigin;
use tokio::task::spawn_blocking;

use crate::backup::choice::{Lineage, Span};
use crate::backup::encryption::Identity;
use crate::backup::inventory::parse_time;
use crate::backup::source::Input;

/// Length of a time in a name.
const TIME_BYTES: usize = 16;

pub(super) struct Loose {
    pub(super) file: PathBuf,
    pub(super) origin: Result<BackupOrigin>,
}

/// Reads the head of a backup.
pub(super) async fn origin_of(
    input: Result<Input>,
    identity: Option<Identity>,
) -> Result<BackupOrigin> {
    let input = input?;
    let reading = spawn_blocking(move || {
        let name = input.name.clone();
        Ok(BackupOrigin::of_stream(&mut input.decrypted(identity.as_ref())?, &name)?)
    });
    reading.await?
}

pub(super) fn lineage_of(origin: &BackupOrigin) -> Lineage {
    let summary = origin.summary();
    let is_restored = summary.lineage_id != summary.cluster_id;
    Lineage { id: summary.lineage_id.to_string(), is_restored }
}

impl Loose {
    /// A scheduled backup that cannot be read counts by its name, so that it is not passed over.
    pub(super) fn made_unix_ms(&self) -> Option<u64> {
        if let Ok(origin) = &self.origin {
            return Some(origin.time_unix_ms());
        }
        let name = self.file.file_name()?.to_str()?;
        name.split(['-', '.']).filter(|it| it.len() == TIME_BYTES).find_map(parse_time)
    }
}

/// Describes each backup that was read as a copy of its history.
pub(super) fn spans(all: &[Loose]) -> Vec<Span> {
    let read = Vec::from_iter(all.iter().filter_map(|it| Some((it, it.origin.as_ref().ok()?))));
    let describe = |(loose, origin): &(&Loose, &BackupOrigin)| {
        let summary = origin.summary();
        // A list of members leads to the same cluster id each time it is installed.
        let first_of_cluster = read.iter().position(|(_, other)| {
            other.summary().cluster_id == summary.cluster_id && !other.is_foreign_to(origin)
        });
        Span {
            paths: vec![loose.file.clone()],
            marks: first_of_cluster.iter().map(usize::to_string).collect(),
            lineage: Some(lineage_of(origin)),
            first: summary.last,
            first_unix_ms: summary.time_unix_ms,
            last: summary.last,
            last_unix_ms: summary.time_unix_ms,
            ..Span::default()
        }
    };
    read.iter().map(describe).collect()
}
