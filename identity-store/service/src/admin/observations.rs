//! What a manager adds to the status of its node: its accounts, key log and roster.

use raft_core::membership::Role;
use telegraph_proto::admin::{Check, ManagerStatus, Timing};
use telegraph_proto::key_log::MAX_ENTRIES;

use crate::api::Api;
use crate::api::roster::RosterHealth;
use crate::clock::{is_future, rfc3339, unix_ms};
use crate::config::RegistrationPolicy;
use crate::config::program::PROGRAM;
use crate::edge::state::Edge;

const UNFINISHED: &str = "the leader is adding the accounts to the key log, so keys are neither \
                          confirmed nor changed yet";
const DIVERGED: &str = "it contradicts what this manager has signed, or key-log.head is damaged: \
                        a leader may have been broken into. See docs/server/roster.md";

/// Describes this manager.
pub(crate) fn describe(edge: &Edge) -> ManagerStatus {
    let node = &edge.api.node;
    // The view cannot be read while it is replaced by a snapshot.
    let counts = edge.api.reader.counts().unwrap_or_default();
    let (count, seconds) = edge.metrics.all_requests();
    let roster = edge.api.roster_health();
    let mut common = edge.life.describe();
    let own = [trust(&edge.api, &roster), roster_date(&edge.api), registration(&edge.api)];
    common.observations.extend(own.into_iter().flatten());
    ManagerStatus {
        accounts: counts.accounts,
        accounts_online: counts.online,
        requests: Some(timing(count, seconds)),
        signing_key: node.internal().signing_key().into(),
        roster_size: roster.size as u32,
        confirms_keys: roster.confirms,
        lacks_discovery: edge.discovery_addr.is_none(),
        ..common
    }
}

fn timing(count: u64, seconds: f64) -> Timing {
    Timing { count, total_us: (seconds * 1e6) as u64 }
}

fn registration(api: &Api) -> Option<Check> {
    (api.registration == RegistrationPolicy::Open).then(|| Check {
        name: "registration".into(),
        is_met: true,
        detail: "open to anybody, without an invitation".into(),
    })
}

fn trust(api: &Api, roster: &RosterHealth) -> Option<Check> {
    let log = api.reader.key_log(0, 0).ok()?.unwrap_or_default();
    let renew = |flag: &str| {
        let command = PROGRAM.invocation();
        format!("run `{command} roster renew{flag}` where ca.key is (docs/server/roster.md)")
    };
    let (name, detail) = match &roster.outdated {
        _ if api.notary.standing().has_diverged => ("key-log", DIVERGED.into()),
        // The rest is the same at all managers.
        _ if api.node.status().role != Role::Leader => return None,
        _ if !log.is_filled && !api.is_new().ok()? => ("upgrade", UNFINISHED.into()),
        _ if roster.size == 0 => (
            "roster",
            format!(
                "there is none, so clients cannot detect a manager that lies about keys: {}",
                renew("")
            ),
        ),
        Some(why) if roster.predates_restore => (
            "roster",
            format!("{why}: when all managers vote, compare their keys and {}", renew(" --force")),
        ),
        Some(why) => ("roster", format!("{why}: {}", renew(""))),
        None if log.size > MAX_ENTRIES / 2 => (
            "key-log",
            format!("it has {} entries, and clients can read at most {MAX_ENTRIES}", log.size),
        ),
        None => return None,
    };
    Some(Check { name: name.into(), is_met: false, detail })
}

fn roster_date(api: &Api) -> Option<Check> {
    let version = api.roster().ok()??.body().version;
    let detail = format!(
        "the roster is dated {}, by a clock that was ahead. It is valid, and `roster renew` counts \
         on from it: keep ca.key.roster (docs/operating/runbook.md)",
        rfc3339(version.saturating_mul(1000))
    );
    is_future(version, unix_ms()).then(|| Check {
        name: "roster-date".into(),
        is_met: true,
        detail,
    })
}
