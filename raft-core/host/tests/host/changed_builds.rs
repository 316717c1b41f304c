//! Builds whose `apply` differs, in the hands of an operator who does what the messages say.

use std::fs::{self, File};
use std::os::fd::AsRawFd as _;
use std::path::PathBuf;
use std::process::Command;

use serde_json::json;
use telegraph_test_support::{until, until_some};

use crate::program::REFUSES;
use crate::support::{Node, STORES, Site, send};

const BUILDS: &str = "RAFT_ACCEPT_CHANGED_BUILDS";

/// Returns a copy of this program with another checksum. A child writes it, because a file cannot
/// be run while any fork of this process has it open for writing.
fn another_build(site: &Site, name: &str) -> PathBuf {
    let copy = site.path(name);
    let script = r#"cp "$0" "$1" && echo "$1" >> "$1""#;
    let mut shell = Command::new("sh");
    shell.args(["-c", script]).arg(std::env::current_exe().unwrap()).arg(&copy);
    assert!(shell.status().unwrap().success());
    copy
}

/// Starts a node of a cluster whose only voter, and so its leader, is `n0`.
fn start(site: &Site, nth: usize) -> Node {
    site.start(nth, 1, if nth == 0 { "" } else { "--stays-learner" })
}

fn stop(mut node: Node) {
    assert!(node.process.terminate().success());
}

async fn refusal(mut node: Node) -> String {
    assert_eq!(node.exit_code().await, Some(1));
    node.log()
}

fn word_after(text: &str, before: &str) -> String {
    let (_, rest) = text.split_once(before).unwrap_or_else(|| panic!("no `{before}` in {text}"));
    rest.chars().take_while(|it| it.is_alphanumeric() || *it == ',').collect()
}

fn build_of(node: &Node) -> String {
    word_after(&node.log(), "opening the state build=")
}

#[tokio::test]
async fn a_difference_is_reported_during_the_rollout_and_its_cure_deletes_nothing() {
    for store in STORES {
        let mut site = Site::new(store);
        let leader = start(&site, 0).ready().await;
        let upgraded = start(&site, 1).ready().await;
        leader.add("first").await;
        upgraded.notes().await;
        stop(upgraded);

        // It meets this command only after its upgrade, so it has no reply to be refused for.
        let missed = leader.add("odd").await;
        let fixed = another_build(&site, "fixed");
        let old = std::mem::replace(&mut site.program, fixed);
        site.variables = vec![(REFUSES, "odd")];
        let upgraded = start(&site, 1).ready().await;
        upgraded.until_metric("raft_builds_differ 1\n").await;

        let (own, of_leader) = (build_of(&upgraded), build_of(&leader));
        let report = format!("build {own} and the leader's build {of_leader} have replied");
        let status = until_some("the report in the leader's status", async || {
            Some(site.run("status --data-dir n0").1).filter(|text| text.contains(&report))
        });
        let status = status.await;
        assert!(status.contains(&format!("up to {missed}")), "{status}");
        assert!(status.contains(&format!("elsewhere, and start build {of_leader}")), "{status}");
        assert!(upgraded.log().contains(&report));
        assert_eq!(send(upgraded.get("/readyz")).await.0, 200);
        assert_eq!(upgraded.notes().await, json!(["first"]));
        stop(upgraded);

        (site.program, site.variables) = (old, Vec::new());
        if store == "memory" {
            let said = refusal(start(&site, 1)).await;
            let cure = format!("are serving with this build ({of_leader}), as in a rollback");
            assert!(said.contains(&cure) && said.contains("data directory aside"), "{said}");
        }
        fs::rename(site.path("n1"), site.path("aside")).unwrap();
        assert_eq!(start(&site, 1).ready().await.notes().await, json!(["first", "odd"]));
    }
}

#[tokio::test]
async fn one_override_carries_a_rollout_and_its_rollback_and_covers_no_later_build() {
    let mut site = Site::new("memory");
    let leader = start(&site, 0).ready().await;
    let learner = start(&site, 1).ready().await;
    leader.add("odd").await;
    learner.notes().await;
    stop(learner);

    let fixed = another_build(&site, "fixed");
    let old = std::mem::replace(&mut site.program, fixed);
    site.variables = vec![(REFUSES, "odd")];
    let said = refusal(start(&site, 1)).await;
    assert!(said.contains(&format!("the previous build ({})", build_of(&leader))), "{said}");
    let builds: &str = word_after(&said, &format!("{BUILDS}=")).leak();

    site.variables.push(("RAFT_ACCEPT_CHANGED_REPLIES", builds));
    assert_eq!(start(&site, 1).exit_code().await, Some(2));
    site.variables = vec![(REFUSES, "odd"), (BUILDS, builds)];
    let learner = start(&site, 1).ready().await;

    // The leader goes on answering, so a position from the first refusal would not cover it.
    leader.add("later").await;
    learner.notes().await;
    let comparisons = async || {
        let page = send(learner.get("/metrics")).await.1;
        word_after(page.as_str().unwrap(), "\nraft_replica_comparisons_total ").parse::<u64>()
    };
    let before = comparisons().await.unwrap();
    until("two comparisons", async || comparisons().await.unwrap() >= before + 2).await;
    learner.until_metric("raft_builds_differ 0\n").await;
    stop(leader);
    let leader = start(&site, 0).ready().await;
    assert_eq!(leader.notes().await, json!(["later"]));
    stop(leader);
    drop(learner);

    (site.program, site.variables) = (old, vec![(BUILDS, builds)]);
    let leader = start(&site, 0).ready().await;
    assert_eq!(leader.notes().await, json!(["odd", "later"]));
    stop(leader);

    // The file of this build is gone before its node starts, as when an upgrade replaces it.
    let later = another_build(&site, "later");
    let opened = File::open(&later).unwrap();
    fs::remove_file(later).unwrap();
    site.program = format!("/proc/{}/fd/{}", std::process::id(), opened.as_raw_fd()).into();
    site.variables.push((REFUSES, "odd"));
    let said = refusal(start(&site, 0)).await;
    assert!(said.contains("but this build answers") && !said.contains("own file"), "{said}");
}
