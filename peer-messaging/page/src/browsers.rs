//! Browsers that may use the remote web UI of a profile (`docs/messenger/remote-web-ui.md`).
//!
//! Each browser, and each pairing link that is not used yet, is a file in the profile's folder
//! `page-browsers`. The file is named by the hash of the browser's key or of the link's token. The
//! server reads it for every request, so these functions work with or without a running client.
//! They all block.

mod attempts;
mod new_key;
pub(crate) mod record;

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use raft_core_base::disk::{Disk as _, RealDisk};
use sha2::{Digest, Sha256};
use telegraph_interface::CommandError;
use telegraph_interface::archive::backup::check_empty;
use telegraph_interface::text::escape::on_one_line;
use telegraph_interface::text::language::{phrase, t};
use telegraph_proto::account::Username;
use telegraph_proto::rest::Secret;
use telegraph_sdk::client::invitation::ClusterLink;
use telegraph_sdk::error::ClientError;
use telegraph_sdk::internal::local_file::failed;
use telegraph_sdk::internal::profile::Profile;
use telegraph_sdk::internal::unix_ms;
use telegraph_web::remote::RemoteUrl;

pub use crate::browsers::record::Browser;
use crate::browsers::record::Enrolment;

/// Maximum number of browsers and unused links together.
const MAX_BROWSERS: usize = 16;
const MAX_NAME_CHARACTERS: usize = 40;
const LINK_LIFETIME_MS: u64 = 10 * 60_000;
/// A link that creates an account is sent to somebody who may not be at hand.
const ENROLMENT_LIFETIME_MS: u64 = 24 * 3_600_000;

type Result<T> = std::result::Result<T, CommandError>;

/// List of a profile's remote browsers.
#[derive(Debug, Clone)]
pub struct Browsers {
    profile: PathBuf,
    folder: PathBuf,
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
        self.pair_by(None, name, url)
    }

    /// Works like [`Browsers::pair`], on behalf of the browser with the id `parent`.
    pub(crate) fn pair_by(
        &self,
        parent: Option<&str>,
        name: &str,
        url: Option<RemoteUrl>,
    ) -> Result<String> {
        let (name, username) = (name.trim(), self.username().ok_or(ClientError::NoAccount)?);
        if !(1..=MAX_NAME_CHARACTERS).contains(&name.chars().count())
            || name.contains(char::is_control)
            || on_one_line(name) != name
        {
            return Err(CommandError::usage(phrase!("error-browser-name")));
        }
        let url = self.url(url)?;
        let (_lock, mut count) = (self.lock()?, 0);
        for id in self.ids()? {
            match self.get(&id)? {
                Some(other) if !other.is_called(name) => {
                    count += usize::from(other.issued.is_none())
                }
                // A key that was never used may have been lost on its way to the browser.
                Some(other) if other.last_used_unix_ms.is_some() || parent == Some(&id) => {
                    return Err(CommandError::usage(phrase!("error-browser-taken", name)));
                }
                _ => self.remove(&id)?,
            }
        }
        if count >= MAX_BROWSERS {
            return Err(CommandError::usage(phrase!("error-browsers-full", count)));
        }
        let mut link = Browser::link(name, username);
        if let Some(id) = parent {
            let parent = self.get(id)?.ok_or_else(not_paired)?;
            link.paired_by = Some(parent.name);
            link.ancestors = parent.ancestors;
            link.ancestors.retain(|it| self.file(it).exists());
            link.ancestors.push(id.into());
        }
        Ok(format!("{url}/#pair={}", self.add(&link)?))
    }

    /// Returns a secret link with which one browser creates the account of an empty profile, within
    /// a day. Its user chooses the password, and may change `username`. Earlier links become void.
    ///
    /// Fails if the profile has an account or messages, and without a URL.
    pub fn invite(
        &self,
        username: &Username,
        invitation: &ClusterLink,
        url: Option<RemoteUrl>,
    ) -> Result<String> {
        let url = self.url(url)?;
        let _lock = self.lock()?;
        check_empty(&self.profile)?;
        self.ids()?.iter().try_for_each(|id| self.remove(id))?;
        let mut link = Browser::link(&t!("browser-first"), username.to_string());
        let invitation = Secret(invitation.to_string());
        link.enrolment = Some(Enrolment { invitation, has_begun: false });
        Ok(format!("{url}/#pair={}", self.add(&link)?))
    }

    /// Returns the browsers and the valid links, oldest first. Fails if they cannot be read.
    pub fn list(&self) -> Result<Vec<Browser>> {
        Ok(self.all()?.into_iter().map(|(_, it)| it.without_secrets()).collect())
    }

    /// Returns the names of the browsers that one has paired, directly or through others. Fails if
    /// there is none of that name.
    pub fn paired_through(&self, name: &str) -> Result<Vec<String>> {
        let all = self.descendants(&self.id_of(name)?)?;
        Ok(all.into_iter().map(|(_, it)| it.name).collect())
    }

    /// Revokes a browser or link for good, and the unused links that it has made. A running server
    /// ends its requests within a second. Fails if there is none of that name, or if its file
    /// cannot be removed.
    pub fn revoke(&self, name: &str) -> Result<()> {
        let _lock = self.lock()?;
        self.id_of(name)?;
        self.remove_named(name, &[])
    }

    /// Works like [`Browsers::revoke`], and also revokes those of [`Browsers::paired_through`],
    /// except the one called `spared`. Returns the names of all that it has revoked.
    pub fn revoke_with_paired(&self, name: &str, spared: Option<&str>) -> Result<Vec<String>> {
        let _lock = self.lock()?;
        let id = self.id_of(name)?;
        let mut names = vec![name.to_owned()];
        for (id, browser) in self.descendants(&id)? {
            if !spared.is_some_and(|it| browser.is_called(it)) {
                self.remove(&id)?;
                names.push(browser.name);
            }
        }
        // This one is last, so that an interrupted call can be repeated.
        self.remove_named(name, &[]).map(|()| names)
    }

    /// Revokes every browser and link. Fails if a file cannot be removed.
    pub fn revoke_all(&self) -> Result<()> {
        let _lock = self.lock()?;
        self.ids()?.iter().try_for_each(|id| self.remove(id))
    }

    pub(crate) fn remember_url(&self, url: &RemoteUrl) -> Result<()> {
        let (_lock, file) = (self.lock()?, self.folder.join("url"));
        let written = raft_core_base::disk::replace(&RealDisk, &file, url.to_string().as_bytes());
        Ok(written.map_err(failed(&file))?)
    }

    /// Returns the browser with a key of this hash, if that is valid.
    pub(crate) fn get(&self, id: &str) -> Result<Option<Browser>> {
        Ok(self.read(id)?.filter(|it| self.is_valid(it)))
    }

    /// A damaged file admits nobody.
    fn read(&self, id: &str) -> Result<Option<Browser>> {
        let file = self.file(id);
        let bytes = match fs::read(&file) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            read => read.map_err(failed(&file))?,
        };
        Ok(serde_json::from_slice(&bytes).ok())
    }

    fn is_valid(&self, browser: &Browser) -> bool {
        let is_unused =
            |id| matches!(self.read(id), Ok(Some(it)) if it.last_used_unix_ms.is_none());
        if !browser.issued.as_deref().is_none_or(is_unused) {
            return false;
        }

        let age_ms = unix_ms().abs_diff(browser.created_unix_ms);
        let is_of_account = || self.username().as_ref() == Some(&browser.username);
        if let Some(enrolment) = &browser.enrolment {
            // A link that has made the account needs its password, and is its owner's only way in.
            let may_create = age_ms < ENROLMENT_LIFETIME_MS && browser.issued.is_none();
            return (enrolment.has_begun && is_of_account())
                || (may_create && check_empty(&self.profile).is_ok());
        }
        let has_maker = || browser.ancestors.last().is_none_or(|it| self.file(it).exists());
        (browser.paired || (age_ms < LINK_LIFETIME_MS && has_maker())) && is_of_account()
    }

    /// Returns the browsers and the valid links with their ids, oldest first. A key stands for
    /// the link that has issued it.
    pub(crate) fn all(&self) -> Result<Vec<(String, Browser)>> {
        let mut all = Vec::new();
        for id in self.ids()? {
            all.extend(self.get(&id)?.filter(|it| it.issued.is_none()).map(|it| (id, it)));
        }
        all.sort_by_key(|(_, it)| it.created_unix_ms);
        Ok(all)
    }

    /// Returns the private key by which push services know this client. `create` makes the first,
    /// or the successor of one that `parse` refuses.
    pub(crate) fn push_key<K>(
        &self,
        parse: impl Fn(&[u8]) -> Result<K>,
        create: impl FnOnce() -> Result<Vec<u8>>,
    ) -> Result<K> {
        let _lock = self.lock()?;
        let file = self.folder.join("push-key");
        let stored = match fs::read(&file) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            read => read.map_err(failed(&file))?,
        };
        parse(&stored).or_else(|_| {
            let new = create()?;
            raft_core_base::disk::replace(&RealDisk, &file, &new).map_err(failed(&file))?;
            parse(&new)
        })
    }

    /// Changes a browser, unless it was revoked.
    pub(crate) fn update(&self, id: &str, change: impl FnOnce(&mut Browser)) -> Result<()> {
        let (_lock, mut browser) = self.take(id)?;
        change(&mut browser);
        self.write(id, &browser)
    }

    fn url(&self, given: Option<RemoteUrl>) -> Result<RemoteUrl> {
        let url = given.or_else(|| fs::read_to_string(self.folder.join("url")).ok()?.parse().ok());
        url.ok_or_else(|| CommandError::usage(phrase!("error-no-remote-url")))
    }

    fn id_of(&self, name: &str) -> Result<String> {
        let found = self.all()?.into_iter().find(|(_, it)| it.is_called(name));
        let name = on_one_line(name);
        found
            .map(|(id, _)| id)
            .ok_or_else(|| CommandError::usage(phrase!("error-unknown-browser", name)))
    }

    fn descendants(&self, id: &str) -> Result<Vec<(String, Browser)>> {
        let mut all = self.all()?;
        all.retain(|(_, it)| it.paired && it.ancestors.iter().any(|ancestor| ancestor == id));
        Ok(all)
    }

    fn take(&self, id: &str) -> Result<(File, Browser)> {
        Ok((self.lock()?, self.get(id)?.ok_or_else(not_paired)?))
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
        Ok(raft_core_base::disk::replace(&RealDisk, &file, json.as_bytes())
            .map_err(failed(&file))?)
    }

    fn remove(&self, id: &str) -> Result<()> {
        let file = self.file(id);
        let removed = RealDisk.remove(&file).and_then(|()| RealDisk.sync_dir(&self.folder));
        Ok(removed.map_err(failed(&file))?)
    }

    /// Removes the links and keys of one browser, except those with the ids in `kept`.
    fn remove_named(&self, name: &str, kept: &[&str]) -> Result<()> {
        for id in self.ids()? {
            if !kept.contains(&&*id) && self.read(&id)?.is_some_and(|it| it.is_called(name)) {
                self.remove(&id)?;
            }
        }
        Ok(())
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
        telegraph_sdk::internal::local_file::blocking(move || Ok(work(&browsers, &id))).await?
    }
}

fn not_paired() -> CommandError {
    CommandError::usage(phrase!("error-not-paired"))
}

/// Returns 128 random bits.
pub(crate) fn new_secret() -> Result<String> {
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes).map_err(|_| {
        ClientError::Vault(telegraph_sdk::internal::profile::vault::VaultError::Random)
    })?;
    Ok(hex::encode(bytes))
}

/// Secrets are stored and compared only as hashes, so neither a file nor timing reveals them.
pub(crate) fn hash(secret: &str) -> String {
    hex::encode(Sha256::digest(secret))
}
