use std::collections::BTreeMap;
use std::path::Path;

use super::*;
use crate::database::on_disk::Directory;

fn open(dir: &Path) -> Result<Tree, StoreError> {
    Tree::open(Arc::new(Directory(dir.to_owned())), u64::MAX, |_, _| Ok(()))
}

fn change(key: &[u8], value: &[u8]) -> WriteBatch {
    BTreeMap::from([(key.to_vec(), Some(value.to_vec()))])
}

fn replacement(tree: &Tree, pairs: WriteBatch) -> (Generation, Ranges) {
    let mut replacement = Replacement::new(tree.new_generation().unwrap());
    let mut pairs = pairs.into_iter().map(|(key, value)| (key, value.unwrap()));
    replacement.load(|insert| pairs.try_for_each(insert)).unwrap();
    replacement.finish(WriteBatch::new()).unwrap()
}

fn generations(dir: &Path) -> usize {
    dir.read_dir().unwrap().filter(|entry| entry.as_ref().unwrap().path().is_dir()).count()
}

#[test]
fn what_was_committed_is_there_when_it_is_opened_again_at_once() {
    let dir = tempfile::tempdir().unwrap();
    for n in 0..100_u8 {
        let tree = open(dir.path()).unwrap();
        assert_eq!(tree.range(&Range::of(2), 99).unwrap().len(), usize::from(n));
        tree.commit(change(&[2, n], b"kept")).unwrap();
        tree.flush().unwrap();
    }
}

#[test]
fn a_successor_is_seen_by_nobody_before_it_succeeds() {
    let dir = tempfile::tempdir().unwrap();
    let mut tree = open(dir.path()).unwrap();
    tree.commit(change(&[2], b"old")).unwrap();
    drop(replacement(&tree, change(&[3], b"abandoned")));
    let replacement = replacement(&tree, change(&[2], b"new"));
    assert_eq!(replacement.0.state().get(&[3]).unwrap(), None);
    assert_eq!(tree.get(&[2]).unwrap().unwrap(), b"old");
    tree.replace(replacement).unwrap();
    assert_eq!(tree.get(&[2]).unwrap().unwrap(), b"new");
    drop(tree);
    assert_eq!(open(dir.path()).unwrap().get(&[2]).unwrap().unwrap(), b"new");
}

#[test]
fn a_replacement_that_was_interrupted_leaves_the_old_state_and_no_remains() {
    let dir = tempfile::tempdir().unwrap();
    let tree = open(dir.path()).unwrap();
    tree.commit(change(&[2], b"old")).unwrap();
    std::mem::forget(replacement(&tree, change(&[2], b"new")));
    tree.flush().unwrap();
    assert_eq!(generations(dir.path()), 2);
    drop(tree);
    let tree = open(dir.path()).unwrap();
    assert_eq!(tree.get(&[2]).unwrap().unwrap(), b"old");
    assert_eq!(generations(dir.path()), 1);
}

#[test]
fn a_load_has_every_pair_or_the_error_of_its_source() {
    let dir = tempfile::tempdir().unwrap();
    let tree = open(dir.path()).unwrap();
    for count in [0, 1, 255, 256, 257, 3000_u16] {
        let pairs = (0..count).map(|n| ([&[2], &n.to_be_bytes()[..]].concat(), vec![7]));
        let loaded = tree.new_generation().unwrap();
        loaded.state().load(&mut |insert| pairs.clone().try_for_each(insert)).unwrap();
        let found = loaded.state().range(&Range::all(), usize::MAX).unwrap();
        assert_eq!(found, Vec::from_iter(pairs.clone()));
        let failed = loaded.state().load(&mut |insert| {
            pairs.clone().try_for_each(insert).and(Err(StoreError::Superseded))
        });
        assert!(matches!(failed, Err(StoreError::Superseded)), "{failed:?}");
    }
}

#[test]
fn many_replacements_do_not_pile_up() {
    let dir = tempfile::tempdir().unwrap();
    let mut tree = open(dir.path()).unwrap();
    for n in 0..30_u8 {
        let crowd = (0..500_u16).map(|k| (k.to_be_bytes().to_vec(), Some(vec![n; 100])));
        let replacement = replacement(&tree, crowd.collect());
        tree.replace(replacement).unwrap();
    }
    assert_eq!(generations(dir.path()), 1);
    let size = bytes_below(dir.path());
    assert!(size < 2 << 20, "{size} bytes");
}

#[test]
fn a_write_that_was_lost_on_its_own_is_noticed() {
    let dir = tempfile::tempdir().unwrap();
    let tree = open(dir.path()).unwrap();
    tree.commit(change(&[2], b"first")).unwrap();
    tree.commit(change(&[3], b"second")).unwrap();
    tree.commit(change(&[2], b"third")).unwrap();
    tree.current.state().commit(change(&[2], b"first")).unwrap();
    drop(tree);
    assert!(matches!(open(dir.path()), Err(StoreError::Damaged(_))));
}

#[test]
fn a_directory_whose_contents_are_not_recognised_is_damaged_and_not_empty() {
    let dir = tempfile::tempdir().unwrap();
    drop(open(dir.path()).unwrap());
    std::fs::write(dir.path().join("0/db"), [0xaa; 5000]).unwrap();
    assert!(matches!(open(dir.path()), Err(StoreError::Damaged(_))));
}

/// Makes random changes of a few keys, and applies them to `state` as well.
fn change_randomly(
    dice: &mut crate::tests::fixtures::TestRng,
    state: &mut BTreeMap<Vec<u8>, Vec<u8>>,
    fill: u8,
) -> WriteBatch {
    let changes: WriteBatch = (0..1 + dice.below(6))
        .map(|_| {
            let key = vec![1 + dice.below(3) as u8, dice.below(40) as u8];
            let value = (!dice.one_in(3)).then(|| vec![fill; dice.below(5)]);
            (key, value)
        })
        .collect();
    for (key, value) in &changes {
        match value {
            Some(value) => state.insert(key.clone(), value.clone()),
            None => state.remove(key),
        };
    }
    changes
}

#[test]
fn a_moment_is_held_while_the_state_moves_on() {
    let dir = tempfile::tempdir().unwrap();
    let mut tree = open(dir.path()).unwrap();
    let mut dice = crate::tests::fixtures::TestRng(11);
    let mut state: BTreeMap<Vec<u8>, Vec<u8>> = BTreeMap::new();
    let mut on_disk = 0;
    for round in 0..60_u8 {
        // All pre-images on disk, some, none.
        tree.pre_image_bytes = [0, 1000, usize::MAX][usize::from(round) % 3];
        let number = tree.open_snapshot().unwrap();
        let expected_state = state.clone();
        let mut rest = Range { from: vec![1, dice.below(20) as u8], to: vec![3, 20] };
        loop {
            for _ in 0..dice.below(4) {
                tree.commit(change_randomly(&mut dice, &mut state, round)).unwrap();
            }
            let snapshot = tree.snapshot(number).unwrap();
            let limit = [1, 3, 17, 999][dice.below(4)];
            let expected = KeyValues::range(&expected_state, &rest, limit).unwrap();
            assert_eq!(snapshot.range(&rest, limit).unwrap(), expected, "round {round}");
            match expected.last() {
                Some((last, _)) => rest = rest.after(last),
                None => break,
            }
        }
        let spilled =
            tree.snapshot(number).unwrap().spilled.range(&Range::all(), usize::MAX).unwrap().len();
        assert!(spilled == 0 || round % 3 < 2, "there was room in memory");
        on_disk += spilled;
        tree.release_snapshot(number).unwrap();
        assert!(matches!(tree.snapshot(number), Err(StoreError::Superseded)));
        assert_eq!(tree.current.tables.scratch().unwrap().range(&Range::all(), 1).unwrap(), []);
    }
    assert!(on_disk > 100, "{on_disk} keys went to disk");
}

#[test]
fn a_moment_is_whole_though_commits_do_not_wait_for_its_reader() {
    let dir = tempfile::tempdir().unwrap();
    let mut tree = open(dir.path()).unwrap();
    let mut dice = crate::tests::fixtures::TestRng(12);
    let mut state: BTreeMap<Vec<u8>, Vec<u8>> = BTreeMap::new();
    for round in 0..30_u8 {
        tree.pre_image_bytes = [0, 1000, usize::MAX][usize::from(round) % 3];
        let number = tree.open_snapshot().unwrap();
        let expected_state = state.clone();
        let read = std::sync::atomic::AtomicBool::new(false);
        let mut commits = 0;
        std::thread::scope(|scope| {
            let (snapshot, read) = (tree.snapshot(number).unwrap(), &read);
            let reading = scope.spawn(move || {
                let mut found = BTreeMap::new();
                let mut rest = Range::state();
                loop {
                    let page = snapshot.range(&rest, 7).unwrap();
                    let Some((last, _)) = page.last() else { break };
                    rest = rest.after(last);
                    found.extend(page);
                }
                read.store(true, Ordering::Release);
                found
            });
            while commits < 20 || !read.load(Ordering::Acquire) {
                tree.commit(change_randomly(&mut dice, &mut state, round)).unwrap();
                commits += 1;
            }
            assert_eq!(reading.join().unwrap(), expected_state, "round {round}");
        });
        tree.release_snapshot(number).unwrap();
    }
}

#[test]
fn a_moment_outlives_its_state_and_nothing_outlives_it() {
    let dir = tempfile::tempdir().unwrap();
    let mut tree = open(dir.path()).unwrap();
    tree.commit(change(&[2], b"first")).unwrap();
    let number = tree.open_snapshot().unwrap();
    tree.commit(change(&[2], b"second")).unwrap();
    for _ in 0..3 {
        let replacement = replacement(&tree, change(&[3], b"other"));
        tree.replace(replacement).unwrap();
        tree.commit(change(&[2], b"third")).unwrap();
        let snapshot = tree.snapshot(number).unwrap();
        assert_eq!(snapshot.range(&Range::state(), 9).unwrap(), [(vec![2], b"first".to_vec())]);
    }
    tree.release_snapshot(number).unwrap();
    assert_eq!(generations(dir.path()), 1);

    // A later view ends an earlier one, and a process that dies ends both.
    let (earlier, later) = (tree.open_snapshot().unwrap(), tree.open_snapshot().unwrap());
    assert!(matches!(tree.snapshot(earlier), Err(StoreError::Superseded)));
    tree.release_snapshot(earlier).unwrap();
    tree.commit(change(&[2], b"fourth")).unwrap();
    let snapshot = tree.snapshot(later).unwrap();
    assert_eq!(snapshot.range(&Range::state(), 1).unwrap(), [(vec![2], b"third".to_vec())]);
    tree.flush().unwrap();
    drop(tree);
    let tree = open(dir.path()).unwrap();
    assert_eq!(tree.get(&[2]).unwrap().unwrap(), b"fourth");
    assert_eq!(generations(dir.path()), 1);
}

fn bytes_below(path: &Path) -> u64 {
    match path.read_dir() {
        Ok(entries) => entries.map(|entry| bytes_below(&entry.unwrap().path())).sum(),
        Err(_) => path.metadata().map_or(0, |file| file.len()),
    }
}

#[test]
fn a_view_of_an_older_program_is_left_to_be_set_aside() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("db"), [0xaa; 5000]).unwrap();
    assert!(matches!(open(dir.path()), Err(StoreError::Damaged(_))));
    assert!(dir.path().join("db").exists());
}
