//! Locations with several histories, copies of them, and a server that is set back.

use std::fs;
use std::path::Path;

use telegraph_test_support::{Process, clean_command, eventually, files_below, shown, text};

use crate::operators::archived_log::{TRY, serve, write};
use crate::operators::offsite::PUBLIC;
use crate::operators::site::{Kind, Site, with_both};

const DOUBT: &str = "has several histories";

/// The copies get new dates.
pub(super) fn copy(site: &Site, from: &str, to: &str) {
    let copied = clean_command("cp").arg("-r").args([site.path(from), site.path(to)]).output();
    assert!(copied.as_ref().unwrap().status.success(), "{}", shown(&copied.unwrap()));
}

/// Returns the folders of the histories in `b`.
fn folders(site: &Site) -> Vec<String> {
    let all = site.path("b").read_dir().unwrap().map(|it| it.unwrap());
    let folders = all.filter(|it| it.path().is_dir());
    folders.map(|it| format!("b/{}", it.file_name().display())).collect()
}

fn only_folder_but(site: &Site, known: &str) -> String {
    eventually("another history", || folders(site).into_iter().find(|it| it != known))
}

/// Makes backups until one has a later second in its name than all that were there before.
fn back_up_later(site: &Site, data_dir: &str) {
    let newest = || site.objects("backups b").pop().unwrap()["time_unix_ms"].as_u64().unwrap();
    let before = newest() / 1000;
    eventually("a later backup", || {
        site.ends(&format!("backup --scheduled --data-dir {data_dir}"), 0, "");
        (newest() / 1000 > before + 1).then_some(())
    });
}

#[test]
fn a_rehearsal_is_never_taken_for_production() {
    with_both(|site| {
        let production = serve(site, "");
        write(site, "alice");
        let folder = only_folder_but(site, "");
        site.ends(&format!("restore b --latest {}", site.alone(1, 1)), 0, "Restored");
        let plan = "--backup-dir b --backup-every 360d --backup-log-every 1h";
        let rehearsal = site.serve(1, &format!("{} {plan}", site.alone(1, 1)));
        site.comes_to("status --data-dir n1", 0, "the newest backup in b");
        let other = only_folder_but(site, &folder);

        site.write("https", "bob");
        back_up_later(site, "n0");
        site.lose(0, production);
        site.ends(TRY, 1, "times and terms disagree");
        back_up_later(site, "n1");
        drop(rehearsal);

        let restore = |source: &str| format!("restore {source} --latest {}", site.alone(0, 1));
        let refusal = site.ends(&restore("b"), 1, DOUBT);
        assert!([&folder, &other].iter().all(|it| refusal.contains(&restore(it))), "{refusal}");
        assert!(!site.path("n0").exists());
        site.ends(TRY, 1, "`abandoned`");
        site.ends("backups b", 0, DOUBT);
        site.ends(
            site.either("volume pack b packed --latest", "dump --backup b --latest"),
            1,
            DOUBT,
        );
        site.ends(&restore(&folder), 0, "ANOTHER HISTORY");

        fs::write(site.path(&other).join("abandoned"), "").unwrap();
        let tried = site.ends(TRY, 0, "is marked as abandoned");
        assert!(tried.contains(&format!("{folder}/2")), "{tried}");
    });
}

#[test]
#[ignore = "needs faketime: .ci/run tool-tests"]
fn the_undo_of_a_start_with_a_wrong_date_is_not_undone() {
    let site = &Site::new(Kind::Host);
    let mut node = serve(site, "");
    let good = write(site, "alice");
    node.terminate();
    let wrong = only_folder_but(site, "");

    let flags = format!("{} --backup-dir b --backup-log-every 1s", site.alone(0, 1));
    let node = site.serve_with_clock("+2h", &flags);
    site.write("https", "undone");
    site.ends("backup --scheduled", 0, "");
    site.lose(0, node);

    site.ends(&format!("restore b --until {good} {}", site.alone(0, 1)), 0, "Restored");
    let _node = serve(site, "");
    write(site, "bob");
    site.ends(TRY, 1, "times and terms disagree");
    assert!(!site.ends("backups b", 0, DOUBT).contains("installations"));

    fs::write(site.path(&wrong).join("abandoned"), "").unwrap();
    site.ends("dump --backup b --latest", 0, r#"["alice","bob"]"#);
}

#[test]
fn plain_backups_of_a_reinstallation_fail_the_trial() {
    let site = &Site::new(Kind::Host);
    fs::create_dir(site.path("b")).unwrap();
    for (file, names) in [("old", &["alice", "bob", "carol", "dave"][..]), ("new", &["eve"])] {
        let node = site.serve(0, &site.alone(0, 1));
        names.iter().for_each(|name| site.write("https", name));
        site.ends(&format!("backup b/{file}.backup"), 0, "");
        site.lose(0, node);
    }
    let refusal = site.ends("backups b --try-restore", 1, "the newest is a new installation");
    assert!(refusal.contains("backups b/old.backup --try-restore"), "{refusal}");
}

#[test]
fn plain_backups_of_a_rehearsal_get_a_warning() {
    let site = &Site::new(Kind::Host);
    fs::create_dir(site.path("b")).unwrap();
    let _production = site.serve(0, &site.alone(0, 1));
    site.write("https", "alice");
    site.ends("backup b/first.backup", 0, "");

    let restore = |file: &str, nth| format!("restore b/{file}.backup {}", site.alone(nth, 1));
    site.ends(&restore("first", 1), 0, "Restored");
    let _rehearsal = site.serve(1, &site.alone(1, 1));
    // An earlier `backup` would open the directory itself, and keep the node from starting.
    site.comes_to("health --data-dir n1", 0, "");
    let term = |file: &str| {
        let listed = site.objects(&format!("backups b/{file}.backup"));
        listed[0]["last"]["term"].as_u64().unwrap()
    };
    eventually("a backup from after the first election", || {
        _ = fs::remove_file(site.path("b/rehearsal.backup"));
        site.ends("backup b/rehearsal.backup --data-dir n1", 0, "");
        (term("rehearsal") > term("first")).then_some(())
    });
    assert!(!site.ends("backups b", 0, "").contains(DOUBT));
    assert!(!site.ends("dump --backup b/first.backup", 0, "").contains("ANOTHER"));

    site.ends("backup b/last.backup", 0, "");
    site.ends("backups b", 0, DOUBT);
    site.ends(&restore("rehearsal", 2), 0, "ANOTHER HISTORY");
}

#[test]
fn a_standby_with_a_folder_of_its_own_raises_no_doubt() {
    let site = &Site::new(Kind::Host);
    let start = |nth| {
        let plan = format!("--backup-dir all/{nth} --backup-log-every 1s");
        let node = site.serve(nth, &format!("{} {plan}", site.flags(nth, 1)));
        site.comes_to(&format!("status --data-dir n{nth}"), 0, "the newest backup in all");
        node
    };
    let _nodes = [0, 1].map(start);
    site.write("https", "alice");
    site.ends("backup --scheduled --data-dir n1", 0, "");

    // The id is the lowest mark, which is the standby's half of the time.
    fs::create_dir(site.path("b")).unwrap();
    for nth in [0, 1] {
        let folders = site.path(&format!("all/{nth}")).read_dir().unwrap();
        let folder = folders.map(|it| it.unwrap().path()).find(|it| it.is_dir()).unwrap();
        fs::rename(folder, site.path(&format!("b/000000000000000{}", nth + 1))).unwrap();
    }
    for command in ["backups b", "dump --backup b --latest"] {
        let said = site.ends(command, 0, "");
        assert!(!said.contains("histories") && !said.contains("ANOTHER"), "{said}");
    }
    site.ends("dump --backup b --latest", 0, "alice");
}

#[test]
fn a_copied_folder_restores_all_that_it_holds_or_names_the_rest() {
    let site = &Site::new(Kind::Host);
    let node = serve(site, &format!("--backup-recipients {PUBLIC}"));
    site.write("https", "alice");
    site.ends(&format!("backup early.backup.age --backup-recipients {PUBLIC}"), 0, "");
    write(site, "bob");
    drop(node);
    let folder = only_folder_but(site, "");
    let dump = |source: &str, code, words: &str| {
        site.ends(&format!("dump --backup {source} --latest --identity key"), code, words)
    };
    let all = r#"["alice","bob"]"#;

    copy(site, "b", "dated");
    copy(site, "early.backup.age", "dated");
    assert!(!dump("dated", 0, all).contains("warning"));
    site.ends("backups dated --try-restore --identity key", 0, "its last command");
    assert!(!site.objects("backups dated").pop().unwrap()["history"].is_null());
    fs::write(site.path("dated/other.backup.age"), "age-encryption.org/v1\n").unwrap();
    assert!(dump("dated", 0, all).contains("the age of dated/other.backup.age is unknown"));

    copy(site, "b", "mac");
    for file in files_below(&site.path("mac")) {
        let name = format!("._{}", file.file_name().unwrap().display());
        fs::write(file.with_file_name(name), [0, 5, 22, 7]).unwrap();
    }
    assert!(!dump("mac", 0, all).contains("warning"));
    assert!(!site.ends("backups mac --identity key", 0, "intact").contains("._"));

    copy(site, &folder, "renamed");
    dump("renamed", 0, all);
    site.ends("backups renamed --try-restore --max-age 1h --max-log-age 1h --identity key", 0, "");
    dump(site.objects("backups renamed")[0]["file"].as_str().unwrap(), 0, all);
    copy(site, &folder, &format!("{folder} (copy)"));
    assert!(!dump("b", 0, all).contains("warning"));

    fs::rename(site.path("renamed/log"), site.path("renamed/pieces")).unwrap();
    dump("renamed", 1, "belongs to no history");
    let file = site.objects("backups renamed")[0]["file"].clone();
    dump(file.as_str().unwrap(), 0, "belong to no history, and are left out");
    site.ends("backups renamed --try-restore --identity key", 1, ".piece.age");
}

/// Archives `lost`, and then replaces the node's data by a copy from before that.
fn set_back(site: &Site, lost: &[&str]) -> String {
    let mut node = serve(site, "");
    write(site, "alice");
    node.terminate();
    copy(site, "n0", "copy");

    let node = serve(site, "");
    lost.iter().for_each(|name| _ = write(site, name));
    site.lose(0, node);
    fs::rename(site.path("copy"), site.path("n0")).unwrap();
    only_folder_but(site, "")
}

fn serve_set_back(site: &Site, flags: &str) -> Process {
    let node = site.serve(0, &format!("{} --backup-dir b {flags}", site.alone(0, 1)));
    site.comes_to("status", 0, "because its data was set back");
    site.ends("backup --scheduled", 0, "");
    node
}

fn content(folder: &Path) -> Vec<String> {
    let mut names = Vec::from_iter(files_below(folder).iter().map(|it| text(it).to_owned()));
    names.retain(|it| !it.ends_with("/closed"));
    names.sort();
    names
}

#[test]
fn a_server_that_was_set_back_leaves_its_old_history_alone() {
    let site = &Site::new(Kind::Host);
    let old = set_back(site, &["lost"]);
    let before = content(&site.path(&old));

    let plan = "--backup-every 1m --backup-keep 1 --backup-log-every 1s";
    let node = serve_set_back(site, plan);
    ["bob", "carol"].iter().for_each(|name| site.write("https", name));
    drop(node);
    let _node = serve_set_back(site, plan);
    assert_eq!(content(&site.path(&old)), before);

    let dump = |source: &str| format!("dump --backup {source} --latest");
    site.ends(&dump("b"), 1, "has two pasts");
    site.ends(&dump(&old), 0, r#"["alice","lost"]"#);
    site.ends("status", 0, "a clone of this server");

    // The cure that `status` names works, although the present history has gone further.
    let settings = format!("{} --backup-dir b {plan}", site.alone(1, 1));
    site.ends(&format!("restore {old} {settings}"), 0, "Created");

    fs::write(site.path(&old).join("abandoned"), "").unwrap();
    site.ends("backup --scheduled", 0, "");
    eventually("the end of the report", || {
        (!site.ends("status", 0, "").contains("set back")).then_some(())
    });
    site.comes_to(&dump("b"), 0, r#"["alice","bob","carol"]"#);
}

#[test]
fn a_set_back_is_noticed_after_new_writes_have_overtaken_the_archive() {
    let site = &Site::new(Kind::Host);
    let old = set_back(site, &["lost", "gone"]);
    let end = site.objects("backups b").pop().unwrap()["restorable_until"]["time_unix_ms"].clone();

    // These writes repeat the positions of the lost ones, in a later second.
    let node = site.serve(0, &site.alone(0, 1));
    let now = raft_core_ops::internal::clock::unix_ms;
    eventually("the next second", || (now() > end.as_u64().unwrap() + 1000).then_some(()));
    ["bob", "carol", "dave"].iter().for_each(|name| site.write("https", name));
    drop(node);

    let _node = serve_set_back(site, "--backup-log-every 1s");
    site.ends(&format!("dump --backup {old} --latest"), 0, r#"["alice","lost","gone"]"#);
}
