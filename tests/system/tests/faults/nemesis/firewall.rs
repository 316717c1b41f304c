//! Faults of the network among managers, or among clients and relay, as nftables rules at the
//! receiving host. Callers and clients still reach all managers.

use std::process::Command;
use std::time::Duration;

use telegraph_service::testing::poll;
use telegraph_system_tests::network::{address, run};

use super::supervisor::RECOVERY;

/// Treatment of the packets from one host to another.
#[derive(Clone, Copy)]
pub(crate) enum Rule {
    /// All are dropped. No TCP connection between the two works then, whichever has opened it.
    Drop,
    /// Calls to the receiver are dropped. It can still call the sender.
    DropCalls,
    /// Calls to the receiver are reset, as if its process had ended.
    ResetCalls,
    /// Every fifth is dropped, at random.
    Lose,
}

/// Applies a rule to the packets from each host to each other one for which `is_hit` holds. The
/// rules before it end at the same moment.
pub(crate) fn set(hosts: &[u8], rule: Rule, is_hit: impl Fn(u8, u8) -> bool) {
    let verdict = match rule {
        Rule::Drop => "counter drop",
        Rule::DropCalls => "tcp dport 7000 counter drop",
        Rule::ResetCalls => "tcp dport { 7000, 7443 } counter reject with tcp reset",
        Rule::Lose => "numgen random mod 5 == 0 counter drop",
    };
    for &to in hosts {
        let senders = hosts.iter().filter(|from| **from != to && is_hit(**from, to));
        let rules: Vec<_> =
            senders.map(|it| format!("ip saddr {} {verdict} ;", address(*it))).collect();
        let chain =
            format!("chain input {{ type filter hook input priority 0 ; {} }}", rules.join(" "));
        run(&format!(
            "ip netns exec host-{to} nft flush ruleset ; table ip faults {{ {chain} ; }}"
        ));
    }
}

/// Returns whether the rules stop any of the programs' own packets within a time.
pub(crate) fn is_felt(hosts: &[u8], within: Duration) -> bool {
    let is_hit = |to: &&u8| stopped(**to).iter().any(|(_, packets)| *packets > 0);
    poll(within, 50, || hosts.iter().find(is_hit)).is_some()
}

/// Demands that the programs have met the fault, and that each of its rules works. A link on which
/// they have sent nothing gets a probe.
pub(crate) fn assert_effect(hosts: &[u8]) {
    assert!(is_felt(hosts, RECOVERY), "the fault has no effect");
    for &to in hosts {
        let all_work = poll(RECOVERY, 0, || {
            let idle = stopped(to).into_iter().find(|(_, packets)| *packets == 0);
            idle.inspect(|(from, _)| probe(*from, to)).is_none().then_some(())
        });
        assert!(all_work.is_some(), "a rule at {to} has no effect: {:?}", stopped(to));
    }
}

/// Ends a fault, which must have had its effect.
pub(crate) fn heal(hosts: &[u8]) {
    assert_effect(hosts);
    set(hosts, Rule::Drop, |_, _| false);
}

/// Returns the sender that each rule at a host names, and the packets that it has stopped.
fn stopped(at: u8) -> Vec<(u8, u64)> {
    let rule = |line: &str| {
        let after = |word| line.split_whitespace().skip_while(|it| *it != word).nth(1);
        let sender = after("saddr")?.rsplit('.').next().unwrap();
        Some((sender.parse().unwrap(), after("packets").unwrap().parse().unwrap()))
    };
    let listed = inside(at).args(["nft", "list", "table", "ip", "faults"]).output().unwrap();
    assert!(listed.status.success(), "{listed:?}");
    String::from_utf8_lossy(&listed.stdout).lines().filter_map(rule).collect()
}

fn probe(from: u8, to: u8) {
    let call = format!(": </dev/tcp/{}/7000", address(to));
    inside(from).args(["timeout", "0.1", "bash", "-c", &call]).output().unwrap();
}

/// Returns a command whose arguments run at a host.
pub(crate) fn inside(host: u8) -> Command {
    let mut command = Command::new("ip");
    command.args(["netns", "exec", &format!("host-{host}")]);
    command
}
