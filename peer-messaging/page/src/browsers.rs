//! Browsers that may use the remote web UI of a profile (`docs/using/remote-web-ui.md`).
//!
//! Each browser, and each pairing link that is not used yet, is a file in the profile's folder
//! `page-browsers`. The file is named by the hash of the browser's key or of the link's token. The
//! server reads it for every request, so these functions work with or without a running client.
//! They all block.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use raft_core_disk::{Disk as _, RealDisk};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use telegraph_interface::CommandError;
use telegraph_interface::text::escape::on_one_line;
use telegraph_interface::text::language::phrase;
use telegraph_sdk::error::ClientError;
use telegraph_sdk::local_file::failed;
use telegraph_sdk::profile::Profile;
use telegraph_sdk::unix_ms;
use telegraph_web::remote::RemoteUrl;

/// Maximum number of browsers and unused links together.
const MAX_BROWSERS: usize = 16;
const MAX_NAME_CHARACTERS: usize = 40;
const LINK_LIFETIME_MS: u64 = 10 * 60_000;
/// Number of attempts at the password that need no wait. A link has no more than these.
const FREE_ATTEMPTS: u32 = 5;
const ATTEMPT_INTERVAL_MS: u64 = 60_000;
/// Number of failed attempts in a row that revoke a browser.
const MAX_ATTEMPTS: u32 = 20;

type Result<T> = std::result::Result<T, CommandError>;

/// List of a profile's remote browsers.
#[derive(Debug, Clone)]
pub struct Browsers {
    profile: PathBuf,
    folder: PathBuf,
}

/// Paired browser, or link that waits for one. This is stored as JSON: only add, with defaults.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Browser {
    /// Name that it was given with its link.
    pub name: String,
    /// Account for which it was paired. It has no access to a later one in the same profile.
    pub username: String,
    /// False until the link is used.
    pub paired: bool,
    /// Time at which the link was made.
    pub created_unix_ms: u64,
    /// Time of its last request, to within a minute.
    pub last_used_unix_ms: Option<u64>,
    /// Number of attempts to unlock it since the last that succeeded.
    pub failed_attempts: u32,
    /// Time of the last attempt; 0 before the first.
    pub last_attempt_unix_ms: u64,
    /// Time without input after which it locks, if it has chosen one; 0 for never.
    pub lock_after_seconds: Option<u32>,
}

impl Browser {
    fn has_attempts_left(&self) -> bool {
        self.failed_attempts < if self.paired { MAX_ATTEMPTS } else { FREE_ATTEMPTS }
    }

    fn is_called(&self, name: &str) -> bool {
        self.name.to_lowercase() == name.trim().to_lowercase()
    }
}

impl Browsers {
    /// Returns the list of the profile in a directory. Creates nothing.
    pub fn of(profile: &Path) -> Self {
        Self { profile: profile.into(), folder: profile.join("page-browsers") }
    }

    /// Returns a secret link that pairs one browser within ten minutes, together with the password.
    /// It replaces an unused link or key of that name. `url` defaults to the one served last.
    ///
    /// Fails without an account or a URL, if the name is unfit or taken, or if the list is full.
    pub fn pair(&self, name: &str, url: Option<RemoteUrl>) -> Result<String> {
        let (name, username) = (name.trim(), self.username().ok_or(ClientError::NoAccount)?);
        if !(1..=MAX_NAME_CHARACTERS).contains(&name.chars().count())
            || name.contains(char::is_control)
            || on_one_line(name) != name
        {
            return Err(CommandError::usage(phrase!("error-browser-name")));
        }
        let url = url.or_else(|| fs::read_to_string(self.folder.join("url")).ok()?.parse().ok());
        let url = url.ok_or_else(|| CommandError::usage(phrase!("error-no-remote-url")))?;
        let (_lock, mut count) = (self.lock()?, 0);
        for id in self.ids()? {
            match self.get(&id)? {
                Some(other) if !other.is_called(name) => count += 1,
                // A key that was never used may have been lost on its way to the browser.
                Some(other) if other.last_used_unix_ms.is_some() => {
                    return Err(CommandError::usage(phrase!("error-browser-taken", name)));
                }
                _ => self.remove(&id)?,
            }
        }
        if count >= MAX_BROWSERS {
            return Err(CommandError::usage(phrase!("error-browsers-full", count)));
        }
        let token = self.add(&Browser {
            name: name.into(),
            username,
            paired: false,
            created_unix_ms: unix_ms(),
            last_used_unix_ms: None,
            failed_attempts: 0,
            last_attempt_unix_ms: 0,
            lock_after_seconds: None,
        })?;
        Ok(format!("{url}/#pair={token}"))
    }

    /// Returns the browsers and the valid links, oldest first. Fails if they cannot be read.
    pub fn list(&self) -> Result<Vec<Browser>> {
        let mut all = Vec::new();
        for id in self.ids()? {
            all.extend(self.get(&id)?);
        }
        all.sort_by_key(|it| it.created_unix_ms);
        Ok(all)
    }

    /// Revokes a browser or link for good. A running server ends its requests within a second.
    /// Fails if there is none of that name, or if its file cannot be removed.
    pub fn revoke(&self, name: &str) -> Result<()> {
        let _lock = self.lock()?;
        for id in self.ids()? {
            if self.get(&id)?.is_some_and(|it| it.is_called(name)) {
                return self.remove(&id);
            }
        }
        Err(CommandError::usage(phrase!("error-unknown-browser", name = on_one_line(name))))
    }

    /// Revokes every browser and link. Fails if a file cannot be removed.
    pub fn revoke_all(&self) -> Result<()> {
        let _lock = self.lock()?;
        self.ids()?.iter().try_for_each(|id| self.remove(id))
    }

    pub(crate) fn remember_url(&self, url: &RemoteUrl) -> Result<()> {
        let (_lock, file) = (self.lock()?, self.folder.join("url"));
        let written = raft_core_disk::replace(&RealDisk, &file, url.to_string().as_bytes());
        Ok(written.map_err(failed(&file))?)
    }

    /// Returns the browser with a key of this hash. A damaged file admits nobody.
    pub(crate) fn get(&self, id: &str) -> Result<Option<Browser>> {
        let file = self.file(id);
        let bytes = match fs::read(&file) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            read => read.map_err(failed(&file))?,
        };
        Ok(serde_json::from_slice(&bytes).ok().filter(|it: &Browser| {
            let is_fresh = unix_ms().abs_diff(it.created_unix_ms) < LINK_LIFETIME_MS;
            (it.paired || is_fresh) && self.username().as_ref() == Some(&it.username)
        }))
    }

    /// Changes a browser, unless it was revoked.
    pub(crate) fn update(&self, id: &str, change: impl FnOnce(&mut Browser)) -> Result<()> {
        let (_lock, mut browser) = self.take(id)?;
        change(&mut browser);
        self.write(id, &browser)
    }

    /// Counts an attempt as failed before it is made, so that no crash or full disk grants more.
    pub(crate) fn begin_attempt(&self, id: &str) -> Result<()> {
        self.revoke_if_exhausted(id)?;
        let ((_lock, mut browser), now) = (self.take(id)?, unix_ms());
        let wait_ms =
            ATTEMPT_INTERVAL_MS.saturating_sub(now.abs_diff(browser.last_attempt_unix_ms));
        if browser.failed_attempts >= FREE_ATTEMPTS && wait_ms > 0 {
            let seconds = wait_ms.div_ceil(1000);
            return Err(CommandError::usage(phrase!("error-browser-wait", seconds)));
        }
        browser.failed_attempts += 1;
        browser.last_attempt_unix_ms = now;
        self.write(id, &browser)
    }

    /// Takes back an attempt that has failed for another reason than its password.
    pub(crate) fn refund_attempt(&self, id: &str) -> Result<()> {
        self.update(id, |it| it.failed_attempts = it.failed_attempts.saturating_sub(1))
    }

    pub(crate) fn revoke_if_exhausted(&self, id: &str) -> Result<()> {
        let (_lock, browser) = self.take(id)?;
        if browser.has_attempts_left() { Ok(()) } else { self.remove(id) }
    }

    /// Records the right password. This uses up a link, and then returns the new browser's key.
    pub(crate) fn accept_attempt(&self, id: &str) -> Result<Option<String>> {
        let (_lock, mut browser) = self.take(id)?;
        browser.failed_attempts = 0;
        if browser.paired {
            return self.write(id, &browser).map(|()| None);
        }
        self.remove(id)?;
        self.add(&Browser { paired: true, ..browser }).map(Some)
    }

    fn take(&self, id: &str) -> Result<(File, Browser)> {
        let revoked = || CommandError::usage(phrase!("error-not-paired"));
        Ok((self.lock()?, self.get(id)?.ok_or_else(revoked)?))
    }

    /// Excludes other writers, so that no update brings a revoked browser back.
    fn lock(&self) -> Result<File> {
        let folder = RealDisk.create_dir(&self.folder).and_then(|()| File::open(&self.folder));
        Ok(folder.and_then(|it| it.lock().map(|()| it)).map_err(failed(&self.folder))?)
    }

    fn ids(&self) -> Result<Vec<String>> {
        let entries = match fs::read_dir(&self.folder).and_then(Iterator::collect) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            read => read.map_err(failed(&self.folder))?,
        };
        let id = |it: &fs::DirEntry| Some(it.file_name().to_str()?.strip_suffix(".json")?.into());
        Ok(entries.iter().filter_map(id).collect())
    }

    fn add(&self, browser: &Browser) -> Result<String> {
        let key = new_secret()?;
        self.write(&hash(&key), browser).map(|()| key)
    }

    fn write(&self, id: &str, browser: &Browser) -> Result<()> {
        let (file, json) = (self.file(id), serde_json::json!(browser).to_string());
        Ok(raft_core_disk::replace(&RealDisk, &file, json.as_bytes()).map_err(failed(&file))?)
    }

    fn remove(&self, id: &str) -> Result<()> {
        let file = self.file(id);
        let removed = RealDisk.remove(&file).and_then(|()| RealDisk.sync_dir(&self.folder));
        Ok(removed.map_err(failed(&file))?)
    }

    fn file(&self, id: &str) -> PathBuf {
        self.folder.join(format!("{id}.json"))
    }

    fn username(&self) -> Option<String> {
        Some(Profile::settings_of(&self.profile)?.username?.to_string())
    }

    /// Runs `work` on a thread that may block.
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        id: &str,
        work: impl FnOnce(&Self, &str) -> Result<T> + Send + 'static,
    ) -> Result<T> {
        let (browsers, id) = (self.clone(), id.to_owned());
        telegraph_sdk::local_file::blocking(move || Ok(work(&browsers, &id))).await?
    }
}

/// Returns 128 random bits.
pub(crate) fn new_secret() -> Result<String> {
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes)
        .map_err(|_| ClientError::Vault(telegraph_sdk::profile::vault::VaultError::Random))?;
    Ok(hex::encode(bytes))
}

/// Secrets are stored and compared only as hashes, so neither a file nor timing reveals them.
pub(crate) fn hash(secret: &str) -> String {
    hex::encode(Sha256::digest(secret))
}
