//! Judgement of keys, while managers are honest, silent or broken.

use std::fs;
use std::sync::Weak;

use peer_messaging::DeliveryStage;
use prost::Message as _;
use telegraph_proto::identity::Testimony;
use telegraph_proto::key_log::{Checkpoint, Head, MAX_ENTRIES, PAGE};

use crate::directory::confirmation::STALE_MS;
use crate::directory::key_log::KeyLog;
use crate::directory::tests::stand_ins::{Seat, Stage, TIMEOUT, User, roster};
use crate::directory::tests::{CLUSTER, bob};
use crate::event::keys::{KeyWarning, REFUSED_FORGED, REFUSED_SPLIT, REFUSED_STRICT};
use crate::event::{ClientEvent, EventSender};
use crate::profile::{KEY_EVIDENCE, KEY_LOG, KEY_SIGNATURES};

fn few(compared: usize) -> ClientEvent {
    ClientEvent::FewCompared { username: bob(), compared, wanted: 2 }
}

#[tokio::test]
async fn one_manager_under_three_addresses_passes_for_all_only_without_a_roster() {
    for has_roster in [true, false] {
        let stage = Stage::new().await;
        // Its own key twice, and one that it has made up.
        (stage.at(2).signer, stage.at(3).signer) = (Some(1), Some(9));
        stage.all(|it| it.roster.retain(|_| has_roster));
        let mut alice = stage.client(&stage.alice).await;
        assert_eq!(alice.meet("bob").await.unwrap().is_unconfirmed, has_roster);
        assert_eq!(alice.told(), Vec::from_iter(has_roster.then(|| few(1))));
        assert_eq!(alice.check().await.0, 0);
    }
}

#[tokio::test]
async fn too_few_signatures_mark_a_contact_until_confirmed_and_a_strict_roster_refuses() {
    let (stage, carol) = (Stage::new().await, User::new("carol"));
    stage.all(|it| it.enter(&carol));
    (stage.at(2).signer, stage.at(3).signer) = (None, None);
    let mut alice = stage.client(&stage.alice).await;
    alice.meet("bob").await.unwrap();
    assert_eq!(alice.told(), [few(1)]);
    stage.show(&roster(&stage.authority, 11, |it| it.is_strict = true));
    let alice = alice.restart().await;
    assert_eq!(alice.meet("carol").await, Err(REFUSED_STRICT.into()));
    assert_eq!(alice.messenger.pinned_key(&carol.id()), None);
    alice.check().await;
    assert!(alice.pin(&stage.bob).is_unconfirmed);

    stage.at(3).signer = Some(3);
    assert_eq!(alice.check().await, (3, vec![]));
    assert!(!alice.pin(&stage.bob).is_unconfirmed);
    assert!(!alice.meet("carol").await.unwrap().is_unconfirmed);
}

#[tokio::test]
async fn contradicting_signatures_refuse_first_contacts_until_a_new_roster() {
    for false_size in [2, 3, 4] {
        let (stage, carol) = (Stage::new().await, User::new("carol"));
        let alice = stage.client(&stage.alice).await;
        alice.meet("bob").await.unwrap();
        stage.all(|it| it.enter(&carol));
        (stage.at(2).log, stage.at(3).signer) = (vec![[7; 32]; false_size], None);
        assert_eq!(alice.meet("carol").await, Err(REFUSED_SPLIT.into()));
        let evidence = alice.profile().read(KEY_EVIDENCE).unwrap().unwrap();
        let odd = Testimony::decode(&evidence[..]).unwrap().checkpoints.pop().unwrap();
        assert_eq!(Checkpoint::verify(&odd).unwrap().head, stage.at(2).checkpoint().unwrap().head);

        (stage.at(2).signer, stage.at(3).signer) = (None, Some(3));
        let mut alice = alice.restart().await;
        assert_eq!(alice.meet("carol").await, Err(REFUSED_SPLIT.into()));
        assert_eq!(alice.told(), [ClientEvent::KeyWarning(KeyWarning::Split(None))]);
        assert_eq!(alice.keys_of("bob").await, (stage.bob.id(), None));

        stage.at(2).signer = Some(2);
        stage.show(&roster(&stage.authority, 11, |it| drop(it.managers.remove(1))));
        assert_eq!(alice.check().await, (3, vec![]));
        assert!(!alice.meet("carol").await.unwrap().is_unconfirmed);
    }
}

#[tokio::test]
async fn a_key_that_the_log_does_not_support_is_refused_and_disturbs_no_pin() {
    let (stage, forged) = (Stage::new().await, User::new("bob"));
    // A thief of the key can sign a handover, too.
    stage.all(|it| it.handovers = stage.bob.handover_to(&forged));
    stage.all(|it| it.name(&forged));
    let alice = stage.client(&stage.alice).await;
    assert_eq!(alice.meet("bob").await, Err(REFUSED_FORGED.into()));
    stage.at(3).name(&stage.bob);
    assert_eq!(alice.meet("bob").await.unwrap().account_id, stage.bob.id());
    stage.at(3).name(&forged);
    let refused = alice.messenger.recheck_key(&bob()).await.unwrap_err();
    assert!(refused.to_string().contains(REFUSED_FORGED), "{refused}");
    assert_eq!(alice.keys_of("bob").await, (stage.bob.id(), None));
    assert!(!alice.pin(&stage.bob).is_retired);
}

#[tokio::test]
async fn replayed_checkpoints_confirm_no_first_contact() {
    let stage = Stage::new().await;
    (stage.at(2).age_ms, stage.at(3).signer) = (STALE_MS + 60_000, None);
    let mut alice = stage.client(&stage.alice).await;
    assert!(alice.meet("bob").await.unwrap().is_unconfirmed);
    assert_eq!(alice.told(), [few(1)]);
    assert_eq!(alice.check().await.1, [KeyWarning::Stale]);
    assert!(alice.pin(&stage.bob).is_unconfirmed);
    stage.at(2).age_ms = 0;
    assert_eq!(alice.check().await, (2, vec![]));
    assert!(!alice.pin(&stage.bob).is_unconfirmed);
}

#[tokio::test]
async fn garbage_pages_and_oversized_logs_change_nothing() {
    let stage = Stage::new().await;
    let mut alice = stage.client(&stage.alice).await;
    alice.meet("bob").await.unwrap();
    let before = alice.profile().read(KEY_LOG).unwrap();
    stage.all(|it| it.log.push([1; 32]));
    for length in [0, 31, 32, 32 * (PAGE + 1)] {
        stage.all(|it| it.page = Some(vec![7; length]));
        assert_eq!(alice.check().await, (2, vec![]), "{length}");
    }
    assert_eq!(alice.profile().read(KEY_LOG).unwrap(), before);
    stage.all(|it| it.page = None);
    assert_eq!(alice.check().await, (3, vec![]));

    let mut head = Head::default();
    head.size = MAX_ENTRIES + 1;
    stage.all(|it| it.asked.clear());
    stage.at(1).head = Some(head);
    assert_eq!(alice.check().await, (3, vec![]));
    assert_eq!(alice.told(), [], "one manager's claim is no reason to warn");
    stage.all(|it| it.head = Some(head));
    assert_eq!(alice.check().await, (3, vec![KeyWarning::TooLarge]));
    stage.all(|it| assert!(it.asked.is_empty()));
}

#[tokio::test]
async fn a_log_of_several_pages_is_read_once() {
    let (stage, carol) = (Stage::new().await, User::new("carol"));
    stage.all(|it| it.log.resize(2 * PAGE, [7; 32]));
    let alice = stage.client(&stage.alice).await;
    assert_eq!(alice.check().await, (2 * PAGE as u64, vec![]));
    stage.all(|it| it.enter(&carol));
    stage.at(1).log.truncate(PAGE + 1);
    let mut alice = alice.restart().await;
    assert_eq!(alice.check().await.1, []);
    assert!(!alice.meet("carol").await.unwrap().is_unconfirmed);
    let mut asked = Vec::new();
    stage.all(|it| asked.append(&mut it.asked));
    assert_eq!((asked, alice.told()), (vec![0, PAGE, 2 * PAGE], vec![]));
}

#[tokio::test]
async fn a_damaged_cache_is_read_again_and_admits_no_other_past() {
    let stage = Stage::new().await;
    let mut alice = stage.client(&stage.alice).await;
    alice.check().await;
    for (file, length) in [(KEY_LOG, 64), (KEY_LOG, 33), (KEY_SIGNATURES, 50)] {
        let options = alice.close().await;
        fs::write(options.profile.join(file), vec![7; length]).unwrap();
        alice = Seat::open(options).await;
        assert_eq!(alice.check().await, (2, vec![]));
        assert_eq!(alice.profile().read(KEY_LOG).unwrap().unwrap(), stage.at(1).log.concat());
    }
    alice.profile().remove(KEY_LOG).unwrap();
    stage.all(|it| it.log.reverse());
    assert_eq!(alice.restart().await.meet("bob").await, Err(REFUSED_SPLIT.into()));
}

#[tokio::test]
async fn an_entry_holds_the_conversation_until_the_pinned_key_has_handed_over() {
    let (stage, new) = (Stage::new().await, User::new("bob"));
    let alice = stage.client(&stage.alice).await;
    alice.meet("bob").await.unwrap();
    stage.all(|it| it.enter(&new));
    stage.at(1).handovers = User::new("bob").handover_to(&new);
    alice.check().await;
    assert_eq!(alice.keys_of("bob").await, (stage.bob.id(), Some(new.id())));
    assert!(!alice.pin(&stage.bob).is_retired);
    let carol = stage.client(&User::new("carol")).await;
    assert_eq!(carol.meet("bob").await, Err(REFUSED_FORGED.into()));

    stage.at(3).handovers = stage.bob.handover_to(&new);
    assert_eq!(alice.check().await, (3, vec![]));
    assert_eq!(alice.keys_of("bob").await, (new.id(), None));
    assert!(alice.pin(&stage.bob).is_retired);
    assert_eq!(carol.meet("bob").await.unwrap().account_id, new.id());
}

#[tokio::test]
async fn a_change_of_key_is_noticed_although_the_first_lookup_names_the_old_one() {
    for has_roster in [true, false] {
        let (stage, new) = (Stage::new().await, User::new("bob"));
        stage.all(|it| it.roster.retain(|_| has_roster));
        let alice = stage.client(&stage.alice).await;
        alice.meet("bob").await.unwrap();
        stage.all(|it| {
            it.enter(&new);
            it.name(&stage.bob);
            it.handovers = stage.bob.handover_to(&new);
        });
        let warning = has_roster.then(|| KeyWarning::Unexplained(bob()));
        assert_eq!(alice.check().await.1, Vec::from_iter(warning));
        stage.all(|it| it.name(&new));
        assert_eq!(alice.check().await.1, []);
        assert!(alice.pin(&stage.bob).is_retired);
        assert_eq!(alice.keys_of("bob").await.1, (!has_roster).then(|| new.id()));
    }
}

#[tokio::test]
async fn no_false_tail_repeated_entry_or_denial_hides_a_change_of_key() {
    let (stage, new) = (Stage::new().await, User::new("bob"));
    let alice = stage.client(&stage.alice).await;
    alice.meet("bob").await.unwrap();
    stage.at(1).log.resize(9, [7; 32]);
    stage.at(3).signer = None;
    assert_eq!(alice.check().await, (2, vec![]));
    stage.all(|it| {
        it.enter(&new);
        it.log.push(it.log[1]);
        it.handovers = stage.bob.handover_to(&new);
    });
    (stage.at(1).signer, stage.at(3).signer) = (None, Some(3));
    stage.at(1).users.clear();
    assert_eq!(alice.check().await, (4, vec![KeyWarning::Split(None)]));
    assert_eq!(alice.keys_of("bob").await, (new.id(), None));
    assert_eq!(alice.restart().await.key_status().await.unwrap().confirmed, 4);
}

#[tokio::test]
async fn the_own_name_under_another_key_warns_even_if_it_is_given_back() {
    let stage = Stage::new().await;
    let mut alice = stage.client(&stage.alice).await;
    for user in [&User::new("alice"), &stage.alice] {
        stage.all(|it| it.enter(user));
        assert_eq!(alice.check().await.1, [KeyWarning::OwnName]);
    }
    assert_eq!(alice.told(), [ClientEvent::KeyWarning(KeyWarning::OwnName)]);
}

#[tokio::test]
async fn two_chains_meet_in_a_knock_and_their_people_talk_on() {
    let mut stage = Stage::new().await;
    let (mut alice, mut other) = (stage.client(&stage.alice).await, stage.client(&stage.bob).await);
    other.meet("alice").await.unwrap();
    stage.bob.address = Some(other.messenger.local_addr());
    stage.all(|it| it.name(&stage.bob));
    stage.all(|it| it.log.reverse());
    let id = alice.send(&bob(), "hello").await.unwrap();
    let stage_reached = alice.wait_for(id, DeliveryStage::Delivered, TIMEOUT).await;
    assert_eq!(stage_reached.unwrap(), DeliveryStage::Delivered);
    let split = |by: &User| [ClientEvent::KeyWarning(KeyWarning::Split(Some(by.name.clone())))];
    assert_eq!(alice.told(), split(&stage.bob));
    assert_eq!(other.told(), split(&stage.alice));
}

#[tokio::test]
async fn a_forged_checkpoint_of_a_contact_raises_no_alarm() {
    let stage = Stage::new().await;
    let managers = crate::Client::open(stage.options("alice")).unwrap().managers().clone();
    managers.cluster().await.unwrap();
    let keys = KeyLog::new(managers, CLUSTER, EventSender::new(), Weak::new());
    assert!(keys.ask_majority(|_, _| true).await);
    let hear = |it: Checkpoint| {
        let testimony = Testimony { roster: vec![7; 99], checkpoints: vec![vec![7], it.encode()] };
        keys.hear(&bob(), &testimony.encode_to_vec());
        keys.status().warnings
    };
    keys.hear(&bob(), &[7; 99]);
    let mut altered = stage.at(1).checkpoint().unwrap();
    altered.head.hash[0] ^= 1;
    assert_eq!(hear(altered), []);
    stage.all(|it| it.log.reverse());
    stage.at(1).signer = Some(9);
    assert_eq!(hear(stage.at(1).checkpoint().unwrap()), []);
    assert_eq!(hear(stage.at(2).checkpoint().unwrap()), [KeyWarning::Split(Some(bob()))]);
}

#[tokio::test]
async fn an_unfinished_download_is_continued_by_the_next_program_unless_it_is_damaged() {
    for is_damaged in [false, true] {
        let stage = Stage::new().await;
        stage.all(|it| {
            it.log.resize(2 * PAGE + 1, [7; 32]);
            it.cut = Some(2 * PAGE);
        });
        let alice = stage.client(&stage.alice).await;
        assert_eq!(alice.check().await.0, 0);
        let path = alice.directory().join(crate::profile::KEY_DOWNLOAD);
        let mut saved = fs::read(&path).unwrap();
        saved[100] ^= u8::from(is_damaged);
        fs::write(&path, saved).unwrap();
        stage.all(|it| (it.cut, it.asked) = (None, Vec::new()));
        let alice = alice.restart().await;
        assert_eq!(alice.check().await, (2 * PAGE as u64 + 1, vec![]));
        assert_eq!((1..=3).any(|it| stage.at(it).asked.contains(&0)), is_damaged);
        assert!(!path.exists());
    }
}

#[tokio::test]
async fn a_signature_from_the_future_gives_way_to_a_present_one() {
    let present = Stage::new().await.at(1).checkpoint().unwrap();
    let (mut chain, mut signed) = (crate::directory::key_log::chain::Chain::default(), present);
    signed.head = Head::default();
    for lead_ms in [STALE_MS, 0, STALE_MS] {
        signed.unix_ms = present.unix_ms + lead_ms;
        assert!(chain.compare(signed, None));
    }
    assert_eq!(chain.signed().next().unwrap().unix_ms, present.unix_ms);
}
