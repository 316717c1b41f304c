//! Invitations: their number, and registrations without one.

use super::*;
use crate::model::command::{AdminAction, Command};
use crate::tables::lookup::Lookup;

fn refusal(reply: &Reply) -> Option<RejectionReason> {
    match reply {
        Reply::Rejected(rejection) => Some(rejection.reason),
        _ => None,
    }
}

#[test]
fn ten_thousand_invitations_may_be_open_and_one_that_expires_makes_room() {
    let mut twin = MemoryState::new();
    for number in 0..9_999_u16 {
        let mut code_hash = [0; 32];
        code_hash[..2].copy_from_slice(&number.to_be_bytes());
        twin.insert(crate::tables::keys::invitation(&code_hash), u64::MAX.to_be_bytes().into());
    }
    for (code, now_unix_ms, expected) in
        [(1, 1000, None), (2, 1999, Some(RejectionReason::Malformed)), (3, 2000, None)]
    {
        let invite = AdminAction::Invite { code_hash: [code; 32], lifetime_ms: 1000 };
        let entry = entry(code.into(), now_unix_ms, Command::Administer(invite).encode());
        assert_eq!(refusal(&apply_batch(&mut twin, &[entry])[0]), expected, "at {now_unix_ms}");
    }
    assert!(!twin.contains_key(&crate::tables::keys::invitation(&[1; 32])));
}

#[test]
fn a_registration_with_an_unknown_invitation_leaves_nothing_for_the_rest_of_its_batch() {
    let (mut twin, mallory) = (MemoryState::new(), Person::named("mallory"));
    let mut uninvited = mallory.register();
    if let Command::Register { invitation_hash, .. } = &mut uninvited {
        *invitation_hash = Some([1; 32]);
    }
    let batch = crate::tests::fixtures::entries(&[uninvited, Person::named("alice").register()]);
    let refusals: Vec<_> = apply_batch(&mut twin, &batch).iter().map(refusal).collect();
    assert_eq!(refusals, [Some(RejectionReason::UnknownInvitation), None]);
    assert!(Lookup(&twin).account(&mallory.id()).unwrap().is_none());
}
