//! Test with a real router: miniupnpd and nftables between two network namespaces.

use std::net::Ipv4Addr;
use std::process::Command;
use std::time::Duration;

use telegraph_service::testing::{Child, wait_until};
use telegraph_test_support::{assert_one_passes, this_test_program, wrapped};

use crate::harness::{Site, TIMEOUT};
use crate::program::{Person, code, json, registered};

/// Outside address of the router. It exists only in the namespace of the test; miniupnpd refuses
/// the ranges for private use and documentation.
const OUTSIDE: Ipv4Addr = Ipv4Addr::new(11, 0, 0, 1);
const NETWORK: &str = "
    mount -t tmpfs none /run && ip link set lo up && echo 1 >/proc/sys/net/ipv4/ip_forward
    for side in lan:192.168.7 wan:11.0.0; do
        name=${side%:*} net=${side#*:}
        ip netns add $name && ip link add $name type veth peer name eth0 netns $name
        ip address add $net.1/24 dev $name && ip link set $name up
        ip -n $name address add $net.2/24 dev eth0
        ip -n $name link set eth0 up && ip -n $name link set lo up
    done
    ip -n lan route add default via 192.168.7.1
    nft 'table inet filter {
        chain miniupnpd {}; chain prerouting_miniupnpd {}; chain postrouting_miniupnpd {}
        chain in { type nat hook prerouting priority -100; jump prerouting_miniupnpd; }
        chain out { type nat hook postrouting priority 100; oifname wan masquerade; }
    }'";

/// Makes the router refuse PCP as one does that knows only NAT-PMP (RFC 6887, section 9).
const WITHOUT_PCP: &str = "nft 'table ip old {
    chain in { type filter hook input priority 0; udp dport 5351 @th,64,8 2 @th,64,8 set 3; }
    chain out { type filter hook output priority 0; udp sport 5351 @th,64,8 != 0 @th,64,8 set 0; }
}'";

fn shell(script: &str) -> String {
    let output = Command::new("sh").args(["-ec", script]).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

fn within(network: &str, command: &Command) -> Command {
    wrapped(&["nsenter", &format!("--net=/run/netns/{network}")], command)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root, nft, and the path of miniupnpd in MINIUPNPD; `.ci/run` runs it"]
async fn a_router_forwards_a_port_only_when_asked_and_until_the_program_ends() {
    if std::env::var_os("IN_NAMESPACE").is_none() {
        let mut again = this_test_program();
        again.args(["--ignored", "port_mapping::"]).env("IN_NAMESPACE", "1");
        return assert_one_passes(wrapped(&["unshare", "--net", "--mount"], &again));
    }
    shell(NETWORK);
    let site = Site::at(OUTSIDE, Duration::from_secs(3));
    let _manager = site.manager().await;
    let bob = registered(&site, "bob");
    let mapping = || json(&bob.does(&["status", "--json"]))["port_mapping"].clone();
    let run = |flag| Person::start(within("lan", &bob.command(&["run", "--json", flag])));
    let is_forwarded = || shell("nft list ruleset").contains("dnat");

    let without_router = run("--port-mapping");
    wait_until("failed", TIMEOUT, || mapping()["state"] == "failed");
    drop(without_router);
    // Bob would open a way back to an earlier sender, who then needs no mapping.
    let rounds = [("PCP", "yes", "alice"), ("UPnP", "no", "carol"), ("NAT-PMP", "yes", "dave")];
    for (protocol, has_pcp, name) in rounds {
        let sender = registered(&site, name);
        assert_eq!(code(&bob.does(&["accept", name])), 0);
        let send = |seconds| {
            let command = sender.command(&["send", "bob", "hi", "--timeout", seconds]);
            code(&within("wan", &command).output().unwrap())
        };
        if protocol == "NAT-PMP" {
            shell(WITHOUT_PCP);
        }
        let config = format!("ext_ifname=wan\nlistening_ip=lan\nenable_natpmp={has_pcp}\n");
        let mut router = Command::new(std::env::var_os("MINIUPNPD").unwrap());
        router.arg("-f").arg(site.file("router", config.as_bytes())).arg("-d");
        let _router = Child(router.spawn().unwrap());
        let unasked = run("--peek");
        assert_eq!(
            (send("3"), mapping()["state"].as_str(), is_forwarded()),
            (75, Some("off"), false)
        );
        drop(unasked);

        let mut asked = run("--port-mapping");
        wait_until("mapped", TIMEOUT, || mapping()["state"] == "mapped");
        assert_eq!(
            (mapping()["protocol"].as_str(), send("300"), is_forwarded()),
            (Some(protocol), 0, true)
        );
        asked.types("/quit");
        assert_eq!((asked.ends(), is_forwarded()), (Some(0), false));
    }
}
