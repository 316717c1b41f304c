//! Reports of page, screen and commands about the ways between people.

use std::fs;
use std::net::Ipv4Addr;
use std::process::Command;

use telegraph_service::testing::shown;
use telegraph_system_tests::site::Site;
use telegraph_system_tests::ways::{add_relay, prints, prompt_says, walled_in};
use tokio::runtime::Runtime;

use super::browser::Browser;

#[test]
#[ignore = "needs Chromium and a network namespace: faces.sh"]
fn who_cannot_be_reached_is_told_so_until_a_relay_helps() {
    if std::env::var_os("IN_NAMESPACE").is_none() {
        let script = "ip link set lo up && ip address add 10.9.9.1/24 dev lo && exec \"$0\" \"$@\"";
        let mut apart = Command::new("unshare");
        apart.args(["--net", "--map-root-user", "sh", "-c", script]).env("IN_NAMESPACE", "1");
        apart.arg(std::env::current_exe().unwrap()).args(["--ignored", "ways::"]);
        let output = shown(&apart.output().unwrap());
        return assert!(output.contains("1 passed"), "{output}");
    }
    let mut site = Site::at(Ipv4Addr::new(10, 9, 9, 1), 1, &["alice", "bob"]);
    // As behind a router, the managers see another address than the announced one.
    site.listen = "--listen=10.9.9.2:0";
    site.ok("alice", &["accept", "bob"]);
    prompt_says(&site, &[], "operator for a relay, or try --port-mapping");
    let screen = site.chat("alice", &[]);
    screen.see("Others cannot reach you");
    prints(&site, &["status", "--language=es"], "Nadie puede conectar contigo");
    drop(screen);

    let (runtime, config) =
        (Runtime::new().unwrap(), site.system.profile("alice").join("config.toml"));
    let _relay = add_relay(&mut site, &runtime);
    fs::write(&config, "relay = false").unwrap();
    let (_bob, mut program) = (walled_in(&site), site.web("alice"));
    let page = Browser::open(&mut program);
    page.see("#warnings", "Turn on the relay").say("Hello").see("#delay", "you use no relay");
    page.check("unreachable").click("#warnings button", "Settings").click("[name=relay]", "");
    page.see("#reach", "not from outside").check("connection").press("Save");
    page.see(".message", "delivered").see("#path", "through the relay");
    page.until("!find('#warnings', 'cannot reach')").check("relayed");
    page.dialog("contact").see("dialog", "which cannot read them").keys("<esc>");
    page.dialog("settings").see("#reach", "(connected)");
    assert_eq!(fs::read_to_string(config).unwrap().trim(), "relay = true");
}
