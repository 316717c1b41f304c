//! A hosted service returns to the release.

use serde_json::json;
use telegraph_service::testing::{shown, text};

use crate::site::programs::Programs::{self, New, Old};
use crate::stored::host::{PROGRAM, Seats, add_token};

#[test]
#[ignore = "needs a release: mixed.sh"]
fn a_host_is_rolled_back_and_keeps_its_keys() {
    let root = tempfile::tempdir().unwrap();
    let root = root.path();
    let data = root.join("data");
    add_token(root, Old);
    let operate = |programs: Programs, command: &[&str]| {
        let done = programs.run(PROGRAM, &[command, &["--data-dir", text(&data)]].concat());
        assert!(done.status.success(), "{}", shown(&done));
    };
    // Repeats all earlier purchases, and adds one.
    let serve = |programs, buyers| {
        let mut seats = Seats::start(root, programs);
        for seat in 0..buyers {
            assert_eq!(seats.buy(&format!("buyer {seat}")), json!({ "Seat": seat }));
        }
        seats
    };
    // Each program also backs up the other.
    for (buyers, [node, tool]) in (1..).zip([[Old, New], [New, Old], [Old, New], [New, New]]) {
        let _seats = serve(node, buyers);
        operate(tool, &["backup", text(&root.join(buyers.to_string()))]);
    }
    drop(serve(Old, 5));
    assert!(serve(New, 6).process.terminate().success());
    drop(serve(Old, 7));
}
