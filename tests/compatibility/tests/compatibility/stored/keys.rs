//! A roster, a key log, changed keys, deleted accounts and relay passes open whole.

use std::fs;

use serde_json::{Value, json};
use telegraph_service::certs::{Authority, Files};

use crate::site::Site;
use crate::site::programs::Programs::New;
use crate::stored::records::for_each_release_with;
use crate::stored::{answer, remove_views, restore_managers, story};

/// Files of the certificate directory that are recorded. The managers' certificate is issued anew.
pub(super) const KEPT: [&str; 3] = ["ca.pem", "ca.key", "relay.key"];

/// The roster is strict, so a first contact succeeds only if the key log confirms it.
const FIRST_CONTACTS: &str = "newcomer register newcomer
    newcomer accept robbed1
    newcomer accept robbed2
    alice accept newcomer";

#[test]
fn keys_are_confirmed_and_a_stored_pass_opens_the_relay() {
    with_each_site(
        |_| {},
        |site| {
            site.play(FIRST_CONTACTS);
            // These managers name no relay, so the clients have only their stored passes.
            let (_relay, address) = site.relay(New);
            for name in ["bob", "carol"] {
                let file = site.system.profile(name).join("relays.json");
                let mut relays: Value = serde_json::from_slice(&fs::read(&file).unwrap()).unwrap();
                relays["addresses"] = json!([address]);
                fs::write(file, relays.to_string()).unwrap();
            }
            site.play(&story::RELAYED.replace('%', "2"));
        },
    );
}

#[test]
fn keys_are_read_from_snapshot_and_log() {
    with_each_site(remove_views, |site| site.play(FIRST_CONTACTS));
}

#[test]
fn keys_are_restored_from_a_backup() {
    with_each_site(restore_managers, |_| {});
}

/// Up to 0.1.4, a recovery kept the key without being told to.
fn keeping_key(question: &str) -> String {
    match question.contains(" recover ") && !question.contains("--keep-key") {
        true => format!("{question} --keep-key"),
        false => question.to_owned(),
    }
}

fn with_each_site(before: fn(&Site), after: fn(&mut Site)) {
    for_each_release_with("keys", |records| {
        let root = records.unpack("keys");
        let (mut site, certs) = (Site::prepare(root.path(), New), root.path().join("certs"));
        for name in KEPT {
            fs::rename(site.root.join(name), certs.join(name)).unwrap();
        }
        let files = Files::of(&certs);
        let issued = Authority::read(&files).unwrap().issue(&[]).unwrap();
        fs::write(files.cert, issued.cert_pem).unwrap();
        fs::write(files.key, issued.key_pem).unwrap();
        before(&site);
        site.start(&[]);
        records.compare("keys", |question| answer(&site, &keeping_key(question)));
        after(&mut site);
    });
}
