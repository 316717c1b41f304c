//! The code in the READMEs and in two pages of the manual, taken from the pages themselves.

use std::fs::{self, File};
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process_group};
use telegraph_service::testing::{built, wait_until};

const ENGLISH: &str = include_str!("../../../../README.md");
const SPANISH: &str = include_str!("../../../../README.es.md");
const ONE_MACHINE: &str = "docs/messenger/one-machine.md";
const REST: &str = "docs/messenger/rest-api.md";
const HOST: &str = include_str!("../../../../raft-core/host/src/lib.rs");
const DATABASE: &str = include_str!("../../../../raft-core/sqlite/src/database/handle.rs");

/// Maximum time of a command, even on a busy machine.
const TIMEOUT: Duration = Duration::from_secs(300);

#[test]
fn the_commands_of_the_manual_deliver_a_message() {
    let shown = run(block(&page(ONE_MACHINE), "telegraph-manager serve"));
    let last = shown.lines().last().unwrap_or_default();
    assert!(last.contains("alice") && last.contains("Hello, Bob"), "{shown}");
}

#[test]
#[ignore = "needs curl and jq: .ci/run tool-tests"]
fn the_session_with_curl_makes_each_call_and_a_plain_password_is_explained() {
    let further = r#"
        telegraph --profile alice sessions > /dev/null
        call /login --json '{"username": "alice", "password": "x", "ip": "::1", "port": 1}' || :
        telegraph --profile alice rest-body login | jq '.password = "only for this example"' |
            call /login --json @- || :"#;
    let pages = [ONE_MACHINE, REST].map(page);
    let session = [block(&pages[0], "telegraph-manager serve"), block(&pages[1], "curl"), further];
    let shown = run(&session.concat());
    assert_eq!(shown.matches(r#""status":200"#).count(), 4, "{shown}");
    assert!(shown.contains("heartbeat received") && shown.contains(r#""port":9002"#), "{shown}");
    assert_eq!(shown.matches("`telegraph rest-body login` prints").count(), 2, "{shown}");
    assert!(shown.contains("wrong-credentials") && !shown.contains("is wrong"), "{shown}");
}

/// Runs a script that must succeed, with free ports for its managers. Returns its output.
fn run(script: &str) -> String {
    let [raft, rest] = free_decades();
    let script = script.replace(":700", &format!(":{raft}")).replace(":800", &format!(":{rest}"));
    let directory = tempfile::tempdir().expect("a directory");
    let screen = directory.path().join("screen");
    let mut shell = Shell::start(&script, &screen);

    let mut status = None;
    wait_until("the commands have ended", 2 * TIMEOUT, || {
        status = shell.0.try_wait().expect("the shell can be waited for");
        status.is_some()
    });
    let shown = fs::read_to_string(screen).expect("the output is text");
    assert!(status.is_some_and(|status| status.success()), "{shown}");
    shown
}

#[test]
fn the_rust_code_of_the_readme_is_a_documentation_test_of_raft_core_host() {
    let code = block(ENGLISH, "fn main");
    let documentation = HOST.replace("/// ", "").replace("///", "");
    assert!(documentation.contains(&format!("```rust,no_run\n{code}```")), "{code}");
}

#[test]
fn the_sql_of_the_readme_is_part_of_a_documentation_test_of_raft_core_sqlite() {
    let code = block(ENGLISH, "Service::new");
    let documentation = DATABASE.replace("/// ", "").replace("///", "");
    assert!(documentation.contains(code), "{code}");
}

#[test]
fn the_spanish_readme_has_the_same_code_apart_from_comments() {
    let code = |page| {
        let lines = blocks(page).flat_map(str::lines);
        lines.filter_map(|line| line.split(" # ").next()).map(str::trim_end).collect::<Vec<_>>()
    };
    assert!(code(ENGLISH).contains(&"cargo test"));
    assert_eq!(code(ENGLISH), code(SPANISH));
}

/// A shell whose background jobs end with it.
struct Shell(Child);

impl Shell {
    /// Runs `script` in the directory of the file `screen`, which takes its output.
    fn start(script: &str, screen: &Path) -> Self {
        let output = File::create(screen).expect("a file for the output");
        let path = std::env::var("PATH").unwrap_or_default();
        let shell = Command::new("sh")
            .args(["-ec", script])
            .current_dir(screen.with_file_name(""))
            .env_clear()
            .env("PATH", format!("{}:{path}", built("telegraph").with_file_name("").display()))
            .env("TELEGRAPH_TIMEOUT", TIMEOUT.as_secs().to_string())
            // Hashes have a low priority, and at the usual cost time out beside other tests.
            .env("TELEGRAPH_BCRYPT_COST", "4")
            // The machine may have no other network.
            .env("TELEGRAPH_LISTEN", "127.0.0.1:0")
            .stdin(Stdio::null())
            .stdout(output.try_clone().expect("a second descriptor"))
            .stderr(output)
            .process_group(0)
            .spawn();
        Self(shell.expect("the shell starts"))
    }
}

impl Drop for Shell {
    fn drop(&mut self) {
        let _ = kill_process_group(Pid::from_child(&self.0), Signal::KILL);
        let _ = self.0.wait();
    }
}

/// Returns two numbers that become free ports when a manager's digit is appended. They lie above
/// the ports of the other tests, and below those that Linux hands out.
fn free_decades() -> [u32; 2] {
    let is_free = |port| std::net::TcpStream::connect(format!("127.0.0.1:{port}")).is_err();
    let decades = (0..270).map(|step| 3000 + (std::process::id() * 2 + step) % 270);
    let mut free = decades.filter(|decade| (1..=3).all(|digit| is_free(decade * 10 + digit)));
    std::array::from_fn(|_| free.next().expect("free ports"))
}

/// Reads a page of today's manual, or of the one that `PAGES` names.
fn page(path: &str) -> String {
    let today = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");
    let root = std::env::var_os("PAGES").unwrap_or(today.into());
    fs::read_to_string(Path::new(&root).join(path)).expect(path)
}

fn block<'a>(page: &'a str, with: &str) -> &'a str {
    blocks(page).find(|block| block.contains(with)).expect(with)
}

/// Returns the contents of the fenced code blocks.
fn blocks(page: &str) -> impl Iterator<Item = &str> {
    page.split("```").skip(1).step_by(2).filter_map(|block| Some(block.split_once('\n')?.1))
}
