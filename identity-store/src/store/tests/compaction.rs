//! Compactions beside commits, snapshots, restores and kills.

use super::crash::copy;
use super::*;

fn person(number: u64) -> Person {
    Person::named(&format!("person{number}"))
}

#[test]
fn commits_between_all_steps_are_kept_and_a_kill_at_any_step_loses_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let ((mut store, reader), mut twin) = (open(dir.path()), MemoryState::new());
    let crowd = entries(&(0..400).map(|n| person(n).register()).collect::<Vec<_>>());
    store.apply(&crowd, &|_| Vec::new()).unwrap();
    apply_batch(&mut twin, &crowd);
    let (image, unwritten) = (image_of(&mut store), store.snapshot().unwrap());
    let mut index = 400;
    let compacted = reader.compact(|| {
        for _ in 0..20 {
            index += 1;
            let login = person(index * 7 % 400).login("phone", &index.to_string());
            let login = [entry(index, 1000 * index, login.encode())];
            store.apply(&login, &|_| recorded(&login)).unwrap();
            apply_batch(&mut twin, &login);
        }
        store.view.flush().unwrap();
        let killed = tempfile::tempdir().unwrap();
        copy(&dir.path().join("view"), &killed.path().join("view"));
        let (_store, survivor) = open(killed.path());
        assert_eq!(survivor.digest().unwrap(), reader.digest().unwrap());
        assert!(!killed.path().join("view/1").exists());
        true
    });
    assert!(compacted.unwrap() && index >= 500, "{index}");
    let mut written = Vec::new();
    unwritten(&mut written).unwrap();
    assert!(written == image && !dir.path().join("view/0").exists());

    let before = (store.records().unwrap(), reader.size().unwrap().live_bytes);
    drop(store);
    let (store, reader) = open(dir.path());
    assert_eq!((store.records().unwrap(), reader.size().unwrap().live_bytes), before);
    assert_eq!(store.view.read(|tree| Ok(contents(tree))).unwrap(), contents(&twin));
}

#[test]
fn the_space_of_deleted_data_comes_back() {
    let (_dir, mut store, reader) = inhabited();
    for value in [Some(vec![1; 1000]), None] {
        let records = || (0..4000_u16).map(|n| (n.to_be_bytes().into(), value.clone())).collect();
        store.apply(&[], &|_| records()).unwrap();
    }
    store.view.flush().unwrap();
    let before = reader.size().unwrap();
    assert!(reader.compact(|| true).unwrap());
    let after = reader.size().unwrap();
    assert!(after.disk_bytes < before.disk_bytes / 4, "{before:?} {after:?}");
}

#[test]
fn a_compaction_that_is_stopped_fails_or_meets_a_restore_leaves_nothing() {
    let (dir, mut store, reader) = inhabited();
    assert!(!reader.compact(|| false).unwrap());
    assert!(!dir.path().join("view/1").exists());

    std::fs::write(dir.path().join("view/2"), "in the way").unwrap();
    assert!(reader.compact(|| true).is_err());
    assert!(!dir.path().join("view.suspect").exists());

    let mut steps = 0..;
    assert!(!reader.compact(|| steps.next() != Some(1) || store.reset().is_ok()).unwrap());
    assert_eq!(reader.counts().unwrap().accounts, 0);
}

#[test]
fn commits_of_another_thread_are_kept_and_closing_ends_a_compaction() {
    let dir = tempfile::tempdir().unwrap();
    let ((mut store, reader), mut twin) = (open(dir.path()), MemoryState::new());
    let (sender, compacted) = std::sync::mpsc::channel();
    let compacting = std::thread::spawn(move || {
        while reader.compact(|| true).is_ok() {
            sender.send(()).unwrap();
        }
    });
    let (mut index, mut compactions) = (0, 0);
    while index < 300 || compactions < 3 {
        index += 1;
        let registration = [entry(index, 1000 * index, person(index).register().encode())];
        store.apply(&registration, &|_| Vec::new()).unwrap();
        apply_batch(&mut twin, &registration);
        compactions += compacted.try_iter().count();
    }
    drop(store);
    let (store, reader) = open(dir.path());
    compacting.join().unwrap();
    assert_eq!(reader.rebuilds(), 0);
    assert_eq!(store.view.read(|tree| Ok(contents(tree))).unwrap(), contents(&twin));
}
