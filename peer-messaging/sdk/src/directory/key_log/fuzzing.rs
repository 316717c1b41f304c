//! The files of a known key log under damage, for `tests/fuzz`.

use std::path::Path;
use std::sync::{Arc, LazyLock};

use prost::encoding;
use telegraph_proto::key_log::{Checkpoint, Entry, Head, PAGE, tags};

use crate::directory::key_log::chain::Chain;
use crate::directory::key_log::download::Download;
use crate::directory::key_log::files;
use crate::directory::key_log::index::Index;
use crate::profile::{KEY_DOWNLOAD, KEY_INDEX, KEY_LOG, KEY_SIGNATURES, Profile};

/// Number of entries after the index, and in the download.
const FEW: usize = 5;

/// Each of 256 names has several entries.
static ENTRIES: LazyLock<Vec<Entry>> = LazyLock::new(|| {
    let entry = |place: usize| -> Entry { std::array::from_fn(|at| place.to_le_bytes()[at / 16]) };
    (0..PAGE + FEW).map(entry).collect()
});
static MARK: LazyLock<Head> = LazyLock::new(|| Head::default().after(&ENTRIES[..PAGE]));
static INDEX: LazyLock<Vec<u8>> = LazyLock::new(|| Index::encode(&ENTRIES[..PAGE], &[*MARK]));

/// Looks up some names after `damage` has changed the index (0), the log (1) and the download (2).
/// Damage never gives a wrong answer or blames a manager. Returns `true` if the log has survived.
pub fn key_log(
    directory: &Path,
    names: u8,
    sign: impl Fn(Head) -> Checkpoint,
    damage: impl Fn(usize, Vec<u8>) -> Vec<u8>,
) -> bool {
    let profile = Arc::new(Profile::open(directory).expect("a profile is created"));
    let write = |name: &str, bytes: &[u8]| profile.write(name, bytes).expect("there is room");
    let early = sign(Head::default().after(&ENTRIES[..FEW]));
    let last = sign(MARK.after(&ENTRIES[PAGE..]));

    let download = Download::new(Arc::downgrade(&profile), &early, 0);
    download.save(&ENTRIES[..FEW], 0).expect("there is room");
    let saved = profile.read(KEY_DOWNLOAD).ok().flatten().expect("the download was saved");
    let damaged = damage(2, saved.clone());
    write(KEY_DOWNLOAD, &damaged);
    let loaded = download.load().unwrap_or_default();
    let counts = Chain::default().extend(&loaded, early);
    assert_eq!(counts, loaded == ENTRIES[..FEW], "a download is misjudged");
    assert!(counts || damaged != saved, "a sound download is lost");

    let (log, mut signed) = (damage(1, ENTRIES.as_flattened().to_vec()), Vec::<u8>::new());
    encoding::uint64::encode(2, &last.head.size, &mut signed);
    encoding::bytes::encode(3, &last.encode(), &mut signed);
    write(KEY_SIGNATURES, &signed);
    write(KEY_INDEX, &damage(0, INDEX.to_vec()));
    write(KEY_LOG, &log);
    let (mut chain, _) = files::load(&profile).expect("the checkpoint is read");
    check_lookup(&mut chain, names);
    let has_survived = chain.compare(early, None);
    check_lookup(&mut chain, names);
    assert!(chain.contradiction.is_none(), "damage is blamed on a manager");
    assert!(has_survived || log != ENTRIES.as_flattened(), "a sound log is lost");
    has_survived
}

fn check_lookup(chain: &mut Chain, names: u8) {
    let wanted = Vec::from_iter(ENTRIES.iter().take(names.into()).map(|it| tags(it).0));
    let mut found = chain.find(&wanted);
    found.sort_unstable();
    assert!([0, ENTRIES.len() as u64].contains(&chain.size()), "a part passes for the whole log");
    let expected = (0..chain.size()).zip(ENTRIES.iter().copied()).filter(|it| it.1[0] < names);
    assert!(expected.eq(found), "a lookup gives a wrong answer");
}
