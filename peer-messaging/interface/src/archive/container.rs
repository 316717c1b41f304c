//! Container of an export or a backup: a tar archive, encrypted by age under a passphrase. Its
//! first entry is `telegraph.json`. No name in it is ever used as a path.

use std::error::Error;
use std::fs::File;
use std::io::{self, BufReader, Read, Seek, Write};
use std::path::Path;

use age::stream::{StreamReader, StreamWriter};
use age::{DecryptError, Decryptor, Encryptor, scrypt};
use peer_messaging::MAX_PART_BYTES;
use peer_messaging::file::FileError;
use serde::{Deserialize, Serialize};
use telegraph_sdk::error::ClientError;
use telegraph_sdk::internal::local_file::{self, failed};
use telegraph_sdk::internal::unix_ms;
use telegraph_sdk::password::Password;

use crate::log_target::LOG;
use crate::memory;
use crate::response::command_error::failure;

const VERSION: u32 = 1;
/// Binary logarithm of the cost of scrypt: 256 MiB, and 1 GiB at most in what is read. The library
/// would derive both from the speed of the machine, so that a slow one refuses the files of a fast
/// one.
const WORK_FACTOR: u8 = 18;
const MAX_WORK_FACTOR: u8 = 20;
/// Memory that scrypt takes for each unit of its cost.
const SCRYPT_BLOCK_BYTES: u64 = 1024;

/// Purpose of a container.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Purpose {
    Export,
    Backup,
}

/// First entry of a container.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Manifest {
    version: u32,
    purpose: Purpose,
    /// Contact link of the owner.
    pub(super) owner: String,
    pub(super) created_unix_ms: u64,
}

/// Container that is being written.
pub(super) struct Writer<'a> {
    entries: tar::Builder<StreamWriter<&'a mut dyn Write>>,
    path: &'a Path,
}

/// Container whose every byte was found to be authentic.
pub(super) struct Reader<R = StreamReader<BufReader<File>>> {
    pub(super) manifest: Manifest,
    plain: R,
}

/// Creates a container with the entries that `fill` adds.
pub(super) fn write<T>(
    path: &Path,
    passphrase: &Password,
    (purpose, owner): (Purpose, String),
    fill: impl FnOnce(&mut Writer<'_>) -> Result<T, ClientError>,
) -> Result<T, ClientError> {
    passphrase.check_new()?;
    local_file::create(path, 0, |file| {
        let claim = memory::claim(SCRYPT_BLOCK_BYTES << WORK_FACTOR).map_err(failure)?;
        let mut recipient = scrypt::Recipient::new(passphrase.bare().into());
        recipient.set_work_factor(WORK_FACTOR);
        let encryptor =
            Encryptor::with_recipients([&recipient as _].into_iter()).map_err(io::Error::other);
        let stream = encryptor
            .and_then(|it| it.wrap_output(file as &mut dyn Write))
            .map_err(failed(path))?;
        drop(claim);
        let mut writer = Writer { entries: tar::Builder::new(stream), path };
        let manifest = Manifest { version: VERSION, purpose, owner, created_unix_ms: unix_ms() };
        writer.add_bytes("telegraph.json", serde_json::json!(manifest).to_string().as_bytes())?;
        let result = fill(&mut writer)?;
        writer
            .entries
            .into_inner()
            .and_then(StreamWriter::finish)
            .map_err(failed(path))
            .map(|_| result)
    })
}

/// Reads an entry that has to fit into memory.
pub(super) fn read_part(entry: &mut dyn Read) -> Result<Vec<u8>, ClientError> {
    let mut bytes = Vec::new();
    match entry.take(MAX_PART_BYTES).read_to_end(&mut bytes) {
        Ok(length) if (length as u64) < MAX_PART_BYTES => Ok(bytes),
        Ok(_) => Err(ClientError::NotAnArchive),
        Err(error) => Err(invalid(error)),
    }
}

impl Writer<'_> {
    pub(super) fn add(
        &mut self,
        name: &str,
        length: u64,
        content: &mut dyn Read,
    ) -> Result<(), ClientError> {
        let mut header = tar::Header::new_gnu();
        header.set_size(length);
        header.set_mode(0o600);
        header.set_mtime(unix_ms() / 1000);
        self.entries.append_data(&mut header, name, content.take(length)).map_err(failed(self.path))
    }

    pub(super) fn add_bytes(&mut self, name: &str, mut bytes: &[u8]) -> Result<(), ClientError> {
        self.add(name, bytes.len() as u64, &mut bytes)
    }
}

impl Reader {
    /// Opens a container and reads it once, so that a damaged one changes nothing.
    pub(super) fn open(
        path: &Path,
        passphrase: &Password,
        purpose: Purpose,
    ) -> Result<Self, ClientError> {
        Self::of_plain(decrypt(path, passphrase)?, purpose)
    }
}

impl<R: Read + Seek> Reader<R> {
    /// Reads the manifest from the decrypted bytes, and then all of them.
    pub(super) fn of_plain(mut plain: R, purpose: Purpose) -> Result<Self, ClientError> {
        let mut archive = tar::Archive::new(&mut plain);
        let first = archive.entries().map_err(invalid)?.next().ok_or(ClientError::NotAnArchive)?;
        let manifest: Manifest =
            serde_json::from_slice(&read_part(&mut first.map_err(invalid)?)?).map_err(invalid)?;
        match (manifest.version, manifest.purpose) {
            (VERSION, found) if found == purpose => {}
            (VERSION, Purpose::Export) => return Err(ClientError::OtherArchive("import")),
            (VERSION, Purpose::Backup) => return Err(ClientError::OtherArchive("restore")),
            _ => return Err(ClientError::NotAnArchive),
        }
        io::copy(&mut plain, &mut io::sink()).and_then(|_| plain.rewind()).map_err(invalid)?;
        Ok(Self { manifest, plain })
    }

    /// Passes each entry after the manifest on, with its name and length.
    pub(super) fn for_each(
        self,
        mut take: impl FnMut(&str, u64, &mut dyn Read) -> Result<(), ClientError>,
    ) -> Result<(), ClientError> {
        for entry in tar::Archive::new(self.plain).entries().map_err(invalid)?.skip(1) {
            let mut entry = entry.map_err(invalid)?;
            // Holes are read as zeros, so that a small container could fill the disk.
            if entry.header().entry_type().is_gnu_sparse() {
                return Err(ClientError::NotAnArchive);
            }
            let name = String::from_utf8_lossy(&entry.path_bytes()).into_owned();
            take(&name, entry.size(), &mut entry)?;
        }
        Ok(())
    }
}

fn decrypt(
    path: &Path,
    passphrase: &Password,
) -> Result<StreamReader<BufReader<File>>, ClientError> {
    let attempt = |form: &str, max_work_factor| {
        let mut identity = scrypt::Identity::new(form.into());
        identity.set_max_work_factor(max_work_factor);
        let decryptor = Decryptor::new_buffered(BufReader::new(local_file::open(path)?.0));
        Ok::<_, ClientError>(decryptor.and_then(|it| it.decrypt([&identity as _].into_iter())))
    };
    // The library tells the cost of a file only when it refuses it.
    let work_factor = match attempt("", 1)? {
        Err(DecryptError::ExcessiveWork { required: it @ ..=MAX_WORK_FACTOR, .. }) => it,
        _ => 1,
    };
    let _claim = memory::claim(SCRYPT_BLOCK_BYTES << work_factor).map_err(failure)?;
    for form in passphrase.archive_forms() {
        match attempt(&form, work_factor)? {
            Err(DecryptError::DecryptionFailed) => {}
            Err(DecryptError::Io(error)) => return Err(invalid(error)),
            plain => return plain.map_err(invalid),
        }
    }
    Err(ClientError::WrongPassphrase)
}

/// Blames the content of an archive, unless the system has failed to read it.
pub(super) fn invalid(error: impl Error + 'static) -> ClientError {
    let any: &(dyn Error + 'static) = &error;
    if let Some(code) = any.downcast_ref().and_then(io::Error::raw_os_error) {
        return FileError::Io(io::Error::from_raw_os_error(code)).into();
    }
    tracing::debug!(target: LOG, %error, "failed to read the file as an export or backup");
    ClientError::NotAnArchive
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read_entry_of(kind: tar::EntryType) -> Result<(), ClientError> {
        let manifest = br#"{"version":1,"purpose":"backup","owner":"","created_unix_ms":1}"#;
        let (mut entries, mut header) = (tar::Builder::new(Vec::new()), tar::Header::new_gnu());
        header.set_size(manifest.len() as u64);
        entries.append_data(&mut header, "telegraph.json", manifest.as_slice()).unwrap();
        header.set_size(0);
        header.set_entry_type(kind);
        let gnu = header.as_gnu_mut().unwrap();
        gnu.sparse[0].set_offset(512);
        gnu.sparse[0].set_length(0);
        gnu.set_real_size(512);
        entries.append_data(&mut header, "blobs/a", io::empty()).unwrap();
        let plain = io::Cursor::new(entries.into_inner().unwrap());
        Reader::of_plain(plain, Purpose::Backup)?.for_each(|_, _, _| Ok(()))
    }

    #[test]
    fn an_entry_with_holes_is_refused() {
        assert!(read_entry_of(tar::EntryType::Regular).is_ok());
        assert!(matches!(read_entry_of(tar::EntryType::GNUSparse), Err(ClientError::NotAnArchive)));
    }

    #[test]
    fn an_archive_opens_from_every_keyboard_and_with_the_file_that_it_was_made_with() {
        let (composed, decomposed, marked) = ("a\u{f1}o", "an\u{303}o", "\u{feff}an\u{303}o");
        for (made, given) in [
            (decomposed, composed),
            (composed, decomposed),
            (decomposed, marked),
            ("\u{feff}a\u{f1}o", marked),
            ("a\u{a0}b", "a\u{a0}b"),
        ] {
            let mut recipient = scrypt::Recipient::new(made.into());
            recipient.set_work_factor(2);
            let file = tempfile::NamedTempFile::new().unwrap();
            std::fs::write(&file, age::encrypt(&recipient, b"").unwrap()).unwrap();
            assert!(decrypt(file.path(), &Password::new(given).unwrap()).is_ok(), "{made:?}");
        }
        assert_eq!(Password::new(marked).unwrap().bare(), decomposed);
    }

    #[test]
    fn a_failed_read_is_not_called_damage() {
        let error = Reader::of_plain(File::open("/").unwrap(), Purpose::Backup).err().unwrap();
        assert!(telegraph_sdk::internal::chain(&error).contains("directory"), "{error}");
    }
}
