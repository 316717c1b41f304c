//! The accounts that the managers have in the end.

use std::time::Instant;

use identity_store::{IdentityReader, IdentityStore};
use telegraph_sdk::proto::account::Username;
use telegraph_service::testing::{Process, RECOVERY, System};

/// Stops the managers. Checks that they have the same state and that every account exists.
pub fn check(system: &mut System, accounts: &[String]) {
    let managers = stop_at_same_position(system);
    let mut digests = Vec::new();
    for (Stopped { reader, .. }, number) in managers.iter().zip(1..) {
        for name in accounts {
            let name = Username::parse(name).expect("a username");
            let found = reader.account_by_name(&name).expect("the view reads");
            assert!(found.is_some(), "manager {number} has {name}, which was acknowledged");
        }
        digests.push(reader.digest().expect("the view reads"));
    }
    assert!(digests.iter().all(|digest| *digest == digests[0]), "managers agree: {digests:?}");
}

/// Stops the managers, and opens the state that each has left.
///
/// The managers stop one after the other, so those that still run may apply another command, for
/// example that a user went offline. In that case all are started again, to catch up.
fn stop_at_same_position(system: &mut System) -> Vec<Stopped> {
    let deadline = Instant::now() + RECOVERY;
    loop {
        for manager in 0..3 {
            system.await_manager(manager);
        }
        for manager in &mut system.managers {
            assert!(manager.terminate().success(), "a manager stops cleanly");
        }
        let stopped: Vec<Stopped> = (1..=3).map(|number| open(system, number)).collect();
        let positions: Vec<_> = stopped.iter().map(|manager| manager.reader.position()).collect();
        if positions.iter().all(|position| *position == positions[0]) {
            return stopped;
        }
        assert!(Instant::now() < deadline, "the managers stay apart: {positions:?}");
        drop(stopped);
        system.managers.iter_mut().for_each(Process::start);
    }
}

/// State of a stopped manager. It can be read as long as the store is open.
struct Stopped {
    _store: IdentityStore,
    reader: IdentityReader,
}

/// Opens the state of a stopped manager.
fn open(system: &System, number: usize) -> Stopped {
    let view = system.data(number).join("view");
    let (store, reader) = IdentityStore::open(&view, [0; 16]).expect("the view opens");
    assert_eq!(reader.rebuilds(), 0, "manager {number}'s view opens as it was left");
    Stopped { _store: store, reader }
}
