//! A backup file, verified and restored. The parts are its head, the sessions and the image of its
//! snapshot, and its entries.

use std::path::Path;
use std::{fs, io};

use bytes::Bytes;
use prost::Message as _;
use raft_core::internal::contents::{BackupContents, BackupOrigin};
use raft_core::internal::join::{Join, Moment};
use raft_core::membership::Member;
use raft_core::offline::backup::{Tail, backup, verify_backup};
use raft_core::offline::log::verify_log;
use raft_core::offline::restore::{Restore, restore};
use sha2::{Digest as _, Sha256};
use telegraph_proto::raft::{BackupHead, Entry, EntryReply};

use crate::input::Input;
use crate::targets::samples::{at, entries, fit, member, session_table, snapshot_meta};

/// A restored directory has a valid log, and its own backup ends where the first one did.
pub(crate) fn run(bytes: &[u8]) -> bool {
    let input = Input::read(bytes);
    let directory = tempfile::tempdir().expect("there is room for temporary files");
    let [from, data_dir, again] = ["from", "data", "again"].map(|it| directory.path().join(it));
    fs::write(&from, input.damaged(build(&input))).expect("there is room for temporary files");
    let is_piece = join_as_piece(&from, &directory.path().join("joined"));
    let commands = count_commands(&from);
    let Ok(summary) = verify_backup(&from) else { return is_piece };
    assert!(commands.expect("a verified backup can be inspected") <= summary.entries);
    let members = vec![Member::new(1, "host:1")];
    let plan = Restore { data_dir: data_dir.clone(), node_id: 1, members, attempt: 0 };
    if restore(&from, &plan).is_err() {
        return false;
    }
    verify_log(&data_dir.join("log")).expect("a restored log is valid");
    let second = backup(&data_dir, &again, Tail::Committed).expect("a restored node has a backup");
    assert_eq!((second.last, second.entries), (summary.last, summary.entries));
    true
}

/// Whether a piece is taken or refused, the joined backup is valid and ends where it says.
/// Returns `true` if it is taken.
fn join_as_piece(piece: &Path, joined: &Path) -> bool {
    let room = "there is room for temporary files";
    let base = build(&Input::read(&seeds()[1]));
    let spool = tempfile::tempfile().expect(room);
    let begun = Join::begin(&mut &base[..], joined, Moment::Latest, spool);
    let mut join = begun.ok().flatten().expect("the seed is a backup");
    let is_taken = join.add(&mut fs::File::open(piece).expect(room), piece).is_ok();

    let last = join.reached().last;
    join.finish(&mut fs::File::create(joined).expect(room)).expect(room);
    assert_eq!(verify_backup(joined).expect("a joined backup is valid").last, last);
    is_taken
}

/// Reads a backup as `backups` and `log --proposed` do. The latter does not verify it first.
fn count_commands(file: &Path) -> Option<u64> {
    let origin = BackupOrigin::of(file).ok()?;
    assert!(!origin.is_foreign_to(&origin));
    let mut contents = BackupContents::open(file).ok()?;
    if let Some(mut image) = contents.image().ok()? {
        io::copy(&mut image, &mut io::sink()).ok()?;
    }
    let mut count = 0;
    while contents.next_command().ok()?.is_some() {
        count += 1;
    }
    Some(count)
}

/// Builds the file. Counts and positions that the head leaves out are those of the content.
fn build(input: &Input) -> Vec<u8> {
    let (mut encoded, mut body) = (input.part(0).to_vec(), Vec::new());
    let entries = input.parts_from(3);
    let mut version = 1;
    if let Ok(mut head) = BackupHead::decode(input.part(0)) {
        if let Some(meta) = &mut head.snapshot {
            body = fit(meta, &input.part(1), &input.part(2));
        }
        let last = entries.last().and_then(|it| Entry::decode(it.clone()).ok()?.position);
        head.last = head.last.or(last).or(head.snapshot.as_ref().and_then(|it| it.last_applied));
        version += u32::from(head.follows.is_some());
        head.entries ^= entries.len() as u64;
        encoded = head.encode_to_vec();
    }
    let numbers = [version, encoded.len() as u32].map(u32::to_le_bytes).concat();
    let check = crc32c::crc32c_append(crc32c::crc32c(&numbers), &encoded).to_le_bytes();
    let mut file = [&b"RAFTBKUP"[..], &numbers, &check, &encoded].concat();
    body.chunks(64).for_each(|chunk| add_frame(&mut file, 1, chunk));
    // An entry may pose as a frame of another kind.
    entries.iter().for_each(|entry| add_frame(&mut file, 2 ^ input.kind, entry));
    let sum = Sha256::digest(&file);
    add_frame(&mut file, 3, &sum);
    file
}

fn add_frame(file: &mut Vec<u8>, kind: u32, payload: &[u8]) {
    let numbers = [kind, payload.len() as u32].map(u32::to_le_bytes).concat();
    let check =
        crc32c::crc32c(&[&numbers, &(file.len() as u64).to_le_bytes()[..], payload].concat());
    file.extend([&check.to_le_bytes()[..], &numbers, payload].concat());
}

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let input = |snapshot, follows, entries: Vec<_>| {
        let (backup_id, cluster_id) = (vec![1; 16].into(), vec![2; 16].into());
        let head = BackupHead {
            backup_id,
            cluster_id,
            snapshot,
            follows,
            reply_salt: 7,
            reply_origin: 8,
            term: 1,
            members: vec![member(1)],
            ..Default::default()
        };
        let front = [head.encode_to_vec().into(), session_table().into(), "image".into()];
        Input::of(0, front.into_iter().chain(entries))
    };
    let reply = EntryReply { reply: "done".into(), build: 1 }.encode_to_vec();
    let answered = |first| -> Vec<Bytes> {
        entries(first).iter().map(|entry| [&entry[..], &reply[..]].concat().into()).collect()
    };
    vec![
        input(Some(snapshot_meta()), None, entries(10)).damageable(b'R'),
        input(Some(snapshot_meta()), None, Vec::new()).encode_to_vec(),
        input(None, None, entries(0)).encode_to_vec(),
        input(Some(snapshot_meta()), None, answered(10)).encode_to_vec(),
        // One piece follows the snapshot, and one overlaps it.
        input(None, at(9), answered(10)).damageable(b'R'),
        input(None, at(7), entries(8)).encode_to_vec(),
    ]
}
