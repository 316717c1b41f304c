//! Faults of the network among managers or among clients, as nftables rules at the receiving host.
//! Callers and clients still reach all managers.

use crate::network::{address, run};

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
        Rule::Drop => "drop",
        Rule::DropCalls => "tcp dport 7000 drop",
        Rule::ResetCalls => "tcp dport 7000 reject with tcp reset",
        Rule::Lose => "numgen random mod 5 == 0 drop",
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

pub(crate) fn heal(hosts: &[u8]) {
    set(hosts, Rule::Drop, |_, _| false);
}
