//! The example `counter` of 25291cc, unchanged. It has short timeouts and no retry, so it is a
//! test program of its own, beside which no other test runs.

#![allow(deprecated, reason = "the example uses the names of its release")]
#![allow(clippy::unwrap_used, reason = "a test that cannot go on says so by panicking")]

use std::sync::Mutex;

static PRINTED: Mutex<Vec<String>> = Mutex::new(Vec::new());

struct Example;

/// Collects the example's output. The first rule also gives access to its private `main`: as a
/// program of its own, the example could not be allowed to use deprecated names.
macro_rules! println {
    ("node {} reads {}", $node:expr, $total:expr) => {
        impl super::Example {
            pub(super) fn run() {
                main().unwrap();
            }
        }
        println!("{}", format_args!("node {} reads {}", $node, $total))
    };
    ($($line:tt)*) => {
        super::PRINTED.lock().unwrap().push(format!($($line)*))
    };
}

#[allow(non_local_definitions, reason = "see the macro")]
#[path = "../releases/25291cc/counter.rs"]
mod example;

#[test]
fn the_first_example_compiles_and_counts() {
    Example::run();
    let printed = PRINTED.lock().unwrap();
    assert_eq!(printed[3..], ["node 1 reads 42", "node 2 reads 42", "node 3 reads 42"]);
}
