//! The key log, the roster and a new key, beside a release.

use std::fs;

use telegraph_proto::rest::Base64;
use telegraph_proto::roster::Roster;

use crate::mixed::{lead, with_contacts};
use crate::site::Site;
use crate::site::programs::Programs::{self, New, Old};

#[test]
#[ignore = "needs a release: mixed.sh"]
fn managers_go_back_and_old_clients_go_on() {
    with_contacts(Old, [Old, New], |site| {
        site.clients.insert("operator", New);
        site.save_code("carol register carol");
        (1..=3).for_each(|number| replace(site, number, New));
        fs::write(site.root.join("secret"), "another long secret 5c1e\n").unwrap();
        site.save_code("carol recover --code-file ~/carol.code --new-password-file ~/secret");
        site.play("gone register gone \n gone delete-account --yes");
        for number in [3, 2, 1] {
            replace(site, number, Old);
        }
        site.play("dave register dave \n operator account list => carol");
        for number in [1, 2] {
            replace(site, number, New);
        }
        assert_eq!(site.rest(1, "/cluster", "", None)["content"]["key_log"], true);
        replace(site, 3, New);
        site.finish_upgrade();
        append_roster(site);

        site.save_code("erin register erin");
        fs::write(site.root.join("secret"), "a third long secret 9f3a\n").unwrap();
        site.play(
            "carol/new recover carol --code-file ~/carol.code --new-password-file ~/secret
            dave passwd --new-password-file ~/secret
            erin delete-account --yes
            erin/new recover erin --code-file ~/erin.code --new-password-file ~/private/erin
            erin/new online
            bob send erin confirmed
            erin/new send bob revived
            bob read erin => revived
            alice killed
            alice online
            alice send bob still
            bob read alice => still",
        );
    });
}

#[test]
#[ignore = "needs a release: mixed.sh"]
fn a_release_accepts_the_new_key_of_a_contact() {
    with_contacts(New, [Old, New], |site| {
        site.finish_upgrade();
        append_roster(site);
        // The release makes the profile whose key is replaced.
        site.clients.insert("carol", Old);
        site.save_code("carol register carol");
        site.play(
            "carol online \n alice send carol before \n carol send alice yes \n carol offline",
        );
        site.clients.insert("carol", New);
        fs::write(site.root.join("secret"), "another long secret 5c1e\n").unwrap();
        site.play("carol recover --new-key --code-file ~/carol.code --new-password-file ~/secret");
        fs::copy(site.root.join("secret"), site.system.password_file("carol")).unwrap();
        site.play("carol online \n alice send carol after --wait pending");
        site.play(
            r#"carol read alice => "text":"after"
            carol read alice => "text":"before"
            carol send alice rekeyed
            alice read carol => "text":"rekeyed""#,
        );
    });
}

#[test]
#[ignore = "needs a release: mixed.sh"]
fn a_new_password_shuts_out_a_device_that_a_release_has_recorded() {
    with_contacts(Old, [Old, New], |site| {
        site.save_code("carol register carol");
        site.play("carol/laptop login carol \n carol login \n dave register dave");
        site.clients.extend([("carol", New), ("dave", New)]);
        fs::write(site.root.join("secret"), "another long secret 5c1e\n").unwrap();
        site.play(
            "dave passwd --new-password-file ~/secret
            ! carol passwd --new-password-file ~/secret",
        );
        let changed =
            site.ask("carol passwd --new-password-file ~/secret --code-file ~/carol.code");
        assert_eq!(changed["new_key"], true);
    });
}

/// Restarts a manager with other programs, and lets it lead.
fn replace(site: &mut Site, number: usize, with: Programs) {
    assert!(site.system.managers[number - 1].terminate().success());
    site.system.managers[number - 1] = site.manager(number, with, &[]);
    site.system.managers[number - 1].start();
    site.system.await_manager(number - 1);
    lead(site, number);
}

/// Makes a roster, and appends it to the `ca.pem` that all clients are given.
fn append_roster(site: &mut Site) {
    site.play("operator roster renew --dir ~/certs");
    let roster = site.rest(1, "/cluster", "", None)["content"]["roster"].take();
    let roster = Roster::verify(&serde_json::from_value::<Base64>(roster).unwrap().0).unwrap();
    let pem = roster.body().authorities.clone() + &roster.to_pem();
    fs::write(site.system.authority(), pem).unwrap();
}
