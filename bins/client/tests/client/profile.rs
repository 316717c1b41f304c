//! Tests of the location of a profile.

use crate::harness::Site;
use crate::program::{code, json, person};

#[tokio::test(flavor = "multi_thread")]
async fn other_commands_reach_a_profile_in_a_directory_of_any_length() {
    let (site, _manager) = Site::running().await;
    let deep = ["deep".repeat(35), "deeper".repeat(25)].join("/");
    let alice = person(&site, &deep);
    assert!(alice.profile.as_os_str().len() > 290);
    alice.register("alice");
    let running = alice.run();
    let who = alice.does(&["whoami", "--json"]);
    assert_eq!(code(&who), 0, "{who:?}");
    assert!(json(&who)["address"].is_string(), "answered by who is online: {who:?}");
    drop(running);
}
