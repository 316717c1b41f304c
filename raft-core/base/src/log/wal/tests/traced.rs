//! Records the system calls of a test by running it again under strace.

use std::collections::HashMap;
use std::fs;
use std::path::{Path, PathBuf};

use telegraph_test_support::{shown, text, this_test_program, wrapped};

/// Environment variable with the working directory of the traced process.
const VARIABLE: &str = "RAFT_CORE_TRACED";

const CALLS: &str = "trace=openat,write,pwrite64,fdatasync,fsync,unlink,unlinkat,rename,renameat,\
                     renameat2";

/// A completed call: its name, the path of its descriptor or its first path argument, and the whole
/// line.
#[derive(Debug)]
pub(crate) struct Call {
    pub(crate) name: String,
    pub(crate) path: String,
    pub(crate) line: String,
}

/// Returns the working directory of the traced process, which writes its acknowledgements to a file
/// `acknowledged` there; `None` outside that process.
pub(crate) fn directory() -> Option<PathBuf> {
    std::env::var_os(VARIABLE).map(PathBuf::from)
}

/// Runs the test `_test` in another process, under strace, in `dir`. Returns the successful calls
/// in the order of their completion.
pub(crate) fn run<Test: Fn()>(_test: Test, dir: &Path) -> Vec<Call> {
    let (_, test) = std::any::type_name::<Test>().split_once("::").unwrap();
    let trace = dir.join("trace");
    let mut traced = this_test_program();
    traced.args(["--exact", test, "--ignored", "--test-threads=1"]).env(VARIABLE, dir);
    let strace = ["strace", "-f", "-y", "-s", "64", "-e", CALLS, "-o", text(&trace)];
    let output = wrapped(&strace, &traced).output().expect("this test needs strace");
    assert!(output.status.success(), "{}", shown(&output));
    calls(&fs::read_to_string(trace).unwrap())
}

fn calls(trace: &str) -> Vec<Call> {
    let mut unfinished: HashMap<&str, &str> = HashMap::new();
    let mut found = Vec::new();
    for line in trace.lines() {
        let Some((process, call)) = line.split_once(char::is_whitespace) else { continue };
        let call = call.trim_start();
        if let Some(begun) = call.strip_suffix("<unfinished ...>") {
            unfinished.insert(process, begun);
            continue;
        }
        let whole = match call.split_once(" resumed>") {
            Some((_, rest)) => format!("{}{rest}", unfinished.remove(process).unwrap_or_default()),
            None => call.to_owned(),
        };
        let Some((name, arguments)) = whole.split_once('(') else { continue };
        if whole.contains(") = -1 ") {
            continue;
        }
        // `-y` shows a descriptor as `5</path>`; path arguments are quoted.
        let shown = match name {
            "write" | "pwrite64" | "fdatasync" | "fsync" => {
                arguments.split_once('<').and_then(|(_, rest)| rest.split('>').next())
            }
            _ => arguments.split('"').nth(1),
        };
        let path = shown.unwrap_or_default().to_owned();
        found.push(Call { name: name.to_owned(), path, line: whole });
    }
    found
}
