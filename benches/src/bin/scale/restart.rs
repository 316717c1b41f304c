//! Restart of a member in a process of its own, and the size of its view before and after
//! deletions.

use std::error::Error;
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use identity_store::IdentityStore;
use raft_core::membership::{Member, cluster_id};
use raft_core::{Config, NodeBuilder, ReadLevel};
use rustix::fs::{Advice, fadvise};
use serde::{Deserialize, Serialize};
use telegraph_benches::{Population, Usage};

use crate::growth::{Figures, Step};

/// Number of accounts that are read before the memory is measured again.
const READS: u64 = 100_000;

/// The only voter of a cluster, which has ended.
#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct Stopped {
    pub(crate) view: PathBuf,
    pub(crate) data_dir: PathBuf,
    pub(crate) address: String,
    pub(crate) accounts: u64,
    /// Way in which it has ended, for the names of figures.
    pub(crate) after: String,
    /// Whether half of the accounts are deleted at the end.
    pub(crate) deletes: bool,
}

/// Starts the member as after a reboot.
pub(crate) async fn measure(stopped: &Stopped) -> Result<Figures, Box<dyn Error>> {
    let members = vec![Member::new(1, stopped.address.clone())];
    let (id, data_dir) = (*cluster_id(&members).as_bytes(), stopped.data_dir.clone());
    let config =
        Config { node_id: 1, data_dir, members, allow_plaintext: true, ..Config::default() };
    let config = Config { snapshot_after_entries: 1 << 40, ..config };
    let megabytes = |bytes: u64| bytes as f64 / 1e6;
    let memory = || Usage::of(&[std::process::id()]).map(|usage| megabytes(usage.resident_bytes));
    evict(&stopped.view)?;
    evict(&stopped.data_dir)?;
    let (step, began) = (Step::begin()?, Instant::now());
    let (store, reader) = IdentityStore::open_lazily(&stopped.view, id)?;
    let opened = began.elapsed().as_secs_f64() * 1e3;
    let node = NodeBuilder::from(config).start_on_disk(store).await?;
    node.wait_for_read(ReadLevel::Linearizable, Duration::from_secs(900)).await?;
    let read = |person| -> Result<_, Box<dyn Error>> {
        Ok(reader.account(&Population::account_id(person))?.ok_or("an account is missing")?)
    };
    read(0)?;
    let mut figures = step.end(&format!("first answer after {}", stopped.after))?;
    figures.push(("opening the view for that, ms".into(), opened));
    reader.verify(|| true)?;
    figures.push(("all verified, ms from the start".into(), began.elapsed().as_secs_f64() * 1e3));
    figures.push(("memory then, MB".into(), memory()?));
    (0..READS).try_for_each(|number| read(number * 7919 % stopped.accounts).map(drop))?;
    figures.push(("memory after 100,000 reads, MB".into(), memory()?));
    assert_eq!(reader.rebuilds() + node.status().rebuilds, 0, "the view was kept");
    node.shutdown().await?;
    drop((node, reader));

    let step = Step::begin()?;
    let (mut store, reader) = IdentityStore::open_lazily(&stopped.view, id)?;
    figures.extend(step.end("view opened again")?);
    if !stopped.deletes {
        return Ok(figures);
    }
    let full = reader.size()?;
    Population::delete(&mut store, stopped.accounts / 2)?;
    let half = reader.size()?;
    reader.compact(|| true)?;
    let sizes = [
        ("data, MB", full.live_bytes),
        ("view's files, MB", full.disk_bytes),
        ("data after half is deleted, MB", half.live_bytes),
        ("files then, MB", half.disk_bytes),
        ("files after a compaction, MB", reader.size()?.disk_bytes),
    ];
    figures.extend(sizes.map(|(name, bytes)| (name.to_owned(), megabytes(bytes))));
    Ok(figures)
}

/// Removes all files below a path from the page cache. Otherwise chance decides which are in it.
fn evict(path: &Path) -> io::Result<()> {
    if path.is_dir() {
        return path.read_dir()?.try_for_each(|entry| evict(&entry?.path()));
    }
    let file = File::open(path)?;
    file.sync_data()?;
    Ok(fadvise(&file, 0, None, Advice::DontNeed)?)
}
