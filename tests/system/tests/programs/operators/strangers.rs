//! What a manager gives somebody who has only its address and the certificate of its CA.

use telegraph_test_support::shown;

use crate::operators::site::{Kind, Site};

fn assert_needs_invitation(site: &Site, name: &str) {
    site.comes_to("health", 0, "");
    let refused = site.register(name, &[]);
    let said = shown(&refused);
    assert!(!refused.status.success() && said.contains("invitation"), "{said}");
}

#[test]
fn a_manager_that_outsiders_can_reach_needs_an_invitation_and_shows_them_no_metrics() {
    let site = &Site::new(Kind::Manager);
    let on_loopback = site.alone(0, 1);
    let everywhere = on_loopback.replace("--rest-listen 127.0.0.1", "--rest-listen 0.0.0.0");

    let node = site.serve(0, &everywhere);
    assert_needs_invitation(site, "stranger");
    let page = site.metrics_at(&site.rest[0]);
    assert!(page.contains("--operations-listen") && !page.contains("telegraph_accounts"), "{page}");

    let code = site.ends("account invite", 0, "");
    let invited = site.register("alice", &["--invitation", code.trim()]);
    assert!(invited.status.success(), "{}", shown(&invited));
    drop(node);

    // People reach this one through a proxy.
    let node = site.serve(0, &format!("{on_loopback} --client-address {}", site.rest[0]));
    assert_needs_invitation(site, "neighbour");
    drop(node);

    let _node = site.serve(0, &format!("{everywhere} --registration open"));
    site.write("https", "bob");
}
