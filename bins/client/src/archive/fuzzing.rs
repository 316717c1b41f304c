//! The inside of a container's encryption, for `bins/fuzz`.

use std::io::{self, Cursor};

use crate::archive::container::{Purpose, Reader, invalid};
use crate::profile::settings::Settings;
use crate::profile::vault::Vault;
use crate::time::precise;

/// Reads the decrypted bytes of a backup; returns `true` if they are accepted. The entries yield no
/// more bytes than the container has.
pub fn archive(plain: &[u8]) -> bool {
    let Ok(reader) = Reader::of_plain(Cursor::new(plain), Purpose::Backup) else { return false };
    precise(reader.manifest.created_unix_ms);
    let mut left = plain.len() as u64;
    let read = reader.for_each(|name, _, entry| {
        let mut bytes = Vec::new();
        let length = io::copy(&mut io::Read::take(entry, left + 1), &mut bytes).map_err(invalid)?;
        left = left.checked_sub(length).expect("entries are no longer than their container");
        match name {
            "profile.toml" => Settings::parse(&bytes).map(drop).map_err(invalid),
            "vault.json" => serde_json::from_slice::<Vault>(&bytes).map(drop).map_err(invalid),
            _ => Ok(()),
        }
    });
    read.is_ok()
}
