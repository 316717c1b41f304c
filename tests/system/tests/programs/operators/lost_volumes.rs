//! Nodes that have lost their data do not silently become an empty service.

use std::fs;

use telegraph_test_support::{Terminal, eventually, shown};

use crate::operators::site::{Kind, Site, with_all, with_both};

const GUARD: &str = "--backup-dir backups";
const REASON: &str = "backups holds backups";

/// Returns the settings of a manager in a static list of `count`.
fn listed(site: &Site, nth: usize, count: usize) -> String {
    let member = |it: usize| format!(" --member {}={}/{}", it + 1, site.raft[it], site.rest[it]);
    format!("--data-dir n{nth} --node-id {}{}", nth + 1, String::from_iter((0..count).map(member)))
}

#[test]
fn no_cluster_forms_beside_backups_and_the_waiting_nodes_join_the_restored_one() {
    with_both(|site| {
        let first = site.serve(0, &format!("{} {GUARD}", site.flags(0, 1)));
        site.comes_to("backups backups", 0, "intact");
        site.ends("backup saved", 0, "saved");
        site.lose(0, first);

        // The node that would begin the formation has no backups of its own.
        let _unguarded = site.serve(0, &site.flags(0, 2));
        let guarded = site.serve(1, &format!("{} {GUARD}", site.flags(1, 2)));
        site.comes_to("status", 3, &format!("n1 reports: {REASON}"));
        site.comes_to("status --data-dir n1", 3, REASON);
        site.ends("health --data-dir n1", 3, "restore backups`");
        site.ends("health --live --data-dir n1", 0, "");
        eventually("the reason in the log", || guarded.log().find(REASON));

        site.ends(&format!("restore saved {}", site.flags(2, 2)), 0, "Created");
        let _restored = site.serve(2, &format!("{} {GUARD}", site.flags(2, 2)));
        for node in ["n0", "n1"] {
            site.comes_to(&format!("status --data-dir {node}"), 0, "n2");
        }
    });
}

#[test]
fn a_node_without_data_waits_beside_its_backups_unless_it_is_told_not_to() {
    with_all(|site| {
        let flags = format!("{} {GUARD}", site.alone(0, 1));
        let first = site.serve(0, &flags);
        site.comes_to("backups backups", 0, "intact");
        site.lose(0, first);

        for setting in ["", "--wait-for-restore true"] {
            let _waiting = site.serve(0, &format!("{flags} {setting}"));
            site.comes_to("health", 3, REASON);
        }
        let _empty = site.serve(0, &format!("{flags} --wait-for-restore false"));
        site.comes_to("health", 0, "");
    });
}

#[test]
fn the_managers_of_a_stack_name_its_scripts() {
    let site = Site::new(Kind::Manager);
    let flags = format!("{} {GUARD}", site.alone(0, 1));
    let in_swarm = |line: &str| {
        let mut command = site.command(line);
        command.env("TELEGRAPH_DEPLOYMENT", "swarm");
        command
    };

    let first = site.start(0, in_swarm(&format!("serve {flags}")));
    site.comes_to("status", 0, "run `deploy/manager.sh roster renew`");
    site.comes_to("backups backups", 0, "intact");
    site.lose(0, first);

    let _waiting = site.start(0, in_swarm(&format!("serve {flags}")));
    site.comes_to("status", 3, "`deploy/data.sh restore PLACE`");
    assert!(!site.ends("status --json", 3, "\"[-]new-cluster ").contains("data directory"));
    let renewed = shown(&in_swarm("certs renew --dir certs").output().unwrap());
    assert!(renewed.contains("`deploy/up.sh --no-people` brings"), "{renewed}");
}

#[test]
fn status_says_that_an_emptied_member_has_joined_no_cluster() {
    with_both(|site| {
        let _voter = site.serve(0, &site.flags(0, 1));
        let standby = site.serve(1, &format!("{} --never-votes true", site.flags(1, 1)));
        site.comes_to("health --data-dir n1", 0, "");
        site.lose(1, standby);

        // It looks for the others where nobody listens.
        let astray = format!("{} --discovery-host {}", site.alone(1, 3), site.raft[2]);
        let _emptied = site.serve(1, &astray);
        eventually("the reason in the voter's status", || {
            shown(&site.command("status").output().unwrap()).find("has joined no cluster")
        });
    });
}

#[test]
fn a_fixed_list_forms_its_cluster_only_once_the_backups_are_gone() {
    let site = Site::new(Kind::Manager);
    fs::write(site.path("backups"), "not a directory").unwrap();
    let _guarded = site.serve(1, &format!("{} {GUARD}", listed(&site, 1, 2)));
    site.comes_to("health --data-dir n1", 3, "until the backup directory can be read");
    fs::remove_file(site.path("backups")).unwrap();
    fs::create_dir(site.path("backups")).unwrap();
    fs::write(site.path("backups/damaged.backup"), "").unwrap();
    let _unguarded = site.serve(0, &listed(&site, 0, 2));
    site.comes_to("health", 3, &format!("node 2 reports: {REASON}"));
    fs::rename(site.path("backups"), site.path("elsewhere")).unwrap();
    site.comes_to("health", 0, "");
}

#[test]
fn the_backups_of_a_reinstallation_stand_out_although_it_has_the_same_cluster_id() {
    with_both(|site| {
        let manager = format!("{} --registration open --snapshot-after 2", listed(site, 0, 1));
        let flags = site.either(manager, format!("--dev --rest-listen {}", site.rest[0]));
        fs::create_dir(site.path("backups")).unwrap();
        let node = site.serve(0, &flags);
        site.write("http", "alice");
        site.ends("backup backups/good.backup", 0, "");
        site.lose(0, node);

        // Without the guard, a node forms a cluster and backs it up.
        let flags = flags.replace("--snapshot-after 2", "");
        let node = site.serve(0, &format!("{flags} {GUARD} --wait-for-restore false"));
        eventually("the scheduled backup", || site.objects("backups backups").get(1).cloned());
        let list =
            site.ends("backups backups", 0, "newest backup with data is backups/good.backup");
        assert!(list.lines().last().unwrap().contains("INSTALLATION 2  EMPTY"), "{list}");
        let empty = list.split_whitespace().last().unwrap();
        site.write("http", "bob");
        drop(node);
        site.ends("backup backups/foreign.backup", 0, "");
        let all = site.objects("backups backups");
        assert_eq!(Vec::from_iter(all.iter().map(|it| it["installation"].clone())), [1, 2, 2]);
        assert_eq!(Vec::from_iter(all.iter().map(|it| it["empty"].clone())), [false, true, false]);
        assert_eq!(all[0]["cluster_id"], all[2]["cluster_id"]);
        let content = site.either("up to 1 account ", "a snapshot of 12 bytes  backups/");
        site.ends("backups backups/good.backup", 0, content);
        assert_eq!(all[2]["content"], site.either("up to 1 account", "1 command"));

        fs::copy(site.path("backups/foreign.backup"), site.path("copy")).unwrap();
        for (file, words) in [
            (empty, "has no data"),
            ("backups/foreign.backup", "ANOTHER INSTALLATION than backups/good.backup"),
            ("copy --backup-dir backups", "ANOTHER INSTALLATION than backups/good.backup"),
        ] {
            let restore = format!("restore {file} {}", site.alone(1, 1));
            assert_eq!(Terminal::start(&site.command(&restore)).ends(), Some(0));
            fs::remove_dir_all(site.path("n1")).unwrap();
            site.ends(&restore, 0, words);
            if site.kind == Kind::Manager {
                site.ends(&format!("volume compare {file}"), 0, words);
            }
            fs::remove_dir_all(site.path("n1")).unwrap();
        }

        // An empty neighbour raises no doubt, and a restored cluster continues its installation.
        fs::remove_file(site.path("backups/foreign.backup")).unwrap();
        let restore = format!("restore backups/good.backup {}", site.alone(1, 1));
        assert!(!site.ends(&restore, 0, "Restored").contains("ANOTHER"));
        site.ends("backup backups/later.backup --data-dir n1", 0, "");
        assert_eq!(site.objects("backups backups")[2]["installation"], 1);
        if site.kind == Kind::Host {
            let list = format!("backups {}", site.path("copy").display());
            Site::new(Kind::Manager).ends(&list, 0, "FOREIGN");
        }
    });
}
