//! Watches the key log for our own name and for all pinned ones. The whole log is read, so no
//! question reveals a contact until its key has changed.

use std::collections::{HashMap, HashSet};
use std::time::Duration;

use peer_messaging::{Messenger, MessengerError, PinnedKey};
use telegraph_proto::account::{AccountId, Username};
use telegraph_proto::key_log::{Checkpoint, Entry, Tag, key_tag, name_tag, tags};
use telegraph_proto::rest::KeyNews;
use telegraph_proto::roster::Roster;
use tokio::sync::watch::Receiver;
use tokio::time::{sleep, timeout};

use crate::directory::ManagerDirectory;
use crate::directory::clock::unix_ms;
use crate::directory::confirmation::STALE_MS;
use crate::directory::key_log::READING_TIME;
use crate::directory::key_log::chain::Chain;
use crate::directory::managers::keys::Source;
use crate::event::keys::KeyWarning;
use crate::profile::KEY_CURSOR;

/// Time between two readings. The managers take turns, so that none can hide an entry for long.
const INTERVAL: Duration = Duration::from_secs(300);

/// Shortest such time, however many strangers call.
const PAUSE: Duration = Duration::from_secs(2);

/// Age of the signatures from which all managers are asked, in milliseconds. Turns among five keep
/// them younger.
const MAJORITY_MS: u64 = 720_000;

/// Watcher for one messenger.
#[derive(Debug)]
pub(crate) struct KeyWatch {
    directory: ManagerDirectory,
    messenger: Messenger,
    username: Username,
    /// Present and former accounts of our user.
    own: Vec<AccountId>,
    turn: usize,
    /// Number of entries that were read, or are known to concern no pinned name.
    seen: u64,
}

/// Pins by the tags of their names.
type Pins = HashMap<Tag, Vec<PinnedKey>>;

impl KeyWatch {
    pub(crate) fn new(
        directory: ManagerDirectory,
        messenger: Messenger,
        username: Username,
        own: Vec<AccountId>,
    ) -> Self {
        Self { directory, messenger, username, own, turn: 0, seen: 0 }
    }

    /// Reads at intervals and when a stranger calls or a heartbeat hints at a pinned name, and
    /// soon again after a failure. Never ends.
    pub(crate) async fn run(mut self, mut is_read: bool) {
        let (mut pause, mut news) = (PAUSE, self.directory.managers.key_news());
        let strangers = self.directory.strangers.clone();
        loop {
            pause = if is_read { PAUSE } else { INTERVAL.min(pause * 2) };
            sleep(PAUSE).await;
            let rest = if is_read { INTERVAL } else { pause } - PAUSE;
            is_read = tokio::select! {
                _ = timeout(rest, strangers.notified()) => Box::pin(self.read(false)).await,
                Some(()) = self.wait_for_hint(&mut news) => Box::pin(self.read_at(0, false)).await,
            };
        }
    }

    /// Waits until a heartbeat's reply shows an entry that may be of a pinned name.
    async fn wait_for_hint(&mut self, replies: &mut Receiver<KeyNews>) -> Option<()> {
        loop {
            replies.changed().await.ok()?;
            let news = replies.borrow_and_update().clone();
            let Some(hints) = news.since(self.seen) else {
                // If the log cannot be read, as after a restore, this must not repeat at once.
                self.seen = news.size;
                return Some(());
            };
            if !hints.is_empty()
                && self.pins().await.keys().any(|it| hints.contains(&[it[0], it[1]]))
            {
                return Some(());
            }
            self.seen = news.size;
        }
    }

    /// Reads the new entries, and acts on them. Returns `false` if that should be repeated soon.
    pub(crate) async fn read(&mut self, asks_majority: bool) -> bool {
        self.turn += 1;
        self.read_at(self.turn - 1, asks_majority).await
    }

    async fn read_at(&mut self, turn: usize, asks_majority: bool) -> bool {
        let (managers, keys) = (&self.directory.managers, &self.directory.keys);
        let answer = managers.checkpoint(turn).await;
        if let Some((source, answer)) = &answer {
            keys.read_up_to(source, answer).await;
            self.seen = Checkpoint::verify(&answer.checkpoint.0).map_or(0, |it| it.head.size);
        }
        let pins = self.pins().await;
        if managers.roster().is_some() {
            // A standby's own checkpoint brings no entries, and the voters' may lag behind it.
            return Box::pin(self.review(&pins, asks_majority)).await == Some(true)
                && answer.is_some()
                && keys.with(|chain, _| chain.size()) >= Some(self.seen);
        }
        let Some((source, answer)) = answer else { return false };
        let Some(end) = Checkpoint::verify(&answer.checkpoint.0) else { return false };
        matches!(
            timeout(READING_TIME, Box::pin(self.skim(&source, end, &pins))).await,
            Ok(Some(()))
        )
    }

    /// Holds the newest confirmed key of each name against its pin.
    async fn review(&self, pins: &Pins, asks_majority: bool) -> Option<bool> {
        let keys = &self.directory.keys;
        let age_ms =
            |chain: &Chain, roster: &Roster| unix_ms().saturating_sub(chain.signed_unix_ms(roster));
        let names = Vec::from_iter(pins.keys().copied());
        let is_settled = |chain: &mut Chain, roster: &Roster| {
            let last = chain.find(&names).into_iter().map(|it| it.0).max();
            !chain.is_lost(roster) && last.is_none_or(|at| at < chain.confirmed(roster))
        };
        let is_current = keys.with(|chain, roster| {
            is_settled(chain, roster)
                && age_ms(chain, roster) < MAJORITY_MS
                && chain.ahead().count() == 0
        })?;
        if (asks_majority || !is_current) && self.directory.managers.cluster().await.is_ok() {
            keys.ask_majority(is_settled).await;
        }
        let (newest, mut is_done) = keys.with(|chain, roster| {
            let (found, confirmed) = (chain.find(&names), chain.confirmed(roster));
            // A roster's version is the second of its signature.
            let roster_age_ms = unix_ms().abs_diff(roster.body().version.saturating_mul(1000));
            keys.warn(KeyWarning::Stale, age_ms(chain, roster).min(roster_age_ms) >= STALE_MS);
            let signed = Vec::from_iter(found.iter().filter(|it| it.0 < confirmed).map(|it| it.1));
            (!chain.is_lost(roster)).then(|| (newest(&signed, pins), signed.len() == found.len()))
        })??;
        let own = newest.get(&self.tag(&self.username));
        keys.warn(KeyWarning::OwnName, own.is_some_and(|key| !self.is_own(key)));
        for (name, key) in &newest {
            let Some(first) = pins[name].first() else { continue };
            let same = pins[name].iter().find(|it| key_tag(&it.account_id) == *key);
            let mut is_explained = same.is_some();
            if same.is_none_or(|it| it.is_unconfirmed && !it.is_retired) {
                let found = self.messenger.recheck_key(&first.username).await;
                is_explained |= found.is_ok_and(|it| key_tag(&it) == *key);
            }
            is_done &= is_explained;
            keys.warn(KeyWarning::Unexplained(first.username.clone()), !is_explained);
        }
        Some(is_done)
    }

    /// Without a roster, entries prove nothing and are not kept. They only prompt a lookup.
    async fn skim(&self, source: &Source, end: Checkpoint, pins: &Pins) -> Option<()> {
        let directory = &self.directory;
        let saved =
            directory.profile.upgrade()?.read(KEY_CURSOR).ok().flatten().unwrap_or_default();
        let saved = saved.strip_prefix(&end.instance_id).and_then(|it| it.try_into().ok());
        let mut cursor =
            saved.map(u64::from_be_bytes).filter(|it| *it <= end.head.size).unwrap_or(0);
        let (mut asked, mut is_complete) = (HashSet::new(), true);
        while cursor < end.head.size {
            let page = directory.managers.key_page(source, cursor).await?;
            for (name, key) in newest(&page, pins) {
                if let Some(pin) = pins[&name].first()
                    && pins[&name].iter().all(|it| key_tag(&it.account_id) != key)
                    && asked.insert(name)
                    && !self.is_followed(pin).await
                {
                    is_complete = false;
                }
            }
            cursor = end.head.size.min(cursor + page.len() as u64);
            let saved = [&end.instance_id[..], &cursor.to_be_bytes()].concat();
            if is_complete {
                directory.profile.upgrade()?.write(KEY_CURSOR, &saved).ok()?;
            }
        }
        is_complete.then_some(())
    }

    /// Looks a name up. Returns `true` if its other key is accounted for.
    async fn is_followed(&self, pin: &PinnedKey) -> bool {
        match self.messenger.recheck_key(&pin.username).await {
            Ok(found) if found == pin.account_id => self.directory.has_predecessors(pin).await,
            Ok(_) => self.messenger.pinned_key(&pin.account_id).is_some_and(|it| it.is_retired),
            Err(error) => matches!(error, MessengerError::UnknownContact(_)),
        }
    }

    async fn pins(&self) -> Pins {
        let mut pins = Pins::from([(self.tag(&self.username), Vec::new())]);
        for pin in self.messenger.pinned_keys().await.unwrap_or_default() {
            pins.entry(self.tag(&pin.username)).or_default().push(pin);
        }
        pins
    }

    fn is_own(&self, key: &Tag) -> bool {
        self.own.iter().any(|it| key_tag(it) == *key)
    }

    fn tag(&self, username: &Username) -> Tag {
        name_tag(&self.directory.cluster_id, username)
    }
}

/// Returns the last key of each pinned name among the entries, apart from repeated ones.
fn newest(entries: &[Entry], pins: &Pins) -> HashMap<Tag, Tag> {
    let mut seen = HashSet::new();
    entries.iter().map(tags).filter(|it| pins.contains_key(&it.0) && seen.insert(*it)).collect()
}
