//! People who cannot be called, beside a release.

use std::fs;

use telegraph_service::testing::text;

use crate::mixed::with_contacts;
use crate::site::programs::Programs::{New, Old};

#[test]
#[ignore = "needs a release: mixed.sh"]
fn a_release_answers_on_the_way_back_also_after_restarts() {
    for managers in [Old, New] {
        with_contacts(managers, [Old, New], |site| {
            fs::write(site.root.join("sent"), [7; 600_000]).unwrap();
            site.play(
                r#"bob offline
                bob unreachable
                alice send bob answered --wait pending
                bob read alice => answered
                alice status #answered => "stage":"read"
                alice killed
                alice online
                alice send bob restarted --wait pending
                bob read alice => restarted
                bob files send alice ~/sent --caption sevens
                alice files accept #sevens
                alice files save #sevens ~/received"#,
            );
            assert!(fs::read(site.root.join("received")).unwrap() == [7; 600_000]);
        });
    }
}

#[test]
#[ignore = "needs a release: mixed.sh"]
fn one_upgraded_manager_brings_the_relay_to_upgraded_profiles() {
    with_contacts(Old, [Old, Old], |site| {
        let ((_relay, address), key) = (site.relay(New), site.root.join("certs/relay.key"));
        assert!(site.system.managers[2].terminate().success());
        let settings = [["--relay", &address], ["--relay-key", text(&key)]];
        site.system.managers[2] = site.manager(3, New, &settings);
        site.system.managers[2].start();
        site.system.await_manager(2);
        site.clients.extend([("bob", New), ("carol", New)]);
        site.play(
            r#"bob offline
            bob unreachable
            carol register carol
            carol unreachable
            bob accept carol
            carol send bob through --wait pending
            bob read carol => through
            carol contacts => "path":"relayed"
            bob send alice directly
            alice send bob back --wait pending
            bob read alice => "text":"back""#,
        );
    });
}
