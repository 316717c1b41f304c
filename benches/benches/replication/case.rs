//! The cases. Saved baselines and filters refer to their names.

use std::time::Duration;

use raft_core_benches::{Plan, ROUND_TRIPS};

/// Size of a command, that of a registration.
pub(crate) const COMMAND_BYTES: usize = 256;

/// Folder in the build directory. It is on a real disk, while the system's temporary folder may be
/// in memory.
pub(crate) const DIRECTORY: &str = env!("CARGO_TARGET_TMPDIR");

const ONE_CALLER: &str = "waited for, then the next";

/// What the members run, and how the users call them.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    /// The users call the leader, whose state machine counts the commands on its own thread.
    Usual,
    OnFollower,
    /// A typed map in memory.
    Typed,
    Inline,
    LogInMemory,
    /// Each command has a new idempotency key.
    Keyed,
}

#[derive(Clone)]
pub(crate) struct Case {
    pub(crate) group: String,
    pub(crate) name: &'static str,
    pub(crate) kind: Kind,
    pub(crate) plan: Plan,
    pub(crate) round_trip: Duration,
    pub(crate) users: u64,
    /// Commands of each user in one iteration.
    pub(crate) rounds: u64,
    pub(crate) bytes: usize,
    /// Duration of all samples together.
    pub(crate) time: Duration,
}

impl Case {
    /// Returns the name for the summary. That for criterion must stay, because of saved baselines.
    pub(crate) fn label(&self) -> &'static str {
        if self.name == ONE_CALLER { "1 caller" } else { self.name }
    }

    fn of(group: &str, users: u64) -> Case {
        let name = match users {
            1 => ONE_CALLER,
            16 => "from each of 16 users at once",
            64 => "from each of 64 users at once",
            256 => "from each of 256 users at once",
            1024 => "from each of 1,024 users at once",
            _ => unreachable!("{users} users have no name"),
        };
        Case {
            group: group.to_owned(),
            name,
            kind: Kind::Usual,
            plan: Plan::default(),
            round_trip: Duration::ZERO,
            users,
            rounds: 1,
            bytes: COMMAND_BYTES,
            time: Duration::from_secs(3),
        }
    }
}

pub(crate) fn all() -> Vec<Case> {
    let mut cases = Vec::new();
    for users in [1, 16, 64, 256, 1024] {
        cases.push(Case::of("commands on three members", users));
    }
    for (bytes, name) in [(64, "64 B"), (4 << 10, "4 KiB"), (64 << 10, "64 KiB")] {
        let usual = Case::of("commands of another size, from 256 users", 256);
        cases.push(Case { name, bytes, ..usual });
    }
    for (kind, group) in
        [(Kind::Typed, "typed commands"), (Kind::OnFollower, "commands on a follower")]
    {
        cases.extend([1, 64].map(|users| Case { kind, ..Case::of(group, users) }));
    }

    // These take turns with a usual cluster, and a snapshot would fall into the other's turn.
    let plan = Plan { snapshots: false, ..Plan::default() };
    for users in [256, 1024] {
        let usual = Case::of("commands that are nowhere durable", users);
        cases.push(Case { kind: Kind::LogInMemory, plan, ..usual });
    }
    for users in [1, 64, 256, 1024] {
        cases.push(Case { kind: Kind::Inline, plan, ..Case::of("commands applied inline", users) });
    }

    for (plan, group) in [
        (Plan { members: 1, ..Plan::default() }, "commands on one member"),
        (Plan { members: 5, ..Plan::default() }, "commands on five members"),
        (Plan { encrypted: false, ..Plan::default() }, "commands without TLS"),
    ] {
        cases.push(Case { plan, ..Case::of(group, 256) });
    }

    // With several rounds, the users do not only start all at once.
    for round_trip in ROUND_TRIPS {
        for (users, name) in [(1, "1 user"), (1024, "1,024 users")] {
            let usual = Case::of(&format!("members {round_trip:?} apart"), users);
            cases.push(Case { name, round_trip, rounds: 3, ..usual });
        }
    }

    cases.push(keys(Duration::from_secs(10)));
    cases
}

pub(crate) fn keys(time: Duration) -> Case {
    Case { kind: Kind::Keyed, time, ..Case::of("new idempotency keys", 256) }
}
