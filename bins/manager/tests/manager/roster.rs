//! Rosters that a manager takes and refuses, and the signed formats. The files in `golden` were
//! made from the description in `trust.proto`, without this code. Never change them.

use ed25519_dalek::{Signer as _, SigningKey};
use serde_json::json;
use telegraph_proto::account::AccountId;
use telegraph_proto::identity::{RosterBody, RosterEntry};
use telegraph_proto::key_log::{Checkpoint, Head, entry};
use telegraph_proto::rest::Base64;
use telegraph_proto::roster::Roster;
use telegraph_service::certs::generate_authority;

use crate::harness::alone;

#[tokio::test(flavor = "multi_thread")]
async fn only_a_newer_roster_of_the_own_authority_and_cluster_is_taken() {
    let (environment, server) = alone().await;
    let (manager, own) = (&server.manager, &environment.authority);
    let older = manager.renew_roster(own).await.unwrap();
    let current = manager.renew_roster(own).await.unwrap();
    assert!(current.lists(&manager.node().internal().signing_key()));
    let draft = manager.draft_roster().await.unwrap();
    let with = |change: fn(&mut RosterBody)| {
        let mut body = draft.clone();
        change(&mut body);
        own.sign_roster(body)
    };
    for (roster, why) in [
        (Ok(older), "a newer roster"),
        (generate_authority().unwrap().sign_roster(draft.clone()), "does not trust"),
        (with(|it| it.cluster_id[0] ^= 1), "another cluster"),
        (with(|it| it.instance_id[0] ^= 1), "before a restore"),
    ] {
        let refused = manager.set_roster(&roster.unwrap()).await.unwrap_err();
        assert!(refused.to_string().contains(why), "{refused}");
        let cluster = server.send_request("GET", "/cluster", None, None).await;
        assert_eq!(cluster.message()["roster"], json!(Base64(current.as_bytes().into())));
    }
    manager.set_roster(&current).await.unwrap();
    for (unsigned, why) in [
        (with(|it| it.managers.clear()), "1 to 15"),
        (with(|it| it.managers.extend_from_within(..)), "a key of its own"),
        (with(|it| it.managers[0].name = "x".repeat(24 << 10)), "24 KiB"),
        (with(|it| it.version = u64::MAX), "in the future"),
    ] {
        assert!(unsigned.unwrap_err().to_string().contains(why), "{why}");
    }
    manager.shutdown().await.unwrap();
}

#[test]
fn signed_formats_are_what_they_always_were_and_refuse_any_altered_byte() {
    let (key, ids) = (SigningKey::from_bytes(&[1; 32]), [[0xc1; 16], [0x1d; 16]]);
    let (signer, account) = (key.verifying_key().to_bytes(), Vec::from_iter(0..32));
    let account = AccountId::from_slice(&account).unwrap();
    let entries = ["alice", "bob"].map(|name| entry(&ids[0], &name.parse().unwrap(), &account));
    let head = Head::default().after(&entries);
    let signed = Checkpoint::new(ids, head, 3, signer, |it| key.sign(it).to_bytes());
    let [entry, head, checkpoint] =
        [&entries[0][..], &head.hash, &signed.encode()].map(hex::encode);
    let forms = format!("entry: {entry}\nhead: {head}\ncheckpoint: {checkpoint}\n");
    assert_eq!(forms, include_str!("../golden/key_log.txt"));
    assert_only_whole(&signed.encode(), |it| Checkpoint::verify(it).is_some());

    let pem = include_str!("../golden/roster.txt");
    let roster = Roster::from_pem(pem.replace('\n', "\r\n").as_bytes()).unwrap().unwrap();
    let body = roster.body();
    assert_eq!(body.authorities.clone() + &roster.to_pem(), pem);
    assert_eq!(body.managers, [RosterEntry { name: "one".into(), public_key: signer.into() }]);
    assert!(body.version == 7 && body.is_strict && roster.covers(&signed));
    assert!(roster.is_signed_by(pem));
    assert_only_whole(roster.as_bytes(), |it| Roster::verify(it).is_ok());
}

fn assert_only_whole(bytes: &[u8], verifies: impl Fn(&[u8]) -> bool) {
    assert!(verifies(bytes));
    for at in 0..bytes.len() {
        let mut altered = bytes.to_vec();
        altered[at] ^= 1 << (at % 8);
        assert!(!verifies(&altered) && !verifies(&bytes[..at]), "byte {at}");
    }
}
