//! What a running client says while the managers have no quorum.

use std::net::Ipv4Addr;
use std::time::Duration;

use telegraph_interface::opening::open_profile;
use telegraph_sdk::options::Options;
use telegraph_service::testing::{Cluster, Plan};
use telegraph_test_support::{comes_true, until};

use crate::harness::{PASSWORD, password};
use crate::program::Person;

/// Starts three managers, and registers alice with the address of the first one alone.
async fn start() -> (Cluster, Person) {
    let mut plan = Plan::new(3, Ipv4Addr::LOCALHOST, tempfile::tempdir().unwrap()).unwrap();
    plan.configs.iter_mut().for_each(|it| it.lease = Duration::from_secs(3));
    let cluster = Cluster::launch(plan).await.unwrap();

    let alice = Person {
        profile: cluster.directory().join("alice"),
        ca: cluster.directory().join("ca.pem"),
        manager: cluster.addresses().remove(0),
        password: cluster.directory().join("password"),
    };
    std::fs::write(&alice.ca, cluster.ca_pem()).unwrap();
    std::fs::write(&alice.password, PASSWORD).unwrap();
    alice.register("alice");
    (cluster, alice)
}

/// Waits until `status` warns, or does not, both as JSON and as text.
#[track_caller]
fn await_warning(who: &Person, is_expected: bool) {
    let agrees = || {
        let json = who.ok("status")["warnings"].to_string();
        let text = String::from_utf8(who.does(&["status"]).stdout).unwrap();
        [json.contains("\"managers-away\""), text.contains("others see you as offline")]
            == [is_expected; 2]
    };
    assert!(comes_true(agrees), "{}", who.ok("status"));
}

/// Waits until the managers have noticed that they cannot serve.
async fn await_refusal(who: &Person) {
    let options = Options { timeout: Duration::from_secs(1), ..Options::new(&who.profile) };
    let client = open_profile(options).await.unwrap();
    client.unlock(&password(PASSWORD)).await.unwrap();
    until("a refusal", async || client.managers().leave().await.is_err()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn status_warns_while_the_quorum_is_lost_and_not_afterwards() {
    let (mut cluster, alice) = start().await;
    let _running = alice.run();
    await_warning(&alice, false);

    cluster.halt(&[2, 3]).await;
    await_warning(&alice, true);

    cluster.restart().await.unwrap();
    await_warning(&alice, false);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_that_knows_only_a_manager_without_a_leader_learns_the_others() {
    for flags in [&[][..], &["--hidden"]] {
        let (mut cluster, alice) = start().await;
        cluster.halt(&[2, 3]).await;
        await_refusal(&alice).await;
        std::fs::remove_file(alice.profile.join("managers.json")).unwrap();

        let _running = alice.run_with(flags);
        let known = || alice.ok("whoami")["managers"].as_array().unwrap().len();
        assert!(comes_true(|| known() == 3), "{flags:?}");
        await_warning(&alice, true);

        cluster.restart().await.unwrap();
        cluster.halt(&[1]).await;
        await_warning(&alice, false);
    }
}
