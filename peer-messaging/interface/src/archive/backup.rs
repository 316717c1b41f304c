//! Backup of a whole profile. Inside the container, keys and messages stay sealed as they are in
//! the profile.

use std::collections::BTreeMap;
use std::fs;
use std::io::{Read, Seek};
use std::path::Path;

use peer_messaging::link::ContactLink;
use peer_messaging::{Messenger, Restore};
use raft_core_base::disk::{Disk as _, RealDisk, text};
use telegraph_sdk::error::ClientError;
use telegraph_sdk::internal::local_file::failed;
use telegraph_sdk::internal::profile::settings::Settings;
use telegraph_sdk::internal::profile::vault::Vault;
use telegraph_sdk::internal::profile::{
    AUTHORITY, Profile, ProfileError, RESTORING, STORE, STORE_FILES,
};
use telegraph_sdk::password::Password;

use crate::archive::container::{self, Purpose, Reader, invalid, read_part};
use crate::text::language::{Phrase, phrase};
use crate::text::time::in_utc;

/// Files of the profile besides the store. The key log is read from the managers again.
const FILES: [&str; 6] =
    ["profile.toml", "vault.json", "config.toml", AUTHORITY, "managers.json", "handovers"];
/// Settings that name something of the old machine.
const LOCAL_SETTINGS: [&str; 9] = [
    "ca",
    "proxy",
    "password-file",
    "listen",
    "advertise",
    "remote-url",
    "remote-listen",
    "behind-proxy",
    "push-services",
];

pub(crate) fn write(
    profile: &Profile,
    messenger: &Messenger,
    owner: &ContactLink,
    path: &Path,
    passphrase: &Password,
) -> Result<(), ClientError> {
    container::write(path, passphrase, (Purpose::Backup, owner.to_string()), |archive| {
        for name in FILES {
            let file =
                if name == AUTHORITY { profile.authority_file() } else { profile.read(name) };
            file?.map_or(Ok(()), |bytes| archive.add_bytes(name, &bytes))?;
        }
        messenger.back_up(|name, length, part| archive.add(name, length, part))
    })
}

/// Fails if restoring into `directory` would replace an account or its messages.
pub fn check_empty(directory: &Path) -> Result<(), ClientError> {
    let has_store = directory.join(STORE).exists() && !directory.join(RESTORING).exists();
    if !Profile::has_account(directory) && !has_store {
        return Ok(());
    }
    let owner = Profile::settings_of(directory).and_then(|it| it.username);
    Err(owner.map_or(ClientError::Exists(directory.join(STORE)), |it| {
        ClientError::ProfileTaken(it.to_string())
    }))
}

/// Makes `directory` a new device with the content of a backup, and without a session. The settings
/// are written last, so an interrupted call can be repeated.
pub fn restore(
    directory: &Path,
    path: &Path,
    passphrase: &Password,
) -> Result<Phrase, ClientError> {
    let archive = Reader::open(path, passphrase, Purpose::Backup)?;
    let (profile, when) = (Profile::open(directory)?, in_utc(archive.manifest.created_unix_ms));
    check_empty(directory)?;
    // Fails for another program's file of that name.
    profile.vault()?;
    profile.remove_secrets()?;
    let staging = profile.directory().join(RESTORING);
    RealDisk.create_dir(&staging).map_err(failed(&staging))?;
    let settings =
        unpack(archive, &profile, &staging).inspect_err(|_| _ = profile.remove_secrets())?;
    for name in [STORE_FILES, STORE] {
        fs::rename(staging.join(name), profile.directory().join(name))
            .and_then(|()| RealDisk.sync_dir(directory))
            .map_err(failed(&staging))?;
    }
    profile.save_settings(&settings)?;
    fs::remove_dir_all(&staging).map_err(failed(&staging))?;
    let who = settings.username.ok_or(ClientError::NotAnArchive)?;
    Ok(phrase!("restored", who, when))
}

/// Writes the store into `staging`, and all other files but the settings, which it returns.
pub(super) fn unpack(
    archive: Reader<impl Read + Seek>,
    profile: &Profile,
    staging: &Path,
) -> Result<Settings, ClientError> {
    let (mut store, mut files) = (Restore::new(&staging.join(STORE))?, BTreeMap::new());
    archive.for_each(|name, _, entry| match FILES.into_iter().find(|it| *it == name) {
        Some(name) => read_part(entry).map(|bytes| drop(files.insert(name, bytes))),
        None => Ok(store.add(name, entry)?),
    })?;
    store.finish()?;
    let mut take = |name| files.remove(name).unwrap_or_default();
    let settings = Settings::parse(&take("profile.toml")).map_err(invalid)?;
    let vault: Vault = serde_json::from_slice(&take("vault.json")).map_err(invalid)?;
    let config = text::decode(&take("config.toml")).map_err(invalid)?;
    let mut config: toml::Table = toml::from_str(&config).map_err(invalid)?;
    config.retain(|key, _| !LOCAL_SETTINGS.contains(&key));
    if !config.is_empty() && profile.read("config.toml")?.is_none() {
        files.insert("config.toml", config.to_string().into_bytes());
    }
    if let Some(pem) = files.remove(AUTHORITY) {
        files.insert(profile.authority_name()?, pem);
    }
    files.iter().try_for_each(|(name, bytes)| profile.write(name, bytes))?;
    profile.save_vault(&vault.for_new_device())?;
    Ok(Settings { device_id: Settings::fresh().map_err(ProfileError::from)?.device_id, ..settings })
}
