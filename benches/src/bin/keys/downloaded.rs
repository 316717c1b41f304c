//! Start and lookups of a client that has downloaded the whole key log, for two sizes of the log.
//!
//! Only a few entries have an account at the managers. The others are hashes of numbers, which a
//! client cannot tell from real entries, and which take no signatures to make.

use std::io::{self, Write as _};
use std::path::Path;
use std::time::Instant;

use anyhow::{Context as _, Result, bail, ensure};
use identity_store::IdentityStore;
use prost::Message as _;
use raft_core::error::{MachineError, StartError};
use raft_core::membership::cluster_id;
use raft_core::state_machine::OnDiskStateMachine as _;
use raft_core::{Config, Node, NodeBuilder};
use sha2::{Digest as _, Sha256};
use telegraph_benches::{Population, median};
use telegraph_proto::identity::KeyLogRecord;
use telegraph_sdk::{Client, Options, Password, Username};

use crate::contacts::{PASSWORD, log_in, register};
use crate::site::{DEADLINE, Site, backup_with};

/// Names of the times of a round.
const CASES: [&str; 3] = ["start", "lookup with key confirmation", "check of all pinned keys"];

/// Number of accounts that the client looks up in each round.
const CONTACTS: u64 = 9;

/// Measures both sizes in alternation, and prints a Markdown table.
pub(crate) async fn run(sizes: &[u64], managers: u64, rounds: u64, parent: &Path) -> Result<()> {
    let &[first, second] = sizes else {
        bail!("--downloaded takes two sizes, for example --downloaded 10000,1000000");
    };
    let mut sides = Vec::new();
    for &size in sizes {
        let directory = tempfile::tempdir_in(parent)?;
        let (site, options) = Box::pin(prepare(size, managers, directory.path())).await?;
        sides.push((site, options, directory));
    }
    let mut times = CASES.map(|_| [Vec::new(), Vec::new()]);
    for side in (0..rounds as usize).flat_map(|it| [it % 2, 1 - it % 2]) {
        let measured = Box::pin(round(&sides[side].1, sizes[side])).await?;
        for (all, ms) in times.iter_mut().zip(measured) {
            all[side].push(ms);
        }
    }
    let mut out = io::stdout();
    writeln!(out, "| median (range), ms | {first} accounts | {second} accounts | ratio |")?;
    writeln!(out, "|---|--:|--:|--:|")?;
    for (case, [left, right]) in CASES.iter().zip(&mut times) {
        let (left, right) = (cell(left)?, cell(right)?);
        writeln!(out, "| {case} | {} | {} | {:.2} |", left.1, right.1, right.0 / left.0)?;
    }
    for (site, ..) in &mut sides {
        site.cluster.halt(&Vec::from_iter(1..=managers as usize)).await;
    }
    Ok(())
}

/// Returns the median, and a text with the median and the range.
fn cell(times: &mut [f64]) -> Result<(f64, String)> {
    times.sort_by(f64::total_cmp);
    let middle = median(times).context("there was no round")?;
    Ok((middle, format!("{middle:.2} ({:.2} to {:.2})", times[0], times[times.len() - 1])))
}

/// Starts managers with a log of `size` entries, and lets a new profile download it.
async fn prepare(size: u64, managers: u64, parent: &Path) -> Result<(Site, Options)> {
    let view = tempfile::tempdir_in(parent)?;
    let start = async |config| start_padded(config, view.path(), size - CONTACTS - 1).await;
    let backup = Box::pin(backup_with(parent, start)).await?;
    let site = Box::pin(Site::start(&backup, managers, true)).await?;
    let (client, deadline) = (register(&site, "reader").await?, Instant::now() + DEADLINE);
    log_in(&client).await?;
    while Box::pin(client.check_keys()).await?.confirmed < size {
        ensure!(Instant::now() < deadline, "the client did not download {size} entries in time");
    }
    Box::pin(look_up(&client)).await?;
    client.go_offline().await?;
    Ok((site, client.options().clone()))
}

/// Returns the milliseconds of each of [`CASES`].
async fn round(options: &Options, size: u64) -> Result<[f64; 3]> {
    let began = Instant::now();
    let client = Client::open(options.clone())?;
    let opening = ms_since(began);
    client.unlock(&Password::new(PASSWORD)?).await?;
    let began = Instant::now();
    let confirmed = client.key_status().await?.confirmed;
    let start = opening + ms_since(began);
    ensure!(confirmed == size, "the profile has {confirmed} confirmed entries instead of {size}");

    // The first check also connects to the managers.
    Box::pin(client.check_keys()).await?;
    let lookup = Box::pin(look_up(&client)).await?;
    let began = Instant::now();
    Box::pin(client.check_keys()).await?;
    let check = ms_since(began);
    client.go_offline().await?;
    Ok([start, lookup, check])
}

/// Looks each contact up and confirms the key. Returns the median of the milliseconds.
async fn look_up(client: &Client) -> Result<f64> {
    let (messenger, mut times) = (client.messenger().await?, Vec::new());
    for person in 0..CONTACTS {
        let name: Username = format!("person-{person}").parse()?;
        let began = Instant::now();
        let found = Box::pin(messenger.recheck_key(&name)).await?;
        times.push(ms_since(began));
        let is_confirmed = messenger.pinned_key(&found).is_some_and(|it| !it.is_unconfirmed);
        ensure!(is_confirmed, "the key log did not confirm the key of {name}");
    }
    median(&times).context("there are no contacts")
}

fn ms_since(began: Instant) -> f64 {
    began.elapsed().as_secs_f64() * 1e3
}

/// Starts a member whose log has `padding` entries without an account, and then the contacts.
async fn start_padded(config: Config, view: &Path, padding: u64) -> Result<Node, StartError> {
    let id = *cluster_id(&config.members).as_bytes();
    let (mut store, _) = IdentityStore::open(view, id).map_err(MachineError::new)?;
    store.restore(&mut snapshot(id, padding).as_slice(), &[])?;
    Population::of(id).settle(&mut store, CONTACTS).map_err(MachineError::new)?;
    NodeBuilder::from(Config { keep_entries: 0, ..config }).start_on_disk(store).await
}

/// Returns a state with only a key log, in the format of `identity-store/src/snapshot.rs`.
fn snapshot(id: [u8; 16], size: u64) -> Vec<u8> {
    const KEY_PAGE: u8 = 6;
    const KEY_LOG: u8 = 7;
    let entries: Vec<[u8; 32]> =
        (0..size).map(|it| Sha256::digest(it.to_be_bytes()).into()).collect();
    let (mut bytes, mut digest) = ([&b"TGACCTS\0\0\0\0\x01"[..], &id].concat(), Sha256::new());
    let mut count = 0_u64;
    let mut put = |key: &[u8], value: &[u8]| {
        count += 1;
        bytes.push(1);
        bytes.extend((key.len() as u16).to_be_bytes());
        bytes.extend((value.len() as u32).to_be_bytes());
        for part in [key, value] {
            bytes.extend(part);
            digest.update((part.len() as u32).to_be_bytes());
            digest.update(part);
        }
    };
    for (number, page) in (0_u64..).zip(entries.chunks(16)) {
        put(&[&[KEY_PAGE][..], &number.to_be_bytes()].concat(), page.as_flattened());
    }
    put(&[KEY_LOG], &KeyLogRecord { size, cursor: Vec::new(), is_filled: true }.encode_to_vec());
    bytes.push(0);
    bytes.extend(count.to_be_bytes());
    bytes.extend_from_slice(&digest.finalize());
    bytes
}
