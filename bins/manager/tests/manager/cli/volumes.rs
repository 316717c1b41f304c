//! The steps by which a script replaces the data in a volume on another host.

use std::fs;
use std::path::Path;

use telegraph_service::certs::{Authority, Files};
use telegraph_test_support::{PATIENCE, wait_until};

use super::fleet::{Fleet, REST_PORT, address};
use super::publishing::run;

fn succeeds(line: &str) -> String {
    let (code, said) = run(line);
    assert_eq!(code, Some(0), "{line}: {said}");
    said
}

#[test]
fn a_backup_reaches_only_a_manager_and_takes_the_place_of_data_that_is_kept() {
    let mut fleet = Fleet::new();
    let [data, sent, received] = ["one", "sent", "received"].map(|name| fleet.path(name));
    let own = format!("--name=one --bootstrap-expect=1 --advertise={}", address(229));
    let start = |fleet: &mut Fleet| {
        fleet.serve("one", 229, &Vec::from_iter(own.split(' ').chain(["--registration=invite"])));
        let ask = format!("member can-restart one --data-dir {data}");
        wait_until("the manager", PATIENCE, || run(&ask).0 == Some(0));
    };
    start(&mut fleet);
    let code = succeeds(&format!("account invite --data-dir {data}"));
    assert_eq!(code.lines().count(), 1, "{code}");
    assert!(run(&format!("volume reset {data}")).1.contains("still runs"));
    fleet.kill(229);
    assert!(succeeds(&format!("volume describe {data}")).starts_with("one stopped T"));
    succeeds(&format!("backup {sent} --data-dir {data}"));
    assert!(run(&format!("volume check {sent}")).1.contains("EMPTY"));

    // The stranger trusts the sender, so that only the sender can refuse.
    let stranger = Fleet::new();
    let both = [&fleet, &stranger].map(|it| fs::read(it.path("certs/ca.pem")).unwrap());
    fs::write(stranger.path("certs/ca.pem"), both.concat()).unwrap();
    let settings = |of: &Fleet| format!("{own} {}", of.files_of("one/new", 229).join(" "));
    let at = format!("{}:{REST_PORT}", address(229));
    let send = format!("volume send --remove {sent} {at} {}", settings(&fleet));
    let sender = std::thread::spawn(move || succeeds(&send));
    let by_stranger = format!("volume receive {received} {at} {}", settings(&stranger));
    assert_eq!(run(&by_stranger).0, Some(1));

    let authority = Authority::read(&Files::of(fleet.path("certs").as_ref())).unwrap();
    let printer = authority.issue_client("printer").unwrap();
    fs::write(stranger.path("certs/manager.pem"), printer.cert_pem).unwrap();
    fs::write(stranger.path("certs/manager.key"), printer.key_pem).unwrap();
    assert_eq!(run(&by_stranger).0, Some(1));

    succeeds(&format!("volume receive {received} {at} {}", settings(&fleet)));
    sender.join().unwrap();
    assert!(!Path::new(&sent).exists());

    succeeds(&format!("restore {received} {}", settings(&fleet)));
    succeeds(&format!("volume reset --restored new {data}"));
    let mut entries = fs::read_dir(&data).unwrap().map(|it| it.unwrap().path());
    let kept = entries.find(|it| it.join("identity").exists()).unwrap();
    assert!(succeeds(&format!("volume describe {}", kept.display())).contains(" stopped T"));
    start(&mut fleet);
    let revoke = format!("account revoke-invitation {} --data-dir {data}", code.trim());
    succeeds(&revoke);
    let audit = fs::read_to_string(format!("{data}/audit.log")).unwrap();
    assert!(audit.contains("account invite") && audit.contains("restore"), "{audit}");
}
