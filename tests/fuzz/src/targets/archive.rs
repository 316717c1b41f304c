//! The tar stream inside the encryption of a client's backup or export. Each part is an entry:
//! its `kind` selects one of `TYPES`, its parts are name and content, and its damage changes the
//! header before the checksum is computed.

use std::path::Path;

use prost::Message as _;
use tar::{EntryType, Header};
use telegraph_interface::fuzzing::archive;

use crate::input::{Input, seed};

const BLOCK_BYTES: usize = 512;
/// File, long name, sparse file, extended header, links, directory, long link.
const TYPES: [u8; 8] = *b"0LSx125K";

pub(crate) fn run(bytes: &[u8]) -> bool {
    let (input, mut plain) = (Input::read(bytes), Vec::new());
    for entry in input.parts.iter().map(|part| Input::read(part)) {
        let (mut header, content) = (Header::new_gnu(), entry.part(1));
        header.as_mut_bytes().iter_mut().zip(entry.part(0)).for_each(|(to, byte)| *to = byte);
        header.set_entry_type(EntryType::new(TYPES[entry.kind as usize % TYPES.len()]));
        header.set_size(content.len() as u64);
        // A sparse file begins with a hole; the content follows it.
        if let (Some(gnu), holes @ 1..) = (header.as_gnu_mut(), u64::from(entry.kind / 8)) {
            gnu.sparse[0].set_offset(holes);
            gnu.sparse[0].set_length(content.len() as u64);
            gnu.set_real_size(holes + content.len() as u64);
        }
        let changed = entry.damaged(header.as_bytes().to_vec());
        header.as_mut_bytes().iter_mut().zip(changed).for_each(|(to, byte)| *to = byte);
        header.set_cksum();
        plain.extend([&header.as_bytes()[..], &content].concat());
        plain.resize(plain.len().next_multiple_of(BLOCK_BYTES), 0);
    }
    plain.resize(plain.len() + 2 * BLOCK_BYTES, 0);
    let root = tempfile::tempdir().expect("there is room for temporary files");
    let is_accepted = archive(&input.damaged(plain), &root.path().join("profile"));
    check_names(root.path(), root.path());
    is_accepted
}

/// Checks that a restore has made only files and folders of a profile, and no link.
fn check_names(root: &Path, folder: &Path) {
    const NAMES: &str = "profile.toml vault.json config.toml ca.pem managers.json handovers lock \
        restoring restoring/messages.redb restoring/messages.redb.wal \
        restoring/messages.redb.files";
    for entry in folder.read_dir().expect("a folder is listed").flatten() {
        let path = entry.path();
        let name = path.strip_prefix(root.join("profile")).expect("it lies in the profile");
        let name = name.to_str().expect("it is a name of ours");
        let blob = name.strip_prefix("restoring/messages.redb.files/");
        let is_blob = blob.is_some_and(|it| it.bytes().all(|it| it.is_ascii_hexdigit()));
        let is_known = name.is_empty() || is_blob || NAMES.split(' ').any(|it| it == name);
        assert!(is_known && !path.is_symlink(), "a restore has made {name}");
        if path.is_dir() {
            check_names(root, &path);
        }
    }
}

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let entry = |kind: u32, name: &str, content: &str| Input::of(kind, [name, content]);
    let manifest = r#"{"version":1,"purpose":"backup","owner":"bob","created_unix_ms":1}"#;
    let manifest = entry(0, "telegraph.json", manifest).encode_to_vec();
    let settings =
        format!("version = 1\ndevice_id = \"{}\"\nusername = \"bob\"\n", "d1".repeat(16));
    let vault = r#"{"version":1,"data_key_by_password":"","data_key_by_account":"AQID",
        "sealed_by_password":"","sealed_by_recovery_code":"","sequence":1}"#;
    let front = [
        manifest,
        entry(0, "profile.toml", &settings).encode_to_vec(),
        entry(0, "vault.json", vault).encode_to_vec(),
    ];
    let blob = format!("blobs/{}", "ab".repeat(16));
    let others = [
        vec![entry(0, "rows/1", "\x01\x03key\x05value").damageable(b'r')],
        vec![entry(0, "config.toml", "listen = \"a\"\nlanguage = \"es\"\n").encode_to_vec()],
        vec![
            entry(1, "././@LongLink", &format!("{blob}\0")).encode_to_vec(),
            entry(0, "a", "b").encode_to_vec(),
        ],
        vec![entry(0, &blob, "sealed").encode_to_vec()],
    ];
    let mut seeds = others.map(|it| seed(0, front.iter().chain(&it))).to_vec();
    seeds.push(Input::of(0, front).damageable(b't'));
    seeds
}
