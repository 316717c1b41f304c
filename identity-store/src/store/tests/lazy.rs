//! Views that are verified while they are used.

use std::fs;

use super::crash::copy;
use super::*;

const PEOPLE: u64 = 300;

fn person(number: u64) -> Person {
    Person::named(&format!("person{number}"))
}

fn login(index: u64) -> Entry {
    entry(index, 1000 * index, person(index % PEOPLE).login("phone", &index.to_string()).encode())
}

/// Returns a store with a dozen ranges, in which each person has a session.
fn crowded() -> (TempDir, IdentityStore) {
    let dir = tempfile::tempdir().unwrap();
    let (mut store, _) = open(dir.path());
    let mut all = entries(&Vec::from_iter((0..PEOPLE).map(|n| person(n).register())));
    all.extend((PEOPLE + 1..=2 * PEOPLE).map(login));
    store.apply(&all, &|_| recorded(&all)).unwrap();
    store.view.flush().unwrap();
    (dir, store)
}

fn killed(dir: &TempDir) -> TempDir {
    let left = tempfile::tempdir().unwrap();
    copy(dir.path(), left.path());
    left
}

fn lazily(dir: &TempDir) -> (IdentityStore, IdentityReader) {
    IdentityStore::of(View::open(dir.path(), 1).unwrap(), CLUSTER)
}

fn is_pending(store: &IdentityStore) -> bool {
    store.view.read(|tree| Ok(tree.unverified().is_pending())).unwrap()
}

#[test]
fn a_lost_or_outdated_pair_reaches_no_reader_no_command_and_no_snapshot() {
    let (sound, _store) = crowded();
    let victim = (0..PEOPLE).map(person).max_by_key(Person::id).unwrap();
    let login = [entry(900, 900_000, victim.login("laptop", "new").encode())];
    for is_lost in [true, false] {
        let damaged = killed(&sound);
        let ((mut store, _), key) = (open(damaged.path()), keys::account(&victim.id()));
        let before = store.view.read(|tree| tree.get(&key)).unwrap().filter(|_| !is_lost);
        store.apply(&login, &|_| Vec::new()).unwrap();
        store.view.read(|tree| tree.current().state().commit([(key, before)].into())).unwrap();
        drop(store);
        for way in 0..6 {
            let dir = killed(&damaged);
            let (mut store, reader) = lazily(&dir);
            assert_eq!(reader.counts().unwrap().accounts, PEOPLE, "other ranges are served");
            let is_refused = match way {
                0 => reader.account(&victim.id()).is_err(),
                1 => reader.digest().is_err(),
                2 => store.apply(&login, &|_| Vec::new()).is_err(),
                3 => store.snapshot().unwrap()(&mut Vec::new()).is_err(),
                4 => reader.compact(|| true).is_err(),
                _ => reader.verify(|| true).is_err(),
            };
            assert!(is_refused && reader.account(&victim.id()).is_err(), "way {way}");
            drop(store);
            assert!(IdentityStore::has_failed_verification(dir.path()));
            assert_eq!(lazily(&dir).1.rebuilds(), 1);
        }
    }
}

#[test]
fn indexes_that_contradict_the_records_are_found_at_the_end() {
    let (dir, store) = crowded();
    let changes = [(keys::username(&person(7).username()), None)].into();
    store.view.commit(changes, [].into(), None).unwrap();
    drop(store);
    let (_store, reader) = lazily(&dir);
    assert!(matches!(
        reader.verify(|| true),
        Err(StoreError::Damaged("its indexes do not match its records"))
    ));
    assert!(reader.counts().is_err());
}

#[test]
fn commits_and_other_verifiers_cause_no_false_alarm() {
    let (dir, _) = crowded();
    for round in 10..15 {
        let (mut store, reader) = lazily(&dir);
        assert!(is_pending(&store));
        let mut indexes = 100 * round..;
        let mut commit = || store.apply(&[login(indexes.next().unwrap())], &|_| vec![]).is_ok();
        assert!(commit());
        std::thread::scope(|scope| {
            scope.spawn(|| assert!(reader.verify(|| true).unwrap()));
            assert!(reader.verify(commit).unwrap());
        });
        assert!(!is_pending(&store) && !dir.path().join("view.unverified").exists());
    }
}

#[test]
fn the_ranges_outlast_kills_restores_compactions_and_a_full_file() {
    let (dir, mut store) = crowded();
    let image = image_of(&mut store);
    for step in 0..4 {
        match step {
            1 => store.restore(&mut image.as_slice(), &recorded(&[])).unwrap(),
            2 => assert!(store.view.compact(|| true).unwrap()),
            3 => {
                // Long keys become starts of ranges, and fill the file soon.
                let record = |n: u8| (vec![n; 20_000], Some(vec![]));
                store.apply(&[], &|_| (0..=255).map(record).collect()).unwrap();
                (0..300).for_each(|_| drop(store.apply(&[], &|_| vec![record(200)]).unwrap()));
                assert!(fs::metadata(dir.path().join("view/ranges")).unwrap().len() < 5 << 20);
                store.view.flush().unwrap();
            }
            _ => {}
        }
        // In the file of ranges, but not yet in sled's.
        store.apply(&[login(1000 + step)], &|_| Vec::new()).unwrap();
        let left = killed(&dir);
        let (survivor, reader) = lazily(&left);
        assert!(is_pending(&survivor) && reader.verify(|| true).unwrap(), "step {step}");
    }
}

#[test]
fn missing_outdated_or_damaged_ranges_cost_one_slow_start() {
    let (dir, mut store) = crowded();
    let path = dir.path().join("view/ranges");
    let outdated = fs::read(&path).unwrap();
    store.apply(&[login(1000)], &|_| Vec::new()).unwrap();
    drop(store);
    let mut flipped = fs::read(&path).unwrap();
    let cut = flipped[..100].to_vec();
    *flipped.last_mut().unwrap() ^= 1;
    for content in [None, Some(outdated), Some(flipped), Some(cut), Some(vec![0; 999])] {
        content.map_or_else(|| fs::remove_file(&path), |it| fs::write(&path, it)).unwrap();
        for is_lazy in [false, true] {
            let (store, reader) = lazily(&dir);
            assert_eq!((is_pending(&store), reader.rebuilds()), (is_lazy, 0));
        }
    }
}

#[test]
fn after_a_process_that_died_before_all_was_verified_the_next_reads_all_first() {
    let (mut dir, _) = crowded();
    for is_lazy in [true, false, true, false] {
        let (store, reader) = lazily(&dir);
        assert_eq!((is_pending(&store), reader.rebuilds()), (is_lazy, 0));
        let left = killed(&dir);
        drop(store);
        dir = left;
    }
}

#[test]
fn after_a_panic_the_next_start_reads_all_first() {
    let (dir, _) = crowded();
    let (store, _) = lazily(&dir);
    assert!(is_pending(&store));
    let applying = std::thread::spawn(move || panic!("as sled may, while it has {store:?}"));
    assert!(applying.join().is_err() && !is_pending(&lazily(&dir).0));
}
