//! This client's copy of the key log: read from any manager, and believed as far as the managers
//! on the roster have signed it. All methods are cancel safe.

pub(super) mod chain;
mod download;
mod files;
#[cfg(feature = "fuzzing")]
pub(crate) mod fuzzing;
mod index;

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use prost::Message as _;
use telegraph_proto::account::Username;
use telegraph_proto::identity::Testimony;
use telegraph_proto::key_log::{Checkpoint, Entry, Head, MAX_ENTRIES};
use telegraph_proto::rest::KeyCheckpoint;
use telegraph_proto::roster::{MAX_BYTES, MAX_MANAGERS, Roster};
use tokio::time::{Instant, timeout_at};

use crate::directory::key_log::chain::Chain;
use crate::directory::key_log::download::Download;
use crate::directory::managers::ManagerClient;
use crate::directory::managers::keys::Source;
use crate::event::keys::{KeyStatus, KeyWarning};
use crate::event::{ClientEvent, EventSender};
use crate::profile::Profile;

/// Time for which one manager's entries are read before another gets its turn.
pub(super) const READING_TIME: Duration = Duration::from_secs(60);

/// Time of a failed reading after which the shortest logs are read first.
const STALLING_TIME: Duration = Duration::from_secs(2);

/// Copy of the log, and the warnings that came of it. Lock order: `copy`, `warnings`.
pub(crate) struct KeyLog {
    managers: ManagerClient,
    cluster_id: [u8; 16],
    events: EventSender,
    profile: Weak<Profile>,
    /// `None` before its first use.
    copy: Mutex<Option<Held>>,
    /// Entries from an index on that no checkpoint covers yet. Locked while they are read.
    unsigned: tokio::sync::Mutex<(u64, Vec<Entry>)>,
    warnings: Mutex<BTreeSet<KeyWarning>>,
}

struct Held {
    chain: Chain,
    /// Roster by which the chain is judged, and the highest version so far.
    roster: Option<Arc<Roster>>,
    roster_version: u64,

    /// Summary of what was last saved.
    saved: [u64; 5],
}

impl KeyLog {
    pub(super) fn new(
        managers: ManagerClient,
        cluster_id: [u8; 16],
        events: EventSender,
        profile: Weak<Profile>,
    ) -> Self {
        let (copy, unsigned, warnings) = Default::default();
        Self { managers, cluster_id, events, profile, copy, unsigned, warnings }
    }

    /// Runs `work` on the chain, and saves what it has changed. Returns `None` without a roster.
    pub(super) fn with<T>(&self, work: impl FnOnce(&mut Chain, &Roster) -> T) -> Option<T> {
        let mut copy = self.copy.lock().unwrap_or_else(PoisonError::into_inner);
        let roster = self.managers.roster().filter(|it| it.body().cluster_id == self.cluster_id)?;
        let held = copy.get_or_insert_with(|| {
            let loaded = self.profile.upgrade().and_then(|it| files::load(&it));
            let (chain, roster_version) = loaded.unwrap_or_default();
            Held {
                roster: None,
                saved: summary(&chain, &roster, roster_version),
                roster_version,
                chain,
            }
        });
        if held.roster.as_ref().is_none_or(|it| !Arc::ptr_eq(it, &roster)) {
            held.roster = Some(roster.clone());
            self.change_roster(held, &roster);
        }
        let result = work(&mut held.chain, &roster);
        let index = held.chain.next_index();
        let now = summary(&held.chain, &roster, held.roster_version);
        if (now != held.saved || index.is_some())
            && let Some(profile) = self.profile.upgrade()
        {
            held.saved = now;
            if let Err(error) = files::save(&profile, &mut held.chain, &roster, index) {
                tracing::debug!(%error, "the key log was not saved");
            }
        }
        if let Some((_, witness)) = &held.chain.contradiction {
            self.warn(KeyWarning::Split(witness.clone()), true);
        }
        let oversized = held.chain.ahead().filter(|it| it.head.size > MAX_ENTRIES).count();
        self.warn(KeyWarning::TooLarge, oversized >= roster.majority());
        Some(result)
    }

    fn change_roster(&self, held: &mut Held, roster: &Roster) {
        let is_restarted =
            held.chain.size() > 0 && !held.chain.signed().any(|it| roster.covers(it));
        // The authority has settled the matter, and our copy may be the false one.
        if held.chain.contradiction.is_some() && held.roster_version < roster.body().version {
            held.chain = Chain::default();
            self.warnings().retain(|it| !matches!(it, KeyWarning::Split(_)));
        }
        held.chain.restrict_to(roster);

        held.roster_version = held.roster_version.max(roster.body().version);
        self.warn(KeyWarning::Restarted, is_restarted);
    }

    /// Reads the managers' checkpoints until a majority has signed and `is_enough` holds, or none
    /// is left. Returns whether a majority has signed.
    pub(super) async fn ask_majority(
        &self,
        is_enough: impl Fn(&mut Chain, &Roster) -> bool,
    ) -> bool {
        let (mut answers, mut signers) =
            (self.managers.get_each(&["keys", "checkpoint"]), BTreeSet::new());
        let mut direct = BTreeSet::new();
        let is_majority = |signers: &BTreeSet<_>| {
            self.managers.roster().is_some_and(|it| signers.len() >= it.majority())
        };
        let mut rest: Vec<(Source, KeyCheckpoint)> = Vec::new();
        while let Some((source, answer)) = answers.next().await.or_else(|| rest.pop()) {
            let begun = Instant::now();
            let (read, is_complete) = self.read_up_to(&source, &answer).await;
            let own = Checkpoint::verify(&answer.checkpoint.0).map(|it| it.signer);
            direct.extend(own.filter(|it| read.contains(it)));
            signers.extend(read);
            // A manager that stalls must not get the next turns too, under other addresses.
            if !is_complete && begun.elapsed() > STALLING_TIME {
                while let Some(next) = answers.next().await {
                    rest.push(next);
                }
                rest.sort_by_cached_key(|it| {
                    Reverse(Checkpoint::verify(&it.1.checkpoint.0).map(|it| it.head.size))
                });
            }
            // One manager may pass on old checkpoints to hide a change of key, so those do not end
            // the wait for the others' own answers.
            if is_majority(&direct) && self.with(&is_enough) == Some(true) {
                break;
            }
        }
        is_majority(&signers)
    }

    /// Takes the checkpoints in one manager's answer, with the entries up to them. Returns the
    /// signers that count, and whether all could be read.
    pub(super) async fn read_up_to(
        &self,
        source: &Source,
        answer: &KeyCheckpoint,
    ) -> (Vec<[u8; 32]>, bool) {
        self.managers.offer_roster(&answer.roster.0, &self.cluster_id);
        let all = answer.others.iter().take(MAX_MANAGERS).chain([&answer.checkpoint]);
        let mut all = Vec::from_iter(all.filter_map(|it| Checkpoint::verify(&it.0)));
        all.retain(|it| self.managers.roster().is_some_and(|roster| roster.covers(it)));
        // One manager's claim of a long log must not keep the others from counting.
        all.sort_by_key(|it| it.head.size);
        let (mut signers, end) = (Vec::new(), Instant::now() + READING_TIME);
        for signed in &all {
            signers.extend(self.read_one(source, *signed, end).await);
        }
        let is_complete = signers.len() == all.len();
        (signers, is_complete)
    }

    async fn read_one(
        &self,
        source: &Source,
        signed: Checkpoint,
        end: Instant,
    ) -> Option<[u8; 32]> {
        if self.with_covered(&signed, |chain| chain.compare(signed, None))? {
            return Some(signed.signer);
        }
        if signed.head.size <= MAX_ENTRIES {
            let mut unsigned = self.unsigned.lock().await;
            let _ = timeout_at(end, Box::pin(self.download(source, signed, &mut unsigned))).await;
        }
        self.with_covered(&signed, |chain| chain.compare(signed, None))?.then_some(signed.signer)
    }

    async fn download(
        &self,
        source: &Source,
        to: Checkpoint,
        unsigned: &mut (u64, Vec<Entry>),
    ) -> Option<()> {
        let is_open = |chain: &mut Chain, roster: &Roster| {
            roster.covers(&to) && !chain.compare(to, None) && chain.confirmed(roster) < to.head.size
        };
        let start = self.with(|chain, roster| is_open(chain, roster).then(|| chain.size()))??;
        let download = Download::new(self.profile.clone(), &to, start);
        if unsigned.0 != start || unsigned.1.is_empty() {
            *unsigned = (start, download.load().unwrap_or_default());
        }
        if start < to.head.size {
            self.fill(source, start..to.head.size, &mut unsigned.1, Some(&download)).await?;
            download.remove();
            let entries = std::mem::take(&mut unsigned.1);
            if self.with_covered(&to, |chain| chain.extend(&entries, to))? {
                return Some(());
            }
        }
        // Either the entries are false, or that manager has another past. Only all of it shows.
        let mut entries = Vec::new();
        self.fill(source, 0..to.head.size, &mut entries, None).await?;
        (Head::default().after(&entries) == to.head).then_some(())?;
        self.with(|chain, roster| {
            if is_open(chain, roster) {
                chain.adopt(&entries, to, roster);
            }
        })
    }

    /// Completes `entries`, which begin at the start of `range`.
    async fn fill(
        &self,
        source: &Source,
        range: std::ops::Range<u64>,
        entries: &mut Vec<Entry>,
        download: Option<&Download>,
    ) -> Option<()> {
        let count = (range.end - range.start) as usize;
        while entries.len() < count {
            let known = entries.len();
            entries.extend(self.managers.key_page(source, range.start + known as u64).await?);
            if entries.len() < count
                && let Some(Err(error)) = download.map(|it| it.save(entries, known))
            {
                tracing::debug!(%error, "the download of the key log was not saved");
            }
        }
        entries.truncate(count);
        Some(())
    }

    fn with_covered<T>(
        &self,
        signed: &Checkpoint,
        work: impl FnOnce(&mut Chain) -> T,
    ) -> Option<T> {
        self.with(|chain, roster| roster.covers(signed).then(|| work(chain)))?
    }

    /// Returns an encoded `Testimony`; nothing without a roster.
    pub(super) fn testimony(&self) -> Vec<u8> {
        self.with(|chain, roster| files::testimony(chain, roster).encode_to_vec())
            .unwrap_or_default()
    }

    /// Compares a contact's testimony with this copy. What is not signed is ignored.
    pub(super) fn hear(&self, from: &Username, encoded: &[u8]) {
        let heard = Some(encoded).filter(|it| it.len() <= 2 * MAX_BYTES).map(Testimony::decode);
        let Some(Ok(heard)) = heard else { return };
        self.managers.offer_roster(&heard.roster, &self.cluster_id);
        self.with(|chain, roster| {
            let all =
                heard.checkpoints.iter().take(MAX_MANAGERS).filter_map(|it| Checkpoint::verify(it));
            for signed in all.filter(|it| roster.covers(it)) {
                chain.compare(signed, Some(from.clone()));
            }
        });
    }

    /// Records whether a warning holds, and reports it if that is new.
    pub(super) fn warn(&self, warning: KeyWarning, holds: bool) {
        if !holds {
            self.warnings().remove(&warning);
        } else if self.warnings().insert(warning.clone()) {
            self.events.send(ClientEvent::KeyWarning(warning));
        }
    }

    pub(crate) fn status(&self) -> KeyStatus {
        let known = self.with(|chain, roster| KeyStatus {
            roster_version: Some(roster.body().version),
            is_strict: roster.body().is_strict,
            confirmed: chain.confirmed(roster),
            warnings: Vec::new(),
        });
        KeyStatus {
            warnings: self.warnings().iter().cloned().collect(),
            ..known.unwrap_or_default()
        }
    }

    fn warnings(&self) -> MutexGuard<'_, BTreeSet<KeyWarning>> {
        self.warnings.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl std::fmt::Debug for KeyLog {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("KeyLog").finish_non_exhaustive()
    }
}

/// Returns the facts whose change is worth a sync. Of the time, these are five minutes.
fn summary(chain: &Chain, roster: &Roster, version: u64) -> [u64; 5] {
    let time = chain.signed_unix_ms(roster) / 300_000;
    [version, chain.size(), chain.confirmed(roster), time, chain.contradiction.is_some().into()]
}
