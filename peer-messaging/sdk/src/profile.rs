//! Directory of one user: locked against a second process, closed to other users of the system,
//! written atomically.

mod instance;
pub mod settings;
pub mod vault;

use std::fs;
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use raft_core_base::disk::{
    Disk as _, DiskLock, RealDisk, Replacement, read, remove_unsynced, replace, text,
};
use sha2::{Digest, Sha256};

use crate::profile::settings::{Settings, SettingsError};
use crate::profile::vault::Vault;
use crate::trust::Trust;

/// Name of the message store.
pub const STORE: &str = "messages.redb";
/// Name of the folder with its files.
pub const STORE_FILES: &str = "messages.redb.files";
/// Name of the folder of an unfinished `restore`.
pub const RESTORING: &str = "restoring";
/// Name of the file with the relays and the pass, which is of no use without the account key.
pub(crate) const RELAYS: &str = "relays.json";
/// Name of the file of an unfinished change of the password (`account/password_change.rs`).
pub(crate) const PASSWORD_CHANGE: &str = "password-change.json";

/// Name of the file with the encoded `Handovers` that lead to the account's key.
pub const HANDOVERS: &str = "handovers";
/// Names of the files of the key log (`directory/key_log/files.rs`, `directory/watch.rs`).
pub(crate) const KEY_LOG: &str = "key-log";
pub(crate) const KEY_SIGNATURES: &str = "key-log.signed";
pub(crate) const KEY_INDEX: &str = "key-log.index";
pub(crate) const KEY_EVIDENCE: &str = "key-log.evidence";
pub(crate) const KEY_DOWNLOAD: &str = "key-log.download";
pub(crate) const KEY_CURSOR: &str = "key-log.cursor";

/// Access mode of the directory.
const DIRECTORY_MODE: u32 = 0o700;
/// Beginning of the first line of `ca.pem`.
const ORIGIN: &str = "Trusted because of ";
/// Name of the saved authorities, and their name if a file of the user has the first.
pub const AUTHORITY: &str = "ca.pem";
const OTHER_AUTHORITY: &str = "telegraph-trusted-ca.pem";
/// Maximum number of bytes in a file that is read.
const FILE_MAX_BYTES: usize = 2 * text::MAX_BYTES;

/// Error of a profile.
#[derive(Debug, thiserror::Error)]
pub enum ProfileError {
    /// Another process holds the profile. While that process is `telegraph run`, commands go
    /// through its socket.
    #[error(
        "the profile {0} is in use by another process: end that process, or use another --profile"
    )]
    InUse(PathBuf),
    /// The operating system reported an error.
    #[error("cannot {doing} {path}")]
    Io {
        /// Operation that failed.
        doing: &'static str,
        /// File or directory of the operation.
        path: PathBuf,
        /// Error of the operating system.
        #[source]
        source: io::Error,
    },
    /// The directory is open to other users and could not be closed, for example because it belongs
    /// to another user.
    #[error("{0} must belong to you and be closed to others (chmod 700)")]
    Exposed(PathBuf),
    /// `profile.toml` has invalid content.
    #[error(transparent)]
    Settings(#[from] SettingsError),
    /// `vault.json` is damaged.
    #[error("{path} is damaged: {reason}; restore a backup, or log in with a new --profile")]
    Damaged {
        /// The file.
        path: PathBuf,
        /// Description of the damage.
        reason: String,
    },
}

/// Profile directory, locked by this process.
///
/// - Only one process holds it at a time. The lock is of a kind that a crash releases.
/// - Each file is replaced as a whole, or not at all.
#[derive(Debug)]
pub struct Profile {
    directory: PathBuf,
    /// Held while settings are replaced.
    settings: Mutex<()>,
    _lock: DiskLock,
}

impl Profile {
    /// Opens and locks a directory, and creates it if it does not exist. Fails with
    /// [`ProfileError::InUse`] when another process holds it.
    pub fn open(directory: &Path) -> Result<Self, ProfileError> {
        let at = |doing, source| ProfileError::Io { doing, path: directory.to_owned(), source };
        RealDisk.create_dir(directory).map_err(|e| at("create", e))?;
        let directory = fs::canonicalize(directory).map_err(|e| at("find", e))?;
        restrict_access(&directory)?;
        let path = directory.join("lock");
        match RealDisk.lock(&path) {
            Ok(Some(lock)) => Ok(Self { directory, settings: Mutex::default(), _lock: lock }),
            Ok(None) => Err(ProfileError::InUse(directory)),
            Err(source) => Err(ProfileError::Io { doing: "lock", path, source }),
        }
    }

    /// Returns the directory.
    pub fn directory(&self) -> &Path {
        &self.directory
    }

    /// Returns the path of the socket through which other commands reach the process that holds
    /// `directory`.
    pub fn socket_of(directory: &Path) -> PathBuf {
        directory.join("control.sock")
    }

    /// Returns the path of the file with the addresses of managers that worked.
    pub fn managers_file(&self) -> PathBuf {
        self.directory.join("managers.json")
    }

    /// Returns the path of the message store, which is sealed.
    pub fn store_file(&self) -> PathBuf {
        self.directory.join(STORE)
    }

    /// Returns the saved settings, or new ones if none are saved yet.
    pub fn settings(&self) -> Result<Settings, ProfileError> {
        match self.read("profile.toml")? {
            Some(text) => Ok(Settings::parse(&text)?),
            None => Ok(Settings::fresh()?),
        }
    }

    /// Saves the settings.
    pub fn save_settings(&self, settings: &Settings) -> Result<(), ProfileError> {
        let _guard = self.settings.lock().unwrap_or_else(PoisonError::into_inner);
        self.write("profile.toml", settings.to_toml()?.as_bytes())
    }

    /// Saves the number of voters in the cluster, unless a higher one is already saved.
    pub(crate) fn remember_voters(&self, voters: u32) -> Result<(), ProfileError> {
        let _guard = self.settings.lock().unwrap_or_else(PoisonError::into_inner);
        let mut settings = self.settings()?;
        if settings.voters >= voters {
            return Ok(());
        }
        settings.voters = voters;
        self.write("profile.toml", settings.to_toml()?.as_bytes())
    }

    /// Returns `true` if `directory` has an account, or settings that cannot be read. Creates
    /// nothing and does not lock the profile.
    pub fn has_account(directory: &Path) -> bool {
        match read_file(&directory.join("profile.toml")) {
            Ok(None) => false,
            Ok(Some(text)) => Settings::parse(&text).map_or(true, |s| s.username.is_some()),
            Err(_) => true,
        }
    }

    /// Returns the settings in `directory`, if they can be read. Does not lock the profile.
    pub fn settings_of(directory: &Path) -> Option<Settings> {
        Settings::parse(&read_file(&directory.join("profile.toml")).ok()??).ok()
    }

    /// Returns the saved certificates of the authorities. With `given`, only those that were first
    /// trusted because of it.
    pub fn authority(&self, given: Option<&Trust>) -> Result<Option<Vec<u8>>, ProfileError> {
        let Some(SavedAuthority { origin, pem }) = self.saved_authority()? else {
            return Ok(None);
        };
        let is_wanted = given.is_none_or(|given| origin == origin_line(given));
        Ok(is_wanted.then_some(pem))
    }

    /// Saves the certificates of the authorities, because the original file may be removed, and the
    /// managers may name new ones. They are trusted because of `given`, or else as the saved ones.
    pub fn save_authority(&self, pem: &[u8], given: Option<&Trust>) -> Result<(), ProfileError> {
        let origin = match given {
            Some(given) => origin_line(given),
            None => self
                .saved_authority()?
                .map(|saved| saved.origin)
                .filter(|origin| !origin.is_empty())
                .unwrap_or_else(|| format!("{ORIGIN}this profile\n").into_bytes()),
        };
        self.write(self.authority_name()?, &[&origin, pem].concat())
    }

    /// Returns the name under which authorities are saved. A `ca.pem` without this program's first
    /// line is read, but never changed.
    pub fn authority_name(&self) -> Result<&'static str, ProfileError> {
        let is_own = self.read(AUTHORITY)?.is_none_or(|it| it.starts_with(ORIGIN.as_bytes()));
        Ok(if is_own && self.read(OTHER_AUTHORITY)?.is_none() {
            AUTHORITY
        } else {
            OTHER_AUTHORITY
        })
    }

    /// Returns the content of the file of authorities that is in force.
    pub fn authority_file(&self) -> Result<Option<Vec<u8>>, ProfileError> {
        match self.read(OTHER_AUTHORITY)? {
            None => self.read(AUTHORITY),
            other => Ok(other.filter(|it| !it.is_empty())),
        }
    }

    fn saved_authority(&self) -> Result<Option<SavedAuthority>, ProfileError> {
        let Some(mut origin) = self.authority_file()? else { return Ok(None) };
        let has_origin = origin.starts_with(ORIGIN.as_bytes());
        let line = if has_origin { origin.iter().position(|byte| *byte == b'\n') } else { None };
        let pem = origin.split_off(line.map_or(0, |end| end + 1));
        Ok(Some(SavedAuthority { origin, pem }))
    }

    /// Removes the saved certificates, because another authority is to be trusted.
    pub(crate) fn forget_authority(&self) -> Result<(), ProfileError> {
        match self.authority_name()? {
            AUTHORITY => self.remove(AUTHORITY),
            other => self.write(other, &[]),
        }
    }

    /// Returns the sealed secrets, or `None` before there is an account.
    pub fn vault(&self) -> Result<Option<Vault>, ProfileError> {
        let Some(json) = self.read("vault.json")? else { return Ok(None) };
        serde_json::from_slice(&json).map(Some).map_err(|error| ProfileError::Damaged {
            path: self.directory.join("vault.json"),
            reason: error.to_string(),
        })
    }

    /// Saves the sealed secrets.
    pub fn save_vault(&self, vault: &Vault) -> Result<(), ProfileError> {
        let json = serde_json::to_vec_pretty(vault).map_err(|error| ProfileError::Damaged {
            path: self.directory.join("vault.json"),
            reason: error.to_string(),
        })?;
        self.write("vault.json", &json)
    }

    /// Removes the account and its messages, and keeps the settings for reaching the managers.
    pub(crate) fn forget_account(&self) -> Result<(), ProfileError> {
        self.remove_secrets()?;
        let settings = Settings { username: None, ..self.settings()? };
        self.save_settings(&settings)
    }

    /// Returns the name of the file for a sealed recovery code that the user has yet to confirm.
    /// Under its earlier name, the user may have saved the code itself.
    pub(crate) fn code_file(&self) -> &'static str {
        const EARLIER: &str = "recovery-code";
        /// Nonce, code and tag.
        const SEALED_BYTES: usize = 24 + 39 + 16;
        match self.read(EARLIER) {
            Ok(Some(it)) if it.len() == SEALED_BYTES && str::from_utf8(&it).is_err() => EARLIER,
            _ => "unconfirmed-code.sealed",
        }
    }

    /// Removes keys, messages and files.
    pub fn remove_secrets(&self) -> Result<(), ProfileError> {
        let store = [STORE, "messages.redb.wal", "messages.redb.new"];
        let keys =
            [HANDOVERS, KEY_LOG, KEY_INDEX, KEY_SIGNATURES, KEY_EVIDENCE, KEY_CURSOR, KEY_DOWNLOAD];
        let account = [self.code_file(), RELAYS, PASSWORD_CHANGE, "vault.json"];
        for name in store.into_iter().chain(keys).chain(account) {
            self.remove(name)?;
            self.remove(&format!("{name}.{}", Replacement::EXTENSION))?;
        }
        for path in [STORE_FILES, RESTORING]
            .map(|it| self.directory.join(it))
            .into_iter()
            .filter(|it| it.exists())
        {
            fs::remove_dir_all(&path).map_err(|source| ProfileError::Io {
                doing: "remove",
                path,
                source,
            })?;
        }
        Ok(())
    }

    /// Reads a file of the profile, or returns `None` if there is none.
    pub fn read(&self, name: &str) -> Result<Option<Vec<u8>>, ProfileError> {
        let path = self.directory.join(name);
        read_file(&path).map_err(|source| ProfileError::Io { doing: "read", path, source })
    }

    pub(crate) fn remove(&self, name: &str) -> Result<(), ProfileError> {
        let path = self.directory.join(name);
        remove_unsynced(&RealDisk, &path).map_err(|source| ProfileError::Io {
            doing: "remove",
            path,
            source,
        })
    }

    /// Replaces a file of the profile atomically.
    pub fn write(&self, name: &str, bytes: &[u8]) -> Result<(), ProfileError> {
        let path = self.directory.join(name);
        replace(&RealDisk, &path, bytes).map_err(|source| ProfileError::Io {
            doing: "write",
            path,
            source,
        })
    }
}

/// Reads a file. Returns `None` when it does not exist. Fails when it is too large.
fn read_file(path: &Path) -> io::Result<Option<Vec<u8>>> {
    match read(&RealDisk, path, FILE_MAX_BYTES) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        read => read.map(Some),
    }
}

/// Closes a directory to other users. An existing directory may be open to them; if it cannot be
/// closed, it is not used.
fn restrict_access(directory: &Path) -> Result<(), ProfileError> {
    let path = || directory.to_owned();
    let failed = |source| ProfileError::Io { doing: "restrict", path: path(), source };
    let exposed = |source: io::Error| match source.kind() {
        io::ErrorKind::PermissionDenied => ProfileError::Exposed(path()),
        _ => failed(source),
    };
    let mode = fs::metadata(directory).map_err(failed)?.permissions().mode();
    if mode & 0o077 != 0 {
        let restricted = fs::Permissions::from_mode(DIRECTORY_MODE);
        fs::set_permissions(directory, restricted).map_err(exposed)?;
    }
    Ok(())
}

/// Content of `ca.pem`.
struct SavedAuthority {
    /// Line that says why the certificates are trusted; empty in older files.
    origin: Vec<u8>,
    pem: Vec<u8>,
}

/// Returns the first line of the file of authorities that are trusted because of `given`. Text
/// before the certificates is allowed in PEM.
fn origin_line(given: &Trust) -> Vec<u8> {
    let digest = match given {
        Trust::Authority(pem) => Sha256::digest(pem).into(),
        Trust::Fingerprint(pinned) => *pinned,
    };
    format!("{ORIGIN}{}\n", hex::encode(digest)).into_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mode(path: &Path) -> u32 {
        fs::metadata(path).unwrap().permissions().mode() & 0o777
    }

    #[test]
    fn a_profile_has_one_owner_at_a_time() {
        let root = tempfile::tempdir().unwrap();
        let held = Profile::open(root.path()).unwrap();
        assert!(matches!(Profile::open(root.path()), Err(ProfileError::InUse(_))));
        drop(held);
        assert!(Profile::open(root.path()).is_ok());
    }

    #[test]
    fn directory_and_files_are_closed_to_others_even_if_the_directory_was_open() {
        let root = tempfile::tempdir().unwrap();
        let directory = root.path().join("alice");
        fs::create_dir(&directory).unwrap();
        fs::set_permissions(&directory, fs::Permissions::from_mode(0o755)).unwrap();
        let profile = Profile::open(&directory).unwrap();
        profile.save_settings(&profile.settings().unwrap()).unwrap();
        profile.save_authority(b"pem", None).unwrap();
        assert_eq!(mode(&directory), 0o700);
        for name in ["lock", "profile.toml", "ca.pem"] {
            assert_eq!(mode(&directory.join(name)), 0o600, "{name}");
        }
    }

    #[test]
    fn settings_come_back_as_they_were_kept_and_a_new_profile_has_a_device_of_its_own() {
        let root = tempfile::tempdir().unwrap();
        let profile = Profile::open(root.path()).unwrap();
        let fresh = profile.settings().unwrap();
        assert_ne!(fresh.device_id, profile.settings().unwrap().device_id);
        profile.save_settings(&fresh).unwrap();
        assert_eq!(profile.settings().unwrap(), fresh);
    }

    #[test]
    fn damaged_files_are_told_apart_from_missing_ones() {
        let root = tempfile::tempdir().unwrap();
        let profile = Profile::open(root.path()).unwrap();
        assert!(profile.vault().unwrap().is_none());
        fs::write(root.path().join("vault.json"), b"{\"version\":").unwrap();
        assert!(matches!(profile.vault(), Err(ProfileError::Damaged { .. })));
        fs::write(root.path().join("profile.toml"), b"colour = \"red\"").unwrap();
        assert!(matches!(profile.settings(), Err(ProfileError::Settings(_))));
    }

    #[test]
    fn authorities_that_followed_a_saved_fingerprint_are_replaced_in_their_file() {
        let root = tempfile::tempdir().unwrap();
        let profile = Profile::open(root.path()).unwrap();
        profile.save_authority(b"both", None).unwrap();
        profile.save_authority(b"new", None).unwrap();
        assert_eq!(profile.authority(None).unwrap().unwrap(), b"new");
        assert!(!root.path().join(OTHER_AUTHORITY).exists());
    }

    #[test]
    fn a_saved_recovery_code_stays_and_an_earlier_sealed_one_is_found() {
        let root = tempfile::tempdir().unwrap();
        let profile = Profile::open(root.path()).unwrap();
        let code = peer_messaging::RecoveryCode::generate().unwrap().to_string().into_bytes();
        let sealed = vault::seal(&[1; 32], "recovery-code", &code).unwrap().0;
        for (content, is_ours) in [(code, false), (sealed, true)] {
            profile.write("recovery-code", &content).unwrap();
            assert_eq!(profile.code_file() == "recovery-code", is_ours);
            profile.remove_secrets().unwrap();
            assert_eq!(profile.read("recovery-code").unwrap().is_none(), is_ours);
        }
    }

    #[test]
    fn a_foreign_authority_file_is_neither_overwritten_nor_removed() {
        let root = tempfile::tempdir().unwrap();
        fs::write(root.path().join("ca.pem"), "foreign").unwrap();
        let profile = Profile::open(root.path()).unwrap();
        profile.save_authority(b"own", Some(&Trust::Fingerprint([1; 32]))).unwrap();
        assert_eq!(profile.authority(None).unwrap().unwrap(), b"own");
        profile.forget_authority().unwrap();
        assert_eq!(profile.authority(None).unwrap(), None);
        assert_eq!(fs::read(root.path().join("ca.pem")).unwrap(), b"foreign");
    }
}
