//! Descriptions of the ways between this client and others.

use std::net::SocketAddr;

use peer_messaging::reach::{Obstacle, Path, Proxy};
use peer_messaging::{Correspondent, Messenger};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use telegraph_sdk::client::{Client, Reachability};
use telegraph_sdk::internal::PortMapping;

use crate::text::language::{Phrase, phrase, t};

/// Code of the only obstacle that needs no remedy.
const AWAY: &str = "obstacle-away";

/// Ways on which others reach this client.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Reach {
    /// `direct` if nothing speaks against it, `local` in the private network of the managers,
    /// `relayed`, `unreachable`, `hidden` or `offline`.
    pub reach: String,
    /// The setting `relay`.
    pub relay: bool,
    /// Relays at which others call this client.
    pub homes: Vec<HomeRow>,
}

/// One relay of this client.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct HomeRow {
    pub address: String,
    pub connected: bool,
}

impl Reach {
    pub async fn of(client: &Client, messenger: &Messenger) -> Self {
        let address = client.address().await;
        let is_private = matches!(address, Some(SocketAddr::V4(it)) if it.ip().is_private());
        let reach = match client.reachability().await {
            Reachability::Direct if is_private => "local",
            Reachability::Direct => "direct",
            Reachability::Relayed => "relayed",
            // The lack of any address has a warning of its own.
            Reachability::Unreachable if address.is_some() => "unreachable",
            Reachability::Hidden => "hidden",
            _ => "offline",
        };
        let homes = messenger.homes().into_iter();
        let homes = homes.map(|it| HomeRow { address: it.address, connected: it.is_connected });
        Self { reach: reach.into(), relay: client.uses_relay(), homes: homes.collect() }
    }

    /// Returns labels and values.
    pub fn rows(&self) -> Vec<(String, String)> {
        let home = |it: &HomeRow| t!("relay-home", address = it.address, connected = it.connected);
        let relay = match &*self.reach {
            _ if !self.relay => t!("off"),
            "offline" | "hidden" => t!("on"),
            _ if self.homes.is_empty() => t!("relay-none"),
            _ => self.homes.iter().map(home).collect::<Vec<_>>().join(", "),
        };
        vec![(t!("label-reach"), t!("reach", reach = self.reach)), (t!("label-relay"), relay)]
    }

    /// Says that others cannot reach this client, with the remedies that are left.
    pub fn warning(&self, mapping: &PortMapping) -> Option<Phrase> {
        let mapping = match mapping {
            PortMapping::Off => "off",
            PortMapping::Failed { private_address: Some(_), .. } => "private",
            PortMapping::Failed { .. } => "failed",
            PortMapping::Searching | PortMapping::Mapped { .. } => return None,
        };
        let relay = match (self.relay, self.homes.is_empty()) {
            (false, _) => "off",
            (true, true) => "none",
            (true, false) => "down",
        };
        (self.reach == "unreachable").then(|| phrase!("unreachable", relay, mapping))
    }
}

/// Returns [`Reach::warning`] for the present state.
pub async fn warning(client: &Client, messenger: &Messenger) -> Option<Phrase> {
    Reach::of(client, messenger).await.warning(&client.internal().port_mapping().await)
}

/// Names the proxy that is used, or the variable that is not, to explain a failed connection.
pub fn proxy_note() -> Option<Phrase> {
    let used = Proxy::current().map(|proxy| phrase!("proxy-used", proxy));
    used.or_else(|| Proxy::ignored_variable().map(|variable| phrase!("proxy-ignored", variable)))
}

/// Returns the kind of the last connection with a user: `direct` or `relayed`.
pub fn path(messenger: &Messenger, who: &Correspondent) -> Option<&'static str> {
    messenger.path(&who.account_id).map(|it| if it == Path::Direct { "direct" } else { "relayed" })
}

/// Explains why the last attempt to reach a user has failed.
pub fn obstacle(messenger: &Messenger, who: &Correspondent) -> Option<Phrase> {
    Some(match messenger.obstacle(&who.account_id)? {
        Obstacle::NoRelay => phrase!("obstacle-no-relay", who),
        Obstacle::NotAtRelay => phrase!("obstacle-not-at-relay", who),
        Obstacle::RelayDown => phrase!("obstacle-relay-down", who),
        Obstacle::RelayRefused => phrase!("obstacle-relay-refused", who),
        _ => phrase!(AWAY, who),
    })
}

/// Returns `true` if being online together does not remove an obstacle.
pub fn needs_remedy(obstacle: &Phrase) -> bool {
    obstacle.code != AWAY
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use super::*;
    use crate::text::language::Language;

    #[test]
    fn each_cause_has_remedies_of_its_own_and_those_of_the_page_name_no_flag() {
        let home = HomeRow { address: "a:1".into(), connected: false };
        let failed = |private_address| PortMapping::Failed { why: String::new(), private_address };
        let mut texts = HashSet::new();
        for (relay, homes) in [(false, vec![]), (true, vec![]), (true, vec![home])] {
            let reach = Reach { reach: "unreachable".into(), relay, homes };
            assert_eq!(reach.warning(&PortMapping::Searching), None);
            for mapping in [PortMapping::Off, failed(None), failed("10.0.0.1".parse().ok())] {
                let warning = reach.warning(&mapping).unwrap();
                let page = Phrase { code: "page-unreachable".into(), ..warning.clone() };
                for language in [Language::English, Language::Spanish] {
                    let [line, page] = [&warning, &page].map(|it| language.text(it).unwrap());
                    assert!(!page.contains("--") && !page.contains(['{', '\n']), "{page}");
                    assert!(texts.insert((0, line)) && texts.insert((1, page)), "{warning:?}");
                }
            }
        }
    }
}
