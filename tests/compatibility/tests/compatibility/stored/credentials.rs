//! What a profile stores from 0.1.3 on: an unfinished change of the password, and the key under
//! which its browsers were paired.

use std::fs;
use std::os::unix::fs::symlink;

use serde_json::json;
use telegraph_service::testing::{PATIENCE, wait_until};
use tempfile::TempDir;

use crate::site::Site;
use crate::site::programs::Programs::{self, New};
use crate::stored::browser;
use crate::stored::records::check_with_releases;

const CHANGE: &str = "password-change.json";

#[test]
fn a_change_of_password_is_finished_and_a_new_key_revokes_the_browsers() {
    check_with_releases("credentials", &write(New), |root| {
        let mut site = Site::prepare(root, New);
        site.start(&[]);
        check_password(&mut site);
        check_browsers(&mut site);
    });
}

/// Leaves alice with a paired browser, and bob without the answer to his change of password.
pub(super) fn write(programs: Programs) -> TempDir {
    let root = tempfile::tempdir().unwrap();
    let mut site = Site::prepare(root.path(), programs);
    fs::write(site.root.join("secret"), "another long secret 5c1e\n").unwrap();
    site.start(&[]);
    site.save_code("alice register alice");
    browser::pair(&site);
    site.play("alice login \n bob register bob");

    // The client writes through a link and then removes only the link, so its record is kept.
    let [vault, change, kept] =
        ["vault.json", CHANGE, "kept"].map(|name| site.system.profile("bob").join(name));
    let before = fs::read(&vault).unwrap();
    fs::write(&kept, "").unwrap();
    symlink(&kept, &change).unwrap();
    site.play("bob passwd --new-password-file ~/secret");
    fs::rename(kept, change).unwrap();
    fs::write(vault, before).unwrap();

    // Each site makes its own certificates.
    fs::remove_dir_all(site.root.join("certs")).unwrap();
    root
}

/// Uses the old password first, because a login with the new one would need no record.
fn check_password(site: &mut Site) {
    let change = site.system.profile("bob").join(CHANGE);
    assert!(change.exists());
    let mut arguments = site.arguments("bob");
    arguments.push("contacts".into());
    // A command waits only briefly for the managers, and otherwise leaves the change to the next.
    wait_until("the change is finished", PATIENCE, || {
        !New.run("telegraph", &arguments).status.success()
    });
    assert!(!change.exists());
    site.play("bob sessions --password-file ~/secret");
}

/// Another device changes the key, so only `page-browsers/account` shows that the pairing is older.
fn check_browsers(site: &mut Site) {
    assert_eq!(site.ask("alice browsers list")["browsers"][0]["name"], "phone");
    site.play(
        "alice/new recover alice --new-key --code-file ~/alice.code --new-password-file ~/secret
        alice/new passwd --password-file ~/secret --new-password-file ~/private/alice
        alice login",
    );
    assert_eq!(site.ask("alice browsers list")["browsers"], json!([]));
}
