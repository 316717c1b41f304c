//! The kind of cluster, network and load that a seed stands for.

use std::time::Duration;

use raft_core::testing::Random;

/// Choices that hold for a whole run.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Plan {
    /// Number of members at first.
    pub(crate) size: u64,
    /// Members find their cluster by themselves. One without data then joins as a new one.
    /// Otherwise they are listed, and an operator changes them.
    pub(crate) assembled: bool,
    /// Callers repeat writes in sessions until they know the outcome.
    pub(crate) once: bool,
    /// The state machine is the account directory of the managers.
    pub(crate) accounts: bool,
    /// Size of the files of a log.
    pub(crate) segment_bytes: u64,
    pub(crate) disaster: Disaster,
    /// The state machine is applied inline, unless it is the account directory.
    pub(crate) inline: bool,
    /// Round trip of the far members, give or take a fifth; zero in half of the runs.
    pub(crate) round_trip: Duration,
    /// Only the first member is far from the others.
    pub(crate) one_far: bool,
    /// Rate at which each member receives; 0 for no limit.
    pub(crate) bits_per_second: u64,
    /// The leader runs a task, commands set timers, and a remote client queries.
    pub(crate) services: bool,
    /// In a run with services, the members differ in their priority to lead.
    pub(crate) priorities: bool,
}

/// Last event of a run, after which members may refuse to serve.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Disaster {
    /// A bit flips in each file of a member, one after the other.
    BitRot,
    /// A copy of a member starts beside the original.
    Twin,
    /// All members but one lose their data.
    WipedMajority,
    /// A majority is set back to copies that were taken while it ran.
    RolledBackMajority,
}

impl Plan {
    pub(crate) fn of(seed: u64) -> Plan {
        use Disaster::{BitRot, RolledBackMajority, Twin, WipedMajority};
        // The faults draw from the sequence of the seed itself.
        let mut random = Random::new(Random::new(seed).number());
        Plan {
            size: [3, 3, 3, 4, 5, 5, 6, 7][random.below(8) as usize],
            assembled: random.below(5) < 2,
            once: random.coin(),
            accounts: random.below(3) == 0,
            segment_bytes: 4096 << (2 * random.below(4)),
            disaster: [BitRot, Twin, WipedMajority, RolledBackMajority][random.below(4) as usize],
            inline: random.coin(),
            round_trip: Duration::from_millis(match random.below(10) {
                0..5 => 0,
                5 | 6 => 1 + random.below(150),
                7 => 150,
                _ => 151 + random.below(450),
            }),
            one_far: random.below(3) == 0,
            bits_per_second: [0, 0, 1, 1 + random.below(100)][random.below(4) as usize] * 1_000_000,
            services: random.coin(),
            priorities: random.coin(),
        }
    }

    /// Lengthens a time by the distance, so that about as much happens in it as on one network.
    pub(crate) fn stretch(self, time: Duration) -> Duration {
        time * (75 + self.round_trip.as_millis() as u32) / 75
    }
}
