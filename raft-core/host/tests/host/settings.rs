//! Flags, variables, the settings file, signals and exit codes.

use std::fs;

use serde_json::json;
use telegraph_test_support::until;

use crate::support::{Site, ok};

#[tokio::test]
async fn a_flag_overrides_a_variable_which_overrides_the_file() {
    let mut site = Site::new("memory");
    fs::write(
        site.path("notes.toml"),
        "\u{feff}motto = 'file'\r\ndata_dir = 'kept'\r\nmax-feeds = 9\n\
         no-auth = true\ndev = false\nloud = false\ntable-buffer-bytes = '48MiB'",
    )
    .unwrap();
    for (variable, flags, expected) in
        [("", "", "file"), ("variable", "", "variable"), ("variable", "--motto flag", "flag")]
    {
        site.variables = vec![("NOTES_MOTTO", variable), ("NOTES_CONFIG", "notes.toml")];
        let node = site.dev(flags).await;
        assert_eq!(ok(node.get("/motto")).await, expected);
        node.add(expected).await;
        site.ends("health", 0, "ready");
    }
    assert_eq!(site.dev("").await.notes().await, json!(["file", "variable", "flag"]));
}

#[test]
fn a_mistake_names_its_cause_and_creates_no_data() {
    let mut site = Site::new("memory");
    site.variables = vec![("NOTES_BACKUP_DIRR", "backups")];
    fs::write(site.path("key.toml"), "data-dri = 'a'").unwrap();
    fs::write(site.path("value.toml"), "max-feeds = 'many'").unwrap();
    fs::write(site.path("switch.toml"), "no-auth = true").unwrap();
    for (arguments, code, words) in [
        ("serve --bootstrap-expect 1 --tokens tokens --config switch.toml", 2, "either"),
        ("restore lost --bootstrap-expect 1 --no-auth --motto m --loud", 1, "lost"),
        ("restore lost --bootstrap-expect 1 --never-votes sundays", 1, "lost"),
        ("", 2, "notes serve --dev"),
        ("serve --help", 0, "NOTES_MOTTO"),
        ("serve", 2, "--bootstrap-expect"),
        ("serve --bootstrap-expect 3", 2, "--discovery-dns"),
        ("serve --bootstrap-expect 1", 2, "--no-auth"),
        ("serve --bootstrap-expect 1 --tokens lost", 2, "lost"),
        ("serve --bootstrap-expect 1 --no-auth --ca lost", 2, "notes certs init"),
        ("serve --dev --rest-listen 0.0.0.0:0", 2, "loopback"),
        ("serve --dev --backup-every 1h", 2, "--backup-dir"),
        ("serve --dev --never-votes sundays --tokens lost", 2, "lost"),
        ("serve --config key.toml", 2, "`data-dir`"),
        ("--config value.toml serve", 2, "value.toml: `max-feeds`"),
        ("serve --config lost.toml", 2, "lost.toml"),
        ("serve --dev --log warning", 2, "`warning`"),
        ("serve", 2, "did you mean NOTES_BACKUP_DIR?"),
        ("certs init", 1, "certs/"),
        ("token add all --allow queries --tokens tokens", 1, "already"),
        ("token add other --allow all --tokens tokens", 2, "commands"),
        ("token list --tokens tokens", 0, "commands,queries"),
        ("status", 69, "data"),
        ("health --live", 69, "data"),
    ] {
        let text = site.ends(arguments, code, words);
        assert!(!text.contains("manager") && !site.path("data").exists(), "{arguments}: {text}");
    }
}

#[tokio::test]
async fn a_node_without_its_cluster_lives_but_is_not_ready() {
    let site = Site::new("memory");
    let mut node = site.start(0, 3, "");
    until("the node lives", async || site.run("health --live --data-dir n0").0 == 0).await;
    node.process.signal("HUP");
    site.ends("health --data-dir n0", 3, "not ready");
    site.ends("status --data-dir n0", 3, "waiting");
    node.process.signal("INT");
    assert_eq!(node.exit_code().await, Some(0));
}
