use super::*;
use crate::model::account::AccountRecord;
use crate::model::session::MAX_STORED_SESSIONS;
use crate::tables::digest::digest;
use crate::tables::keys;
use crate::tables::record::{
    decode_account_record, decode_session, encode_account_record, encode_session,
};
use crate::tests::fixtures::{
    CLUSTER, MemoryState, Person, apply_batch, contents, entries, sample_commands,
};
use crate::view::audit::audit;

fn state() -> MemoryState {
    let mut twin = MemoryState::new();
    apply_batch(&mut twin, &entries(&sample_commands()));
    twin
}

fn image_of(state: &MemoryState) -> Vec<u8> {
    let mut image = Vec::new();
    export(state, &CLUSTER, &mut image).unwrap();
    image
}

fn import_into_nothing(image: &[u8]) -> Result<MemoryState, StoreError> {
    let mut twin = MemoryState::new();
    let mut insert = |(key, value)| {
        assert!(twin.last_key_value().is_none_or(|(last, _)| *last < key), "once, and in order");
        twin.insert(key, value);
        Ok(())
    };
    import(&mut insert, &CLUSTER, &mut &*image)?;
    Ok(twin)
}

/// Makes a snapshot of arbitrary pairs, with the valid end that [`export`] would write.
fn forge(pairs: &[Pair]) -> Vec<u8> {
    let mut image = [&MAGIC[..], &FORMAT.to_be_bytes(), &CLUSTER].concat();
    let mut digest = Digest::default();
    for (key, value) in pairs {
        image.push(PAIR);
        image.extend((key.len() as u16).to_be_bytes());
        image.extend((value.len() as u32).to_be_bytes());
        image.extend(key);
        image.extend(value);
        digest.add(key, value);
    }
    image.push(END);
    image.extend((pairs.len() as u64).to_be_bytes());
    image.extend(digest.finish());
    image
}

#[test]
fn an_image_brings_back_the_state_with_its_indexes() {
    let state = state();
    let image = image_of(&state);
    let again = import_into_nothing(&image).unwrap();
    assert_eq!(again, contents(&state));
    assert_eq!(digest(&again).unwrap(), digest(&state).unwrap());
    assert_eq!(image_of(&again), image);
    audit(&again).unwrap();
}

#[test]
fn the_image_of_nothing_is_an_image() {
    let again = import_into_nothing(&image_of(&MemoryState::new())).unwrap();
    assert_eq!(again, MemoryState::new());
}

#[test]
fn a_state_of_more_than_one_page_is_brought_back() {
    let people = (0..515).map(|n| Person::named(&format!("person{n}")).register());
    let mut state = MemoryState::new();
    apply_batch(&mut state, &entries(&people.collect::<Vec<_>>()));
    assert_eq!(import_into_nothing(&image_of(&state)).unwrap(), contents(&state));
}

#[test]
fn engine_records_are_in_no_image_and_no_digest() {
    let plain = state();
    let mut recorded = plain.clone();
    recorded.insert(keys::engine_record(b"position"), b"anything".to_vec());
    assert_eq!(image_of(&recorded), image_of(&plain));
    assert_eq!(digest(&recorded).unwrap(), digest(&plain).unwrap());
}

#[test]
fn every_cut_is_refused() {
    let image = image_of(&state());
    for length in 0..image.len() {
        assert!(import_into_nothing(&image[..length]).is_err(), "{length} bytes");
    }
}

#[test]
fn every_flipped_bit_is_refused() {
    let image = image_of(&state());
    for at in 0..image.len() {
        let mut flipped = image.clone();
        flipped[at] ^= 1 << (at % 8);
        assert!(import_into_nothing(&flipped).is_err(), "byte {at}");
    }
}

#[test]
fn what_follows_the_end_is_refused() {
    let mut image = image_of(&state());
    image.push(0);
    let refused = import_into_nothing(&image).unwrap_err();
    assert!(matches!(refused, StoreError::Snapshot(SnapshotError::Malformed(_))), "{refused}");
}

#[test]
fn images_of_other_clusters_and_later_formats_are_told_apart() {
    let image = image_of(&state());
    let foreign = import(&mut |_| Ok(()), &[9; 16], &mut &*image).unwrap_err();
    assert!(matches!(foreign, StoreError::Snapshot(SnapshotError::OtherCluster)));
    let mut later = image;
    later[11] = 2;
    let later = import_into_nothing(&later).unwrap_err();
    assert!(matches!(
        later,
        StoreError::Snapshot(SnapshotError::NewerFormat { found: 2, known: FORMAT })
    ));
}

#[test]
fn a_well_closed_image_of_an_impossible_state_is_refused() {
    let state = state();
    let good = (&state as &dyn KeyValues).range(&Range::state(), usize::MAX).unwrap();
    import_into_nothing(&forge(&good)).unwrap();
    let with = |change: &dyn Fn(&mut Vec<Pair>)| {
        let mut pairs = good.clone();
        change(&mut pairs);
        pairs.sort();
        import_into_nothing(&forge(&pairs)).is_err()
    };
    let at = |prefix: u8| good.iter().position(|(key, _)| key[0] == prefix).unwrap();
    let session = at(keys::SESSION);
    assert!(with(&|pairs| pairs.push((keys::username(&Person::named("eve").username()), vec![1]))));
    assert!(with(&|pairs| pairs.push((vec![keys::CLOCK, 1], vec![0; 24]))));
    assert!(with(&|pairs| pairs[at(keys::CLOCK)].1.push(0)), "a clock that is too long");
    assert!(with(&|pairs| pairs[session].0[9] ^= 1), "a session under another token");
    assert!(with(&|pairs| pairs[session].1.clear()), "a session of nothing");
    assert!(with(&|pairs| pairs.retain(|(key, _)| key[0] != ACCOUNT)), "no accounts");
    assert!(with(&|pairs| {
        let mut twin = decode_session(&pairs[session].1).unwrap();
        twin.token_hash = [1; 32];
        pairs.push((keys::session(&twin.token_hash), encode_session(&twin)));
    }));
    assert!(with(&|pairs| {
        let crowd = (0..=MAX_STORED_SESSIONS as u8).map(|n| {
            let mut session = decode_session(&pairs[session].1).unwrap();
            (session.token_hash, session.session_id) = ([n; 32], [n; 16]);
            (keys::session(&session.token_hash), encode_session(&session))
        });
        let crowd: Vec<Pair> = crowd.collect();
        pairs.extend(crowd);
    }));
    assert!(with(&|pairs| {
        let eve = Person::named("eve");
        let (_, record) = &pairs[at(ACCOUNT)];
        let username = match decode_account_record(record).unwrap() {
            AccountRecord::Account(account) => account.username,
            AccountRecord::Tombstone(tombstone) => tombstone.username,
        };
        let usurper = crate::model::account::Tombstone {
            account_id: eve.id(),
            username,
            deleted_unix_ms: 1,
            is_replaced: false,
        };
        pairs.push((
            keys::account(&eve.id()),
            encode_account_record(&AccountRecord::Tombstone(usurper)),
        ));
    }));
    let mut unsorted = good.clone();
    unsorted.reverse();
    assert!(import_into_nothing(&forge(&unsorted)).is_err());
}
