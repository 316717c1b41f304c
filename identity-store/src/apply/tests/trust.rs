//! The rules of version 5, and those that hold before the key log has begun.

mod golden;
mod story;

use telegraph_proto::handover::Handover;
use telegraph_proto::identity::{ChangeKey, SealedKeys};
use telegraph_proto::key_log;

use crate::apply::tests::trust::story::{
    Story, change, change_password, erase, recover, register, reset, sealed_by, successor,
};
use crate::model::command::{AdminAction, Command};
use crate::model::trust_command::{RECOVERABLE_MS, TrustCommand};
use crate::snapshot::{export, import};
use crate::tables::keys;
use crate::tests::fixtures::{CLUSTER, Person, apply_batch, entries, token};
use crate::view::audit::audit;

const GONE: &str = "no such account";
const WRONG_CODE: &str = "not that of the recovery code";
const UNFINISHED: &str = "the upgrade is not finished";

fn delete(who: &Person, sequence: u64) -> Command {
    Command::DeleteAccount { statement: who.deletion(sequence) }
}

fn entry_of(who: &Person) -> key_log::Entry {
    key_log::entry(&CLUSTER, &who.username(), &who.id())
}

/// Entries that an older program has applied must have the same effect when they are replayed.
#[test]
fn before_the_key_log_the_password_replaces_the_code_and_deletes_for_good() {
    let (mut story, alice) = Story::of_alice();
    story.refuses(recover(&alice, "code", 1, "next"), UNFINISHED);
    story.refuses(erase(&alice, "code", 2), UNFINISHED);
    story.refuses(change(&alice, &successor(1), "code"), UNFINISHED);
    story.refuses(TrustCommand::SetRoster(vec![1]), UNFINISHED);
    story.refuses((4, TrustCommand::FillKeyLog.encode()), "not a command");
    story.takes(change_password(&alice, "thief"));
    story.takes(reset(&alice, 2, "thief again"));
    story.takes(delete(&alice, 9));
    let is_new = |key: &Vec<u8>| (keys::KEY_PAGE..=keys::HANDOVERS).contains(&key[0]);
    assert!(!story.state.keys().any(is_new), "an older program reads this state");
    story.takes(TrustCommand::FillKeyLog);
    story.refuses(recover(&alice, "thief again", 3, "next"), GONE);
    assert_eq!(story.log(), [entry_of(&alice)]);
    story.replay();
}

#[test]
fn with_the_key_log_only_the_code_replaces_the_code() {
    let (mut story, alice) = Story::upgraded();
    story.refuses(change_password(&alice, "thief"), "only a recovery");
    story.refuses(reset(&alice, 1, "thief"), "needs the proof");
    story.refuses(recover(&alice, "guess", 1, "thief"), WRONG_CODE);
    story.takes(change_password(&alice, "code"));
    story.refuses(recover(&alice, "code", 1, "next"), "StaleCredential");
    story.takes(recover(&alice, "code", 2, "next"));
    assert!(story.lookup().session(&token("a")).unwrap().unwrap().ended.is_some());
    story.refuses(recover(&alice, "code", 3, "again"), WRONG_CODE);
    story.replay();
}

#[test]
fn the_code_revives_a_deleted_account_for_30_days_and_then_no_key_is_left() {
    let (mut story, alice) = Story::upgraded();
    story.takes(delete(&alice, 9));
    assert!(story.holds(&sealed_by("code").by_recovery_code));
    assert!(!story.holds(&sealed_by("code").by_password) && !story.holds(b"phone"));
    story.refuses(alice.login("phone", "b"), GONE);
    story.refuses(register(&alice), "UsernameRetired");
    story.refuses(recover(&alice, "guess", 1, "thief"), WRONG_CODE);
    story.now_ms += RECOVERABLE_MS - 1;
    story.takes(recover(&alice, "code", 1, "next"));
    story.refuses(delete(&alice, 9), "StaleSequence");

    // The first deletion's time does not count for the second.
    story.takes(delete(&alice, 10));
    story.now_ms += RECOVERABLE_MS - 1;
    story.refuses(recover(&alice, "code", 2, "thief"), WRONG_CODE);
    story.now_ms += 1;
    story.refuses(recover(&alice, "next", 2, "late"), GONE);
    assert!(!story.holds(b"under the code") && !story.holds(alice.public_key().as_bytes()));
    assert_eq!(story.log(), [entry_of(&alice)]);
    story.replay();
}

#[test]
fn each_final_end_takes_the_former_keys_with_it() {
    let new = successor(1);
    for end in ["code", "password, then code", "operator", "time"] {
        let (mut story, alice) = Story::upgraded();
        story.takes(change(&alice, &new, "code"));
        story.refuses(erase(&new, "guess", 2), WRONG_CODE);
        assert!(story.holds(b"the old key"));
        match end {
            "code" => story.takes(erase(&new, "code", 2)),
            "operator" => story.takes(Command::Administer(AdminAction::Delete(new.id()))),
            _ => story.takes(delete(&new, 2)),
        }
        match end {
            "password, then code" => story.takes(erase(&new, "code", 3)),
            "time" => story.now_ms += RECOVERABLE_MS,
            _ => {}
        }
        story.refuses(recover(&new, "code", 1, "next"), GONE);
        assert!(!story.holds(b"under the code") && !story.holds(b"the old key"), "{end}");
        story.refuses(register(&successor(2)), "UsernameRetired");
        story.replay();
    }
}

#[test]
fn an_overdue_account_is_not_revived_while_others_are_erased_before_it() {
    let (mut story, alice) = Story::upgraded();
    for other in (0..16).map(|number| Person::named(&format!("other{number}"))) {
        story.takes(register(&other));
        story.takes(delete(&other, 2));
    }
    story.now_ms += 1;
    story.takes(delete(&alice, 2));
    story.now_ms += RECOVERABLE_MS;
    for is_left in [true, false] {
        story.refuses(recover(&alice, "code", 1, "late"), GONE);
        assert_eq!(story.holds(b"under the code"), is_left);
    }
    story.replay();
}

#[test]
fn accounts_that_register_during_the_filling_are_entered_once() {
    let mut all = Vec::from_iter((0..1034).map(|it| Person::named(&format!("person{it}"))));
    all.sort_by_key(Person::id);
    // Just beyond the cursor, and far before it.
    let (ahead, behind) = (all.remove(1025), all.remove(0));
    let mut older = Default::default();
    apply_batch(&mut older, &entries(&Vec::from_iter(all.iter().map(register))));
    let mut story = Story::after(older);
    story.takes(TrustCommand::FillKeyLog);
    assert_eq!(story.log().len(), 1024);
    story.refuses(change(&all[0], &successor(1), "code"), UNFINISHED);
    for who in [&ahead, &behind, &behind] {
        story.takes(register(who));
    }
    story.takes(delete(&all[1030], 2));
    story.takes(TrustCommand::FillKeyLog);
    story.takes(TrustCommand::FillKeyLog);
    all.splice(1024..1024, [behind, ahead]);
    let expected = Vec::from_iter(all.iter().map(entry_of));
    assert!(story.log() == expected);
    assert_eq!(story.lookup().key_entries(15, 18).unwrap(), expected[15..33]);
    story.replay();
}

#[test]
fn a_change_of_key_needs_each_of_its_parts() {
    let ((mut story, alice), new, bob) = (Story::upgraded(), successor(1), Person::named("bob"));
    story.takes(register(&bob));
    let good = change(&alice, &new, "code");
    let with = |spoil: &dyn Fn(&mut ChangeKey) -> Option<()>| {
        let mut command = good.clone();
        spoil(&mut command).map(|()| command).unwrap()
    };
    let flip = |bytes: &mut Vec<u8>| bytes.first_mut().map(|it| *it ^= 1);
    let registering =
        |who, keys| ChangeKey { register: story::registration(who, keys), ..good.clone() };
    let [mut renamed, mut misnamed, mut taken] = ["key1", "alice", "bob"].map(Person::named);
    (renamed.name, misnamed.name, taken.name) = ("eve".into(), "eve".into(), "alice".into());
    let (other, bare) = (successor(2), SealedKeys { by_recovery_code: vec![1], ..sealed_by("") });
    for (command, why) in [
        (change(&alice, &new, "guess"), WRONG_CODE),
        (change(&other, &new, "code"), GONE),
        (change(&misnamed, &new, "code"), "differ in name or key"),
        (change(&taken, &new, "code"), "UsernameTaken"),
        (change(&alice, &alice, "code"), "KeyInUse"),
        (change(&alice, &taken, "code"), "KeyInUse"),
        (change(&alice, &bob, "code"), "differ in name or key"),
        (registering(&other, sealed_by("code")), "differ in name or key"),
        (registering(&renamed, sealed_by("code")), "differ in name or key"),
        (registering(&new, bare), "no verifier"),
        (ChangeKey { handover: Some(alice.deletion(2)), ..good.clone() }, "BadStatement"),
        (with(&|it| it.handover.take().map(drop)), "Malformed"),
        (with(&|it| it.register.take().map(drop)), "Malformed"),
        (with(&|it| flip(&mut it.handover.as_mut()?.signature)), "BadStatement"),
        (with(&|it| flip(&mut it.handover.as_mut()?.cluster_id)), "BadStatement"),
        (
            with(&|it| flip(&mut it.register.as_mut()?.statement.as_mut()?.signature)),
            "BadStatement",
        ),
        (with(&|it| flip(&mut it.register.as_mut()?.sealed_keys.as_mut()?.by_password)), "signed"),
        (with(&|it| it.register.as_mut()?.password_hash.pop().map(drop)), "Malformed"),
        (with(&|it| it.register.as_mut()?.device_id.pop().map(drop)), "Malformed"),
    ] {
        story.refuses(command, why);
    }
    story.takes(Command::Administer(AdminAction::Disable(alice.id())));
    story.refuses(good.clone(), "AccountDisabled");
    story.takes(Command::Administer(AdminAction::Enable(alice.id())));
    story.takes(delete(&alice, 2));
    story.takes(good);
    story.replay();
}

#[test]
fn a_name_passes_on_16_times_and_never_back() {
    let (mut story, alice) = Story::upgraded();
    let all = Vec::from_iter([alice].into_iter().chain((1..=16).map(successor)));
    story.takes(change(&all[0], &all[1], "code"));
    assert_eq!(story.lookup().session(&token("a")).unwrap(), None);
    story.refuses(change(&all[0], &all[1], "code"), GONE);
    story.refuses(recover(&all[0], "code", 1, "thief"), GONE);
    story.refuses(register(&all[0]), "UsernameTaken");
    story.refuses(change(&all[1], &all[0], "code"), "KeyInUse");
    all[1..].windows(2).for_each(|pair| story.takes(change(&pair[0], &pair[1], "code")));
    story.refuses(change(&all[16], &successor(17), "code"), "16 times");
    story.takes(recover(&all[16], "code", 1, "next"));

    let (name, last) = (all[0].username(), all[16].id());
    assert_eq!(story.lookup().id_by_name(&name).unwrap(), Some(last));
    assert_eq!(story.log(), Vec::from_iter(all.iter().map(entry_of)));
    let stored = &story.state[&keys::handovers(&last)];
    assert_eq!(Handover::verify_chain(stored, &CLUSTER, &name, &last).unwrap().len(), 16);
    assert_eq!(Handover::verify_chain(stored, &CLUSTER, &name, &all[15].id()), None);
    story.replay();
}

#[test]
fn a_state_with_a_damaged_key_log_passes_neither_audit_nor_import() {
    let (mut story, alice) = Story::upgraded();
    story.refuses(TrustCommand::SetRoster(vec![1; (24 << 10) + 1]), "24 KiB");
    story.takes(TrustCommand::SetRoster(vec![1; 24 << 10]));
    let account = story.state[&keys::account(&alice.id())].clone();
    for (key, value) in [
        (keys::key_page(0), None),
        (keys::key_page(0), Some(vec![1; 33])),
        (keys::key_page(0), Some(vec![1; 64])),
        (keys::key_page(u64::MAX), Some(vec![1; 32])),
        (vec![keys::KEY_LOG], None),
        (vec![keys::KEY_LOG], Some(vec![0xff])),
        (vec![keys::ROSTER, 0], Some(vec![1])),
        (keys::recoverable(1, &successor(1).id()), Some(account)),
        (keys::handovers(&alice.id()), Some(vec![0xff])),
    ] {
        let (mut state, mut image) = (story.state.clone(), Vec::new());
        state.remove(&key);
        state.extend(value.map(|value| (key.clone(), value)));
        export(&state, &CLUSTER, &mut image).unwrap();
        assert!(audit(&state).is_err(), "{key:?}");
        assert!(import(&mut |_| Ok(()), &CLUSTER, &mut &*image).is_err(), "{key:?}");
    }
}
