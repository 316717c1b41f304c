//! Encrypts backups with age. A node has only public keys, so it cannot open what it has written.

use std::fmt;
use std::io::{self, BufRead, IsTerminal as _, Read, Write};
use std::path::Path;

use anyhow::{Context as _, Result, bail, ensure};

/// Beginning of every file of age.
pub(crate) const MAGIC: &[u8] = b"age-encryption.org/";

/// Beginning of every private key.
const PRIVATE_KEY: &str = "AGE-SECRET-KEY-";

/// The word that asks for plain backups, in place of keys.
const NO_KEYS: &str = "none";

/// Size at which a file is no list of keys.
const IDENTITY_MAX_BYTES: u64 = 1 << 20;

const EXPECTED_IDENTITY: &str = "expected a file from `age-keygen`, with each private key whole \
    (if the file is encrypted, pipe `age --decrypt FILE` into `--identity -`)";

#[cfg(not(feature = "encryption"))]
const NOT_BUILT: &str = "this program was built without the feature `encryption` of raft-core-host";

/// The public keys to which backups are encrypted. Without any, backups stay plain.
#[derive(Clone, Debug, Default)]
pub struct Recipients {
    keys: Vec<String>,
    /// Whether the operator has chosen plain backups.
    is_declined: bool,
}

impl Recipients {
    /// Takes `none`, or keys that are separated by commas or white space, and skips comments. An
    /// error repeats no key, because one may be private.
    pub fn parse(texts: &[String]) -> Result<Recipients> {
        let lines = || texts.iter().flat_map(|it| it.lines()).map(str::trim);
        let words = lines().filter(|it| !it.starts_with('#')).flat_map(|it| it.split(','));
        let words = Vec::from_iter(words.flat_map(str::split_whitespace).map(str::to_lowercase));
        let is_declined = words == [NO_KEYS];
        let keys = if is_declined { Vec::new() } else { words };
        let recipients = Recipients { keys, is_declined };

        ensure!(
            !lines().any(|it| it.to_uppercase().contains(PRIVATE_KEY)),
            "a private key must stay off the nodes; give the public one, from `age-keygen -y FILE`"
        );
        // A file that has lost its line breaks is one comment, and must not turn encryption off.
        ensure!(
            !recipients.is_unset() || !lines().any(|it| it.contains('#')),
            "there are only comments; give public keys from `age-keygen`, which begin with age1"
        );
        recipients.encrypt(&mut io::sink(), |_| Ok(()))?;
        Ok(recipients)
    }

    /// Returns the keys in a form that does not depend on their order.
    pub(in crate::backup) fn canonical(&self) -> String {
        let mut keys = self.keys.clone();
        keys.sort();
        keys.join(",")
    }

    pub(in crate::backup) fn keys(&self) -> &[String] {
        &self.keys
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.keys.is_empty()
    }

    /// Returns whether the operator has given neither keys nor `none`.
    pub(crate) fn is_unset(&self) -> bool {
        self.is_empty() && !self.is_declined
    }

    /// Passes on what `write` writes. If that fails, the output lacks its end, which age notices.
    pub(crate) fn encrypt<T>(
        &self,
        to: &mut dyn Write,
        write: impl FnOnce(&mut dyn Write) -> Result<T>,
    ) -> Result<T> {
        if self.is_empty() {
            return write(to);
        }
        #[cfg(not(feature = "encryption"))]
        bail!(NOT_BUILT);
        #[cfg(feature = "encryption")]
        {
            let keys = self.keys.iter().map(|it| public_key(it)).collect::<Result<Vec<_>>>()?;
            let encryptor = age::Encryptor::with_recipients(keys.iter().map(AsRef::as_ref))?;
            let mut encrypted = encryptor.wrap_output(to)?;
            let written = write(&mut encrypted)?;
            encrypted.finish()?;
            Ok(written)
        }
    }
}

#[cfg(feature = "encryption")]
fn public_key(text: &str) -> Result<Box<dyn age::Recipient>> {
    #[expect(deprecated, reason = "`age-keygen` makes such keys by default")]
    if let Ok(key) = text.parse::<age::x25519::Recipient>() {
        return Ok(Box::new(key));
    }
    match text.parse::<age::pq::Recipient>() {
        Ok(key) => Ok(Box::new(key)),
        Err(_) => bail!("expected whole public keys from `age-keygen`, which begin with age1"),
    }
}

/// The private keys in a file from `age-keygen`.
#[derive(Clone)]
pub struct Identity(#[cfg_attr(not(feature = "encryption"), expect(dead_code))] String);

impl Identity {
    /// Reads a file, or standard input for `-`. Blocks.
    pub fn read(file: &Path) -> Result<Identity> {
        let read = || {
            let mut bytes = Vec::new();
            open(file)?.take(IDENTITY_MAX_BYTES).read_to_end(&mut bytes)?;

            // age takes no spaces or notes around a key, which pasting often adds.
            let text = raft_core_base::disk::text::decode(&bytes).context(EXPECTED_IDENTITY)?;
            let keys = text.split_whitespace().filter(|word| word.starts_with(PRIVATE_KEY));
            let keys = Vec::from_iter(keys).join("\n");
            check_keys(&keys).context(EXPECTED_IDENTITY)?;
            anyhow::Ok(Identity(keys))
        };
        read().with_context(|| format!("--identity {}", file.display()))
    }

    #[cfg(feature = "encryption")]
    pub(crate) fn decrypt(&self, from: impl BufRead + 'static) -> Result<Box<dyn Read>> {
        let keys = age::IdentityFile::from_buffer(self.0.as_bytes())?.into_identities()?;
        let decrypted = age::Decryptor::new_buffered(from)
            .and_then(|it| it.decrypt(keys.iter().map(|key| &**key as &dyn age::Identity)));
        match decrypted {
            Ok(plain) => Ok(Box::new(Decrypted(plain))),
            Err(age::DecryptError::NoMatchingKeys) => {
                bail!("it is encrypted to other keys than those of --identity")
            }
            // The store has failed, which says nothing about the backup.
            Err(age::DecryptError::Io(error)) if error.kind() == io::ErrorKind::Other => {
                Err(error.into())
            }
            Err(error) => {
                let why = format!("it is damaged or cut short: {error}");
                Err(io::Error::new(io::ErrorKind::InvalidData, why).into())
            }
        }
    }

    #[cfg(not(feature = "encryption"))]
    pub(crate) fn decrypt(&self, _: impl BufRead) -> Result<Box<dyn Read>> {
        bail!(NOT_BUILT)
    }
}

#[cfg(feature = "encryption")]
fn check_keys(text: &str) -> Result<()> {
    let keys = age::IdentityFile::from_buffer(text.as_bytes())?.into_identities()?;
    ensure!(!keys.is_empty(), "it has no private key");
    Ok(())
}

/// Leaves the refusal to `decrypt`, since a plain backup needs no key.
#[cfg(not(feature = "encryption"))]
fn check_keys(_: &str) -> Result<()> {
    Ok(())
}

/// Names the cause of what age calls a decryption error.
#[cfg(feature = "encryption")]
struct Decrypted<R>(R);

#[cfg(feature = "encryption")]
impl<R: Read> Read for Decrypted<R> {
    fn read(&mut self, to: &mut [u8]) -> io::Result<usize> {
        self.0.read(to).map_err(|error| match error.kind() {
            io::ErrorKind::InvalidData | io::ErrorKind::UnexpectedEof => {
                io::Error::new(error.kind(), "it is damaged or cut short")
            }
            _ => error,
        })
    }
}

impl fmt::Debug for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Identity")
    }
}

/// Opens a file, or standard input for `-`.
pub(crate) fn open(file: &Path) -> Result<Box<dyn Read + Send>> {
    if file != "-" {
        return Ok(Box::new(std::fs::File::open(file)?));
    }
    ensure!(!io::stdin().is_terminal(), "standard input is a terminal; redirect it from a file");
    Ok(Box::new(io::stdin()))
}
