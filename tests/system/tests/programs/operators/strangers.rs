//! What a manager gives somebody who has only its address and the certificate of its CA.

use telegraph_test_support::{Process, shown};

use crate::operators::site::{Kind, Site};

fn assert_needs_invitation(site: &Site, name: &str) {
    site.comes_to("health", 0, "");
    let refused = site.register(name, &[]);
    let said = shown(&refused);
    assert!(!refused.status.success() && said.contains("invitation"), "{said}");
}

/// Starts a manager that has no choice of registration in its environment.
fn serve(site: &Site, flags: &str) -> Process {
    let mut command = site.command(&format!("serve {flags}"));
    command.env_remove("TELEGRAPH_REGISTRATION");
    site.start(0, command)
}

#[test]
fn a_manager_needs_an_invitation_wherever_it_listens_and_shows_outsiders_no_metrics() {
    let site = &Site::new(Kind::Manager);
    let on_loopback = site.alone(0, 1);
    let everywhere = on_loopback.replace("--rest-listen 127.0.0.1", "--rest-listen 0.0.0.0");

    let node = serve(site, &everywhere);
    assert_needs_invitation(site, "stranger");
    let page = site.metrics_at(&site.rest[0]);
    assert!(page.contains("--operations-listen") && !page.contains("telegraph_accounts"), "{page}");

    let code = site.ends("account invite", 0, "");
    let invited = site.register("alice", &["--invitation", code.trim()]);
    assert!(invited.status.success(), "{}", shown(&invited));
    drop(node);

    // People may reach this one through a proxy, of which it knows nothing.
    let node = serve(site, &on_loopback);
    assert_needs_invitation(site, "neighbour");
    drop(node);

    let _node = serve(site, &format!("{everywhere} --registration open"));
    site.write("https", "bob");
}

#[test]
fn a_development_manager_is_open_only_on_loopback() {
    let site = &Site::new(Kind::Manager);
    let rest = &site.rest[0];
    for (flags, is_open) in [
        (format!("--rest-listen {rest}"), true),
        (format!("--rest-listen {rest} --client-address chat.example:8000"), false),
        (format!("--rest-listen {}", rest.replace("127.0.0.1", "0.0.0.0")), false),
    ] {
        let _node = serve(site, &format!("--dev {flags}"));
        site.comes_to("health", 0, "");
        let status = site.ends("status", 0, "");
        assert_eq!(status.contains("open to anybody"), is_open, "{flags}: {status}");
    }
}
