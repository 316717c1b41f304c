//! The faults that hit the messenger's clients and its relay.

use std::time::Duration;

use super::faults::{Fault, kill};
use super::firewall::{self, Rule};
use super::relay;
use super::site::{CLIENTS, Site};
use super::target::{NODES, Target as _};

/// Faults that end clients together with managers.
pub(crate) const KILLS: &[Fault<Site>] = &[
    ("kill-leader-and-client", kill_leader_and_client),
    ("kill-everything", |site| kill(site, &[&NODES[..], &CLIENTS].concat())),
];

/// Faults that end no process.
pub(crate) const PASSING: &[Fault<Site>] = &[("clients-apart", part_clients)];

/// Faults of the way to the relay, for a site that has one.
pub(crate) const OF_THE_RELAY: &[Fault<Site>] = &[
    ("relay-resets-calls", |site| cut_relay(site, Rule::ResetCalls)),
    ("deaf-relay", |site| cut_relay(site, Rule::Drop)),
];

fn kill_leader_and_client(site: &mut Site) -> Duration {
    let hosts = [site.leader_first()[0], CLIENTS[usize::from(site.random.coin())]];
    kill(site, &hosts)
}

/// The clients reach only the managers. The result is the time until both deliver again.
fn part_clients(site: &mut Site) -> Duration {
    firewall::set(&CLIENTS, Rule::Drop, |_, _| true);
    assert_silence(site, &CLIENTS);
    firewall::heal(&CLIENTS);
    site.await_messages()
}

fn cut_relay(site: &mut Site, rule: Rule) -> Duration {
    let hosts = [&relay::CLIENTS[..], &[relay::HOST]].concat();
    firewall::set(&hosts, rule, |_, to| to == relay::HOST);
    assert_silence(site, &relay::CLIENTS);
    firewall::heal(&hosts);
    site.await_messages()
}

fn assert_silence(site: &mut Site, clients: &[u8]) {
    let deliverers = site.count_deliverers(clients);
    site.linger(1000, 3000);
    assert_eq!(deliverers(site), 0, "a message has taken another way than the one that is cut");
}
