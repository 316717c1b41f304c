//! What refuses or endangers writes at a node that may pass all checks: its network, clock, disk
//! and data, the hold after a restore, and background tasks that fail.

use std::time::Duration;

use raft_core::Node;
use raft_core::metric::{StorageHealth, StoredVersions};
use telegraph_proto::admin::Check;

use crate::clock::{rfc3339, unix_ms};
use crate::program::{Program, Task};

/// Name of the observation that a node is fenced.
pub(crate) const FENCE: &str = "fence";

/// Name of the observation that [`hold`] returns.
pub const HOLD: &str = "restore";

/// Gap between log time and the clock from which an operator must allow for it in a moment.
const NOTABLE_GAP_MS: u64 = 1000;

/// Returns the observations that every service has.
pub fn of(node: &Node, program: Program) -> Vec<Check> {
    let single = [
        hold(node, program),
        distance(node, program),
        log_time(node, program),
        certificate(node, program),
        timers(node),
        build(node),
        rollback(node),
        versions(node),
        fence(node, program),
    ];
    let mut all = Vec::from_iter(single.into_iter().flatten());
    all.extend(alarms(node.storage_health(), program));
    for (task, error) in node.task_errors().all() {
        all.extend(error.map(|detail| Check { name: task.into(), is_met: false, detail }));
    }
    all
}

/// Describes the hold of a restored cluster, if there is one. It fails `/readyz`, but not `health`,
/// for which operators wait before they start the other nodes.
pub fn hold(node: &Node, program: Program) -> Option<Check> {
    let needed = node.awaited_voters()?;
    let by_hand = "Start the others with empty data directories, and do not restore them. To go \
                   on with fewer, restart all with a lower --bootstrap-expect";
    let detail = format!(
        "the restored cluster takes no writes until {needed} {}s vote. {}",
        program.noun,
        program.steps(Task::StartOthers, by_hand)
    );
    Some(Check { name: HOLD.into(), is_met: false, detail })
}

/// Returns advice for nodes that are too far apart for their timing, which should be `advised`.
#[must_use]
pub(crate) fn advice_on_distance(advised: Duration, Program { noun, .. }: Program) -> String {
    format!("give all {noun}s --max-round-trip {}ms", advised.as_millis())
}

fn distance(node: &Node, program: Program) -> Option<Check> {
    let longest = node.internal().round_trips().into_values().max()?;
    let limit = node.internal().max_round_trip();
    let advised = node.advised_round_trip();
    let mut detail = format!("round trips take up to {longest:.1?}, the timing allows {limit:?}");
    detail.extend(advised.map(|it| format!(": {}", advice_on_distance(it, program))));
    Some(Check { name: "distance".into(), is_met: advised.is_none(), detail })
}

fn timers(node: &Node) -> Option<Check> {
    let blocked = node.blocked_timers()?;
    let members = node.members();
    let outdated = blocked.outdated.iter().filter_map(|id| members.get(*id));
    let mut names = Vec::from_iter(outdated.map(|it| it.member.name.as_str()));
    names.sort_unstable();
    let why = match names.is_empty() {
        true => blocked.why,
        false => format!("{} cannot read their command yet; upgrade them", names.join(", ")),
    };
    let due = rfc3339(blocked.due_unix_ms);
    let detail = format!("the timers that are due from {due} on are blocked: {why}");
    Some(Check { name: "timers".into(), is_met: false, detail })
}

fn log_time(node: &Node, program: Program) -> Option<Check> {
    let noun = program.noun;
    let time = node.log_time().filter(|it| it.gap_ms.unsigned_abs() > NOTABLE_GAP_MS)?;
    let (side, remedy) = match time.gap_ms > 0 {
        true => ("behind", format!("run `{} accept-clock --yes`", program.invocation())),
        false => (
            "ahead of",
            "lifetimes are right too, and only dates taken from log time are ahead".into(),
        ),
    };
    let now = rfc3339(time.now_unix_ms);
    let seconds = time.gap_ms.unsigned_abs() / 1000;
    let gap = format!("log time is {now}, {seconds} s {side} this {noun}'s clock");

    let is_met = !time.has_lasting_gap();
    let detail = if is_met {
        format!("{gap}. The gap closes slowly. --before and --until take log time")
    } else {
        format!("{gap}. If the clock is right, {remedy}")
    };
    Some(Check { name: "log-time".into(), is_met, detail })
}

fn certificate(node: &Node, program: Program) -> Option<Check> {
    node.internal()
        .certificate_expiry()
        .filter(|until| *until <= Duration::from_millis(unix_ms()))?;
    let command = program.invocation();
    let detail = format!("it has expired, so new connections fail; run `{command} certs renew`");
    Some(Check { name: "certificate".into(), is_met: false, detail })
}

/// Shows the id by which a refusal or a difference of replies names the build of a typed service.
fn build(node: &Node) -> Option<Check> {
    let version = node.stored_versions()?.build;
    let detail = format!("{}, of VERSION {version}", node.internal().build_id()?);
    Some(Check { name: "build".into(), is_met: true, detail })
}

fn rollback(node: &Node) -> Option<Check> {
    let StoredVersions { build, commands, snapshot, .. } =
        node.stored_versions().filter(|it| it.build > 1)?;
    let detail = match snapshot {
        _ if commands >= build => format!("ended by a command of VERSION {build}"),
        Some(written) if written >= build => format!("ended by a snapshot of VERSION {build}"),
        Some(written) => format!(
            "possible to VERSION {}, until the first snapshot or command of VERSION {build}",
            written.max(commands).max(1)
        ),
        None => "unknown, because the last snapshot does not record its VERSION".into(),
    };
    Some(Check { name: "rollback".into(), is_met: true, detail })
}

fn versions(node: &Node) -> Option<Check> {
    let build = node.stored_versions().filter(|it| it.build > 1)?.build;
    // Just after a restore or an upgrade, this node's own record is not yet corrected.
    let own = node.status().node_id;
    let others = node.members().voters.into_iter().filter(|it| it.member.id != own);
    let older = others.filter(|it| it.readable_version < build);
    let older = Vec::from_iter(older.map(|it| it.member.name));
    let detail = format!(
        "commands of VERSION {build} are refused until these voters are upgraded: {}",
        older.join(", ")
    );
    (!older.is_empty()).then(|| Check { name: "version".into(), is_met: false, detail })
}

fn fence(node: &Node, program: Program) -> Option<Check> {
    let Program { command, noun, .. } = program;
    let reason = node.fence_reason()?;
    let build = node
        .internal()
        .build_id()
        .map_or("the same build".into(), |build| format!("build {build}"));
    let by_hand = format!(
        "While the others have a quorum, stop the {noun}, and move its data directory aside, and \
         its store too if that lies elsewhere. Then start {build} with an empty data directory. \
         If a rollback is still possible, first end it with `{command} backup FILE --snapshot` at \
         the leader"
    );
    let detail = format!(
        "{reason}. Usual causes are a changed `apply` and the order of a HashMap. The majority may \
         be wrong, so delete nothing. {}",
        program.steps(Task::DropData, &by_hand)
    );
    Some(Check { name: FENCE.into(), is_met: false, detail })
}

fn alarms(health: StorageHealth, Program { command, noun, .. }: Program) -> Vec<Check> {
    let mut raised = Vec::new();
    let mut raise = |name: &str, detail: &str| {
        raised.push(Check { name: name.into(), is_met: false, detail: detail.into() });
    };
    if health.is_slow {
        let detail = "too slow for the election timeout, which may cause needless elections; use \
                      a faster disk";
        raise("disk", detail);
    }
    if health.is_low {
        raise("disk", "little space is left: free some or enlarge the disk");
    }
    if health.refuses_proposals {
        raise("disk", &format!("changes are refused until most {noun}s have space"));
    }
    if health.replica_differs && !health.is_fenced {
        let detail = format!(
            "differs from the leader's. Replace a {noun} that is fenced. If none is, no majority \
             has agreed: back up every {noun}, and see Diverged replicas in the operations guide"
        );
        raise("data", &detail);
    }
    if health.has_lost_entries {
        raise("data", "the disk has lost log entries, which a leader must send again; check it");
    }
    if health.has_unreadable_snapshot {
        let detail = "snapshots cannot be read back, so the log grows; the node's messages name \
                      the type to correct";
        raise("snapshot", detail);
    }
    if health.lacks_strict_mode {
        let detail = format!(
            "they are not in strict mode yet, so keys may sort wrongly. The leader switches them \
             once all nodes run the same build; otherwise run `{command} upgrade strict`"
        );
        raise("tables", &detail);
    }
    if health.lacks_room_for_keys {
        raise("keys", "there is no room for new idempotency keys until older ones have expired");
    }
    raised
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::program::EXAMPLE;

    #[test]
    fn a_slow_disk_is_reported_while_its_metric_says_so() {
        let mut health = StorageHealth::default();
        health.is_slow = true;
        let found = alarms(health, EXAMPLE);
        assert!(matches!(&found[..], [it] if it.detail.contains("too slow")), "{found:?}");
    }
}
