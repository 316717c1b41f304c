//! The relays' key, their settings, and their check in `doctor`.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;

use telegraph_relay::{Relay, RelayConfig, RelayKey};
use telegraph_service::testing::{System, free_address, shown};

use super::fleet::Fleet;
use super::{output, program};

#[test]
fn an_older_directory_gets_a_private_relay_key_once() {
    let fleet = Fleet::new();
    let read =
        || ["certs/manager.key", "certs/relay.key"].map(|it| fs::read(fleet.path(it)).unwrap());
    let complete = || {
        let ended = output(&["certs", "init", "--if-missing", "--dir", &fleet.path("certs")]);
        assert!(ended.status.success(), "{ended:?}");
        read()
    };
    let first = read();
    fs::remove_file(fleet.path("certs/relay.key")).unwrap();
    let second = complete();
    assert!(first[0] == second[0] && first[1] != second[1] && complete() == second);
    let mode = fs::metadata(fleet.path("certs/relay.key")).unwrap().permissions().mode();
    assert_eq!(mode & 0o777, 0o600);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_doctor_tries_each_relay_and_wrong_settings_are_refused() {
    let root = tempfile::tempdir().unwrap();
    let settings = System::at(root.path(), super::Ports::free(1)).settings(1);
    let own = RelayKey::read(&root.path().join("certs/relay.key")).unwrap();
    let relays = [own, RelayKey::generate().unwrap()]
        .map(|key| Relay::bind(RelayConfig::at(free_address()), &key).unwrap());
    let [good, foreign] = relays.each_ref().map(Relay::local_addr);
    for (line, code, words) in [
        (format!("doctor --all --relay={good}"), 0, "accepts this manager's passes"),
        (format!("doctor --relay={good},{foreign}"), 1, "the same relay.key"),
        (format!("doctor --relay={}", free_address()), 0, "no relay answers"),
        (format!("serve --relay={good} --relay-key=certs/manager.key"), 2, "not an Ed25519"),
        (format!("serve --relay={good} --relay-key=missing"), 2, "--if-missing"),
        ("config print --relay=0.0.0.0:7443".into(), 2, "at which people reach it"),
        ("config print --relay= --relay-key=missing".into(), 0, "relays"),
    ] {
        let mut command = program(&Vec::from_iter(line.split(' ')));
        let ended = command.args(&settings).current_dir(&root).output().unwrap();
        assert!(ended.status.code() == Some(code) && shown(&ended).contains(words), "{ended:?}");
    }
}
