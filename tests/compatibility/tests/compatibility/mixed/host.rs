//! A hosted service returns to the release until its upgrade is finished.

use serde_json::json;
use telegraph_service::testing::{eventually, shown, text};

use crate::site::programs::Programs::{self, New, Old};
use crate::stored::host::{PROGRAM, Seats, add_token};

#[test]
#[ignore = "needs a release: mixed.sh"]
fn a_host_is_rolled_back_until_its_upgrade_is_finished_and_keeps_its_keys() {
    let root = tempfile::tempdir().unwrap();
    let root = root.path();
    let data = root.join("data");
    add_token(root, Old);
    let operate = |programs: Programs, command: &[&str]| {
        let done = programs.run(PROGRAM, &[command, &["--data-dir", text(&data)]].concat());
        assert!(done.status.success(), "{}", shown(&done));
        shown(&done)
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
    if Old.hashes_requests() {
        // Its clusters begin with the present rules, so nothing ends the rollback.
        assert!(serve(New, 6).process.terminate().success());
        drop(serve(Old, 7));
        return;
    }

    let mut seats = serve(New, 6);
    assert!(operate(New, &["status"]).contains("upgrade finish"));
    operate(New, &["upgrade", "finish"]);
    assert!(seats.process.terminate().success());
    for buyers in [7, 8] {
        let mut old = Seats::start(root, Old);
        assert!(!eventually("the release refuses the data", || old.process.ended()).success());
        let _seats = serve(New, buyers);
        operate(New, &["backup", "--snapshot", text(&root.join(buyers.to_string()))]);
    }
}
