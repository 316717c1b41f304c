//! An operator can tell builds apart.

use std::path::Path;
use std::process::Command;

use telegraph_service::testing::{Process, System, free_address, http_client, run, shown, text};

fn version(program: &str) -> String {
    let printed = String::from_utf8(run(program, &["--version"]).stdout).unwrap();
    printed.strip_prefix(program).unwrap().trim().into()
}

const PROGRAMS: [&str; 3] = ["telegraph", "telegraph-manager", "telegraph-relay"];

#[test]
fn each_program_names_its_release() {
    for version in PROGRAMS.map(version) {
        assert_eq!(version.split('+').next(), Some(env!("CARGO_PKG_VERSION")));
    }
}

#[test]
#[ignore = "needs git and a clone: .ci/run tool-tests"]
fn each_program_names_a_commit_of_this_repository() {
    let repository = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../.git");
    for version in PROGRAMS.map(version) {
        let commit = version.split_once('+').unwrap().1.trim_end_matches(".dirty");
        let arguments = ["--git-dir", text(&repository), "cat-file", "commit", commit];
        let found = Command::new("git").args(arguments).output().unwrap();
        assert!(found.status.success(), "{version}: {}", shown(&found));
    }
}

#[tokio::test]
async fn status_and_metrics_name_the_build_of_a_manager() {
    let (root, version) = (tempfile::tempdir().unwrap(), version("telegraph-manager"));
    let mut system = System::prepare(root.path(), 1);
    let operations = free_address();
    let mut arguments = system.manager_arguments(1);
    arguments.push(format!("--operations-listen={operations}"));
    system.managers[0] = Process::new("telegraph-manager", arguments, system.log("manager-1"));
    system.managers[0].start();
    system.await_manager(0);
    let status = run("telegraph-manager", &["status", "--data-dir", text(&system.data(1))]);
    assert!(shown(&status).contains(&version), "{}", shown(&status));
    let client = http_client(Some(&system.authority())).build().unwrap();
    let reply = client.get(format!("https://{operations}/metrics")).send().await;
    let page = reply.unwrap().text().await.unwrap();
    assert!(page.contains(&format!(r#",build="{version}"}} 1"#)), "{page}");
}
