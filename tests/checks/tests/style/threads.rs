//! Threads that are detached, which can crash glibc if they are just ending.

use crate::source::{Source, Violation};

const STARTS: [&str; 3] = ["thread::spawn(", "thread::Builder", "thread::scope("];

/// Reports a file that starts a thread of the standard library and joins none.
pub(crate) fn check(source: &Source) -> Vec<Violation> {
    let is_exempt = source.is_test() || source.path.starts_with("benches/");
    if is_exempt || source.production.contains(".join()") {
        return Vec::new();
    }
    let what = "this thread is never joined; start it with `raft_core_base::disk::threads::spawn`";
    let lines = (1..).zip(source.production.lines());
    let starts = lines.filter(|(_, line)| STARTS.iter().any(|start| line.contains(start)));
    starts.map(|(number, _)| source.violation(number, what)).collect()
}

#[test]
fn a_thread_that_is_not_joined_is_found() {
    let found = |text: &str| check(&Source::new("a.rs", text)).len();
    assert_eq!(found("thread::spawn(work);\n"), 1);
    assert_eq!(found("thread::spawn(work).join();\n"), 0);
    assert_eq!(found("threads::spawn(name, work);\n"), 0);
}
