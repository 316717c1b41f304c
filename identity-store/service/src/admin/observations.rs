//! Measurements of a manager's disk and network, judged against its timing, and of its key log.

use raft_core::Node;
use raft_core::leader::LogTime;
use raft_core::membership::Role;
use raft_core::metric::StorageHealth;
use telegraph_proto::admin::Check;
use telegraph_proto::key_log::MAX_ENTRIES;

use crate::api::Api;
use crate::api::roster::RosterHealth;
use crate::clock::{is_future, rfc3339, unix_ms};
use crate::telemetry::troubleshooting::advice_on_distance;

const RENEW: &str = "run `telegraph-manager roster renew` where ca.key is, or in Swarm \
                     `renew_roster` (docs/operating/roster.md)";
const UNFINISHED: &str = "keys are neither confirmed nor changed yet: once all managers are \
                          updated for good, run `telegraph-manager upgrade finish`";
const DIVERGED: &str = "it contradicts what this manager has signed, or key-log.head is damaged: \
                        a leader may have been broken into. See docs/operating/roster.md";

pub(super) fn of(api: &Api, health: StorageHealth, roster: &RosterHealth) -> Vec<Check> {
    let timing = distance(&api.node).into_iter().chain(log_time(&api.node));
    timing.chain(alarms(health)).chain(trust(api, roster)).chain(roster_date(api)).collect()
}

fn trust(api: &Api, roster: &RosterHealth) -> Option<Check> {
    let log = api.reader.key_log(0, 0).ok()?.unwrap_or_default();
    let (name, detail) = match &roster.outdated {
        _ if api.notary.standing().has_diverged => ("key-log", DIVERGED.into()),
        // The rest is the same at all managers.
        _ if api.node.status().role != Role::Leader => return None,
        _ if !log.is_filled && !api.is_new().ok()? => ("upgrade", UNFINISHED.into()),
        _ if roster.size == 0 => (
            "roster",
            format!(
                "there is none, so clients cannot detect a manager that lies about keys: {RENEW}"
            ),
        ),
        Some(why) => ("roster", format!("{why}: {RENEW}")),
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

fn distance(node: &Node) -> Option<Check> {
    let longest = node.round_trips().into_values().max()?;
    let (limit, advised) = (node.max_round_trip(), node.advised_round_trip());
    let mut detail = format!("round trips take up to {longest:.1?}, the timing allows {limit:?}");
    detail.extend(advised.map(|it| format!(": {}", advice_on_distance(it))));
    Some(Check { name: "distance".into(), is_met: advised.is_none(), detail })
}

fn log_time(node: &Node) -> Option<Check> {
    let time = node.log_time().filter(LogTime::has_lasting_gap)?;
    let (side, remedy) = match time.gap_ms > 0 {
        true => ("behind", "run `telegraph-manager accept-clock`"),
        false => ("ahead of", "only the dates of sessions and accounts are affected"),
    };
    let (now, seconds) = (rfc3339(time.now_unix_ms), time.gap_ms.unsigned_abs() / 1000);
    let detail = format!(
        "log time is {now}, {seconds} s {side} this manager's clock. If the clock is right, \
         {remedy} (docs/operating/runbook.md)"
    );
    Some(Check { name: "log-time".into(), is_met: false, detail })
}

fn alarms(health: StorageHealth) -> impl Iterator<Item = Check> {
    let StorageHealth { is_slow, is_low, refuses_proposals, replica_differs, .. } = health;
    let alarms = [
        (
            is_slow,
            "disk",
            "too slow for the election timeout, which may cause needless elections; use a \
             faster disk",
        ),
        (is_low, "disk", "little space is left: free some or enlarge the disk"),
        (refuses_proposals, "disk", "changes are refused until most managers have space"),
        (
            replica_differs,
            "data",
            "differs from the leader's: give this manager an empty directory",
        ),
    ];
    let raised = alarms.into_iter().filter(|it| it.0);
    raised.map(|(_, name, it)| Check { name: name.into(), is_met: false, detail: it.into() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slow_disk_is_reported_while_its_metric_says_so() {
        let mut health = StorageHealth::default();
        health.is_slow = true;
        let found: Vec<Check> = alarms(health).collect();
        assert!(matches!(&found[..], [it] if it.detail.contains("too slow")), "{found:?}");
    }
}
