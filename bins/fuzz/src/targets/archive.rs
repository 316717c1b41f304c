//! The tar stream inside the encryption of a client's backup or export. Each part is an entry:
//! its `kind` is the type of the entry, its parts are name and content, and its damage changes the
//! header before the checksum is computed.

use prost::Message as _;
use tar::{EntryType, Header};

use crate::input::{Input, seed};

const BLOCK_BYTES: usize = 512;

pub(crate) fn run(bytes: &[u8]) -> bool {
    let (input, mut plain) = (Input::read(bytes), Vec::new());
    for entry in input.parts.iter().map(|part| Input::read(part)) {
        let (mut header, content) = (Header::new_gnu(), entry.part(1));
        header.as_mut_bytes().iter_mut().zip(entry.part(0)).for_each(|(to, byte)| *to = byte);
        header.set_entry_type(EntryType::new(entry.kind as u8));
        header.set_size(content.len() as u64);
        // The two fields that give an entry holes; the content follows them.
        if let (Some(gnu), holes @ 1..) = (header.as_gnu_mut(), u64::from(entry.kind >> 8)) {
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
    telegraph_client::fuzzing::archive(&input.damaged(plain))
}

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let entry = |kind: u8, name: &str, content: &str| Input::of(kind.into(), [name, content]);
    let manifest = r#"{"version":1,"purpose":"backup","owner":"bob","created_unix_ms":1}"#;
    let manifest = entry(b'0', "telegraph.json", manifest).encode_to_vec();
    let settings =
        format!("version = 1\ndevice_id = \"{}\"\nusername = \"bob\"\n", "d1".repeat(16));
    let vault = r#"{"version":1,"data_key_by_password":"","data_key_by_account":"AQID",
        "sealed_by_password":"","sealed_by_recovery_code":"","sequence":1}"#;
    let rows = entry(b'0', "rows/1", "rows").damageable(b'r');
    let others = [
        entry(b'0', "profile.toml", &settings),
        entry(b'0', "vault.json", vault),
        entry(b'L', "././@LongLink", "files/1/a long name\0"),
    ];
    let mut seeds = others.map(|it| seed(0, [&manifest, &it.encode_to_vec(), &rows])).to_vec();
    seeds.push(Input::of(0, [manifest, rows]).damageable(b't'));
    seeds
}
