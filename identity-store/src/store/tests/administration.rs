//! Decisions of operators, and what an observer of presence sees of them.

use super::*;
use crate::model::command::{AdminAction, Command};
use crate::model::reply::RejectionReason;

/// Applies a command one second after the last, and returns the reason if it is refused.
fn refusal(store: &mut IdentityStore, command: Command) -> Option<RejectionReason> {
    let index = store.view.clock().position.index + 1;
    let replies = store.apply(&[entry(index, 1000 * index, command.encode())], &|_| Vec::new());
    store.view.read(|tree| crate::view::audit::audit(tree)).unwrap();
    match Reply::decode(&replies.unwrap()[0]).unwrap() {
        Reply::Rejected(rejection) => Some(rejection.reason),
        _ => None,
    }
}

fn administer(store: &mut IdentityStore, action: AdminAction) {
    assert_eq!(refusal(store, Command::Administer(action)), None);
}

fn restore(store: &mut IdentityStore) {
    let image = image_of(store);
    store.restore(&mut &*image, &[]).unwrap();
}

#[test]
fn a_disabled_account_has_no_session_until_it_is_enabled() {
    let ((_dir, mut store, reader), dave) = (inhabited(), Person::named("dave"));
    refusal(&mut store, dave.register());
    reader.watch_presence().unwrap();
    refusal(&mut store, dave.login("phone", "d1"));
    administer(&mut store, AdminAction::Disable(dave.id()));
    assert_eq!(reader.presence_changes().unwrap(), [(dave.id(), true), (dave.id(), false)]);
    restore(&mut store);
    assert_eq!(reader.presence_changes(), None);

    let ended = reader.session(&token("d1")).unwrap().unwrap().ended;
    assert_eq!(ended, Some(SessionEnd::EndedByOperator));
    assert_eq!(
        refusal(&mut store, dave.login("phone", "d2")),
        Some(RejectionReason::AccountDisabled)
    );
    administer(&mut store, AdminAction::Enable(dave.id()));
    assert_eq!(refusal(&mut store, dave.login("phone", "d2")), None);
}

#[test]
fn an_invitation_admits_one_account_while_it_is_open() {
    let (_dir, mut store, _reader) = inhabited();
    for (code, lifetime_ms) in [(1, 99_000), (2, 99_000), (3, 1000)] {
        administer(&mut store, AdminAction::Invite { code_hash: [code; 32], lifetime_ms });
    }
    administer(&mut store, AdminAction::RevokeInvitation([2; 32]));
    restore(&mut store);
    let unknown = Some(RejectionReason::UnknownInvitation);
    for (name, code, expected) in [
        ("carol", 1, Some(RejectionReason::UsernameRetired)),
        ("dave", 1, None),
        ("dave", 1, None),
        ("erin", 1, unknown),
        ("erin", 2, unknown),
        ("erin", 3, unknown),
    ] {
        let mut command = Person::named(name).register();
        if let Command::Register { invitation_hash, .. } = &mut command {
            *invitation_hash = Some([code; 32]);
        }
        assert_eq!(refusal(&mut store, command), expected, "{name} {code}");
    }
}

#[test]
fn the_first_key_of_tokens_stays() {
    let (_dir, mut store, reader) = inhabited();
    for key in [[1; 32], [2; 32]] {
        administer(&mut store, AdminAction::SetTokenKey(key));
        restore(&mut store);
    }
    assert_eq!(reader.token_key().unwrap(), Some([1; 32]));
}

#[test]
fn a_session_in_memory_follows_every_change_of_it_and_of_its_account() {
    let ((_dir, mut store, reader), dave) = (inhabited(), Person::named("dave"));
    let owner = |name| reader.session_owner(&token(name)).unwrap();
    refusal(&mut store, dave.register());
    let before_login = image_of(&mut store);
    refusal(&mut store, dave.login("phone", "d1"));
    let first = owner("d1").unwrap();
    let (account_id, token_hash) = (dave.id(), token("d1"));
    refusal(&mut store, Command::ExtendSession { account_id, token_hash, lifetime_ms: 1 << 34 });
    assert!(owner("d1").unwrap().expires_unix_ms > first.expires_unix_ms);
    refusal(&mut store, dave.login("laptop", "d2"));
    assert!(owner("d1").is_none() && owner("d2").is_some());
    store.restore(&mut &*before_login, &[]).unwrap();
    assert_eq!(owner("d2"), None);
    refusal(&mut store, dave.login("phone", "d3"));
    assert!(owner("d3").is_some());
    administer(&mut store, AdminAction::Delete(dave.id()));
    assert_eq!(owner("d3"), None);
}

#[test]
fn the_index_of_invitations_follows_batches_refusals_and_restores() {
    use crate::model::command::AdminAction::{Invite, RevokeInvitation};
    let dir = tempfile::tempdir().unwrap();
    let ((mut store, _), mut twin) = (open(dir.path()), MemoryState::new());
    let (mut dice, mut saved) = (crate::tests::fixtures::TestRng(2), None);
    for index in 1..300 {
        let (code_hash, lifetime_ms) = ([dice.below(20) as u8; 32], 1000 * dice.below(30) as u64);
        let action = match dice.one_in(4) {
            true => RevokeInvitation(code_hash),
            false => Invite { code_hash, lifetime_ms },
        };
        let batch = [entry(index, 1000 * index, Command::Administer(action).encode())];
        store.apply(&batch, &|_| Vec::new()).unwrap();
        // The twin reads all invitations each time.
        apply_batch(&mut twin, &batch);
        assert_eq!(store.view.read(|tree| Ok(contents(tree))).unwrap(), contents(&twin));
        if index % 50 == 0
            && let Some((image, earlier)) = saved.replace((image_of(&mut store), twin.clone()))
        {
            let loaded = store.snapshot_loader().unwrap()(&mut image.as_slice()).unwrap();
            assert!(store.view.remembered().invitations.is_some());
            loaded(&[]).unwrap();
            twin = earlier;
        }
    }
}
