//! The inside of a container's encryption, for `tests/fuzz`.

use std::fs;
use std::io::{self, Cursor};
use std::path::Path;

use telegraph_sdk::internal::profile::{Profile, RESTORING};

use crate::archive::backup::unpack;
use crate::archive::container::{Purpose, Reader, invalid};
use crate::text::time::in_utc;

/// Restores the decrypted bytes of a backup into a new profile in `directory`; returns `true` if
/// they are accepted. The entries yield no more bytes than the container has.
pub fn archive(plain: &[u8], directory: &Path) -> bool {
    let open = || Reader::of_plain(Cursor::new(plain), Purpose::Backup);
    let (Ok(first), Ok(second)) = (open(), open()) else { return false };
    in_utc(first.manifest.created_unix_ms);
    let mut left = plain.len() as u64;
    _ = first.for_each(|_, _, entry| {
        let length = io::copy(&mut io::Read::take(entry, left + 1), &mut io::sink());
        let rest = left.checked_sub(length.map_err(invalid)?);
        left = rest.expect("entries are no longer than their container");
        Ok(())
    });
    let profile = Profile::open(directory).expect("a profile is created");
    let staging = directory.join(RESTORING);
    fs::create_dir(&staging).expect("a folder is created");
    unpack(second, &profile, &staging).is_ok()
}
