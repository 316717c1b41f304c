//! The key log in a profile.
//!
//! | file | content |
//! |---|---|
//! | `key-log` | the entries; not synced, because the checkpoints reveal any damage |
//! | `key-log.index` | an [`Index`] of a long log; rebuilt if it is missing or does not fit |
//! | `key-log.signed` | [`Saved`] |
//! | `key-log.evidence` | a `Testimony` that ends with the checkpoint which contradicts it |

use std::fs::{File, OpenOptions};
use std::io;
use std::os::unix::fs::{FileExt as _, OpenOptionsExt as _};

use prost::Message as _;
use telegraph_proto::identity::Testimony;
use telegraph_proto::key_log::{Checkpoint, Entry, MAX_ENTRIES};
use telegraph_proto::roster::Roster;

use crate::directory::key_log::chain::{Chain, MAX_UNINDEXED};
use crate::directory::key_log::index::{Index, read_entries};
use crate::profile::{KEY_EVIDENCE, KEY_INDEX, KEY_LOG, KEY_SIGNATURES, Profile};

const ENTRY_BYTES: u64 = size_of::<Entry>() as u64;

#[derive(prost::Message)]
struct Saved {
    #[prost(uint64, tag = "1")]
    roster_version: u64,
    /// Number of entries.
    #[prost(uint64, tag = "2")]
    size: u64,
    #[prost(bytes = "vec", repeated, tag = "3")]
    checkpoints: Vec<Vec<u8>>,
    #[prost(bytes = "vec", tag = "4")]
    contradiction: Vec<u8>,
    /// Contact who has passed that on.
    #[prost(string, tag = "5")]
    witness: String,
}

/// Returns the chain, and the version of its roster. Entries that are lost are read again, and
/// must then agree with the saved checkpoints.
pub(super) fn load(profile: &Profile) -> Option<(Chain, u64)> {
    let saved = Saved::decode(&profile.read(KEY_SIGNATURES).ok()??[..]).ok()?;
    let checkpoints =
        Vec::from_iter(saved.checkpoints.iter().filter_map(|it| Checkpoint::verify(it)));
    let complete = |mut chain: Chain| {
        let last = checkpoints.iter().find(|it| it.head.size == saved.size)?;
        let file = File::open(profile.directory().join(KEY_LOG)).ok()?;
        let rest = read_entries(&file, chain.size(), saved.size.min(MAX_ENTRIES))?;
        chain.extend(&rest, *last).then_some(chain)
    };
    let indexed = Index::open(profile).map(Chain::indexed).and_then(complete);
    let mut chain = indexed.or_else(|| complete(Chain::default())).unwrap_or_default();
    chain.written = chain.size();
    chain.contradiction =
        Checkpoint::verify(&saved.contradiction).map(|it| (it, saved.witness.parse().ok()));
    for checkpoint in checkpoints {
        chain.compare(checkpoint, None);
    }
    Some((chain, saved.roster_version))
}

/// Saves a chain, and the result of [`Chain::next_index`].
pub(super) fn save(
    profile: &Profile,
    chain: &mut Chain,
    roster: &Roster,
    index: Option<Vec<u8>>,
) -> io::Result<()> {
    let mut saved = Saved {
        roster_version: roster.body().version,
        size: chain.size(),
        checkpoints: chain.signed().chain(chain.ahead()).map(Checkpoint::encode).collect(),
        ..Saved::default()
    };
    if let Some((odd, witness)) = &chain.contradiction {
        saved.contradiction = odd.encode();
        saved.witness = witness.as_ref().map(ToString::to_string).unwrap_or_default();
        let mut evidence = testimony(chain, roster);
        evidence.checkpoints.push(odd.encode());
        profile.write(KEY_EVIDENCE, &evidence.encode_to_vec()).map_err(io::Error::other)?;
    }
    let path = profile.directory().join(KEY_LOG);
    let file =
        OpenOptions::new().create(true).write(true).truncate(false).mode(0o600).open(path)?;
    file.write_all_at(chain.unwritten().as_flattened(), chain.written * ENTRY_BYTES)?;
    file.set_len(chain.size() * ENTRY_BYTES)?;
    profile.write(KEY_SIGNATURES, &saved.encode_to_vec()).map_err(io::Error::other)?;
    chain.written = chain.size();
    if let Some(bytes) = index {
        profile.write(KEY_INDEX, &bytes).map_err(io::Error::other)?;
        if let Some((index, _)) = Index::open(profile) {
            chain.use_index(index);
        }
    } else if chain.size() < MAX_UNINDEXED {
        profile.remove(KEY_INDEX).map_err(io::Error::other)?;
    }
    Ok(())
}

pub(super) fn testimony(chain: &Chain, roster: &Roster) -> Testimony {
    Testimony {
        roster: roster.as_bytes().into(),
        checkpoints: chain.signed().map(Checkpoint::encode).collect(),
    }
}
