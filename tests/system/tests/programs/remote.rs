//! Who gets into the remote web UI. The test takes the place of the proxy.

mod access;
mod http;
mod interruptions;
mod limits;
mod line;
mod passwords;
mod people;
mod push;
mod quiet;
mod theft;

use std::net::{Ipv4Addr, TcpStream};

use telegraph_service::testing::{free_address, shown};
use telegraph_system_tests::remote::Host;
use telegraph_system_tests::site::{Site, link};

use self::http::{Caller, URL};

/// The steps share a manager and an account, which take most of the time.
#[test]
fn only_a_paired_and_unlocked_browser_gets_into_the_remote_web_ui() {
    let site = Site::at(Ipv4Addr::LOCALHOST, 1, &["alice"]);
    it_is_served_only_on_request(&site);
    let mut host = Host::start(&site, URL);
    let (phone, lost) = (Caller::pair(&host, "phone"), Caller::pair(&host, "lost"));
    access::revocation_ends_streams_and_uploads(&host, &lost);
    access::every_route_checks_its_caller(&host, &phone, &lost);
    access::only_listed_requests_are_performed(&host, &phone);
    theft::a_weaker_lock_and_a_revocation_need_the_password(&host, &phone);
    quiet::only_changed_pieces_are_sent(&host, &phone);
    limits::links_expire_and_are_few(&host);
    limits::bodies_streams_and_connections_are_bounded(&phone);
    let phone = limits::guesses_are_counted_across_a_kill(&mut host, &phone);
    assert_eq!(lost.try_password(&telegraph_system_tests::site::password("alice")).0, 401);
    access::a_credential_ends_with_lock_time_and_password(&host, &phone);
    assert!(!std::fs::read_to_string(&host.program.screen).unwrap().contains("token="));

    // The file still has the old password.
    host.program.kill();
    let host = Host::start(&site, URL);
    assert_eq!(Caller::with_link(&host, "phone").try_password("another password").0, 200);
}

fn it_is_served_only_on_request(site: &Site) {
    let refuses = |arguments: &[&str], why: &str| {
        let output = site.system.command("alice", arguments);
        assert!(!output.status.success() && shown(&output).contains(why), "{}", shown(&output));
    };
    refuses(&["browsers", "pair", "phone"], "error-no-remote-url");
    refuses(&["web", "--no-open", "--remote-url=http://chat.test"], "https://HOST");
    let web = |listen| ["web", "--no-open", "--remote-url", URL, "--remote-listen", listen];
    refuses(&web("0.0.0.0:0"), "--behind-proxy");

    let address = free_address().to_string();
    let mut arguments = site.arguments("alice", &["web", "--no-open", "--remote-listen", &address]);
    arguments.retain(|it| !it.starts_with("--password-file"));
    let mut local = site.launch("telegraph", "local", arguments);
    link(&mut local);
    assert!(TcpStream::connect(&address).is_err());
    assert!(local.log().contains("--remote-listen has no effect"));
    refuses(&web("127.0.0.1:0"), "error-remote-attached");
    assert!(!site.system.profile("alice").join("page-browsers").exists());
    local.kill();
}
