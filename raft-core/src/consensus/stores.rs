//! What a leader knows of the members' stores, if those take turns (`admission/in_flight.rs`).

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use raft_core_wire::member::NodeId;
use telegraph_proto::raft::{Room, TurnGrant};
use tokio::time::Instant;

use crate::consensus::Engine;
use crate::consensus::peers::stores::Survey;

/// Age up to which a survey of the members serves further commands.
const SURVEY_AGE: Duration = Duration::from_millis(10);

/// Number of the turns whose needs are remembered. A voter that lags further is of no use anyway.
const TURNS_KEPT: usize = 1024;

impl Engine {
    /// Returns the number of commands without a turn that may be under way at a time. As with a low
    /// disk, a minority of the followers does not hold the cluster back.
    pub(crate) fn ordinary_room(&self) -> u32 {
        self.own_room()
            .map_or(u32::MAX, |own| own.ordinary_commands.min(self.survey().ordinary_commands))
    }

    /// Returns `false` if all members will apply the next command with this build, or if the store
    /// takes no turns. A member that is stopping or cannot be reached may come back with another.
    pub(crate) fn has_mixed_builds(&self) -> bool {
        let store = self.observer.store.get().filter(|store| store.room().is_some());
        store.is_some_and(|it| it.lasting_room().is_none() || self.survey().has_mixed_builds)
    }

    /// Notes the room that the next command takes, until the voters have applied and reported it.
    pub(crate) fn expect_need(&self, bytes: u64) {
        let index = self.last_logged().index + 1;
        let mut needs = lock(&self.stores.needs);
        needs.push_back((index, bytes));
        if needs.len() > TURNS_KEPT {
            needs.pop_front();
        }
    }

    /// Returns the terms of a turn that begins now.
    pub(crate) fn turn_grant(&self) -> TurnGrant {
        let applied = self.progress.applied.borrow().map_or(0, |last| last.index);
        let mut least = self.own_room();
        let mut may_grow = false;

        let reachable = self.voter_ids().into_iter().filter(|id| self.is_reachable(*id));
        let reports = reachable.map(|id| self.follower(id).report());
        let rooms = reports.map(|it| (it.applied, it.room)).chain([(applied, self.own_room())]);
        for (applied, room) in rooms {
            let Some((room, least)) = room.zip(least.as_mut()) else { continue };
            let needs = lock(&self.stores.needs);
            let pending = needs.iter().filter(|(index, _)| *index > applied);
            let pending_bytes = pending.fold(0_u64, |sum, (_, bytes)| sum.saturating_add(*bytes));

            may_grow |= pending_bytes > 0;
            least.store_bytes =
                least.store_bytes.min(room.store_bytes.saturating_sub(pending_bytes));
            least.temporary_bytes = least.temporary_bytes.min(room.temporary_bytes);
            least.memory_bytes = least.memory_bytes.min(room.memory_bytes);
        }

        TurnGrant {
            room: least.map(|room| Room { ordinary_commands: self.ordinary_room(), ..room }),
            is_disk_low: self.observer.low_disk.refuses(),
            may_grow,
            has_mixed_builds: self.has_mixed_builds(),
        }
    }

    fn survey(&self) -> Survey {
        let known = *lock(&self.stores.survey);
        if let Some((_, survey)) = known.filter(|(at, _)| at.elapsed() < SURVEY_AGE) {
            return survey;
        }

        let room_of = |id: NodeId| match id == self.view.us() {
            true => u32::MAX,
            false => self.follower(id).report().room.map_or(u32::MAX, |it| it.ordinary_commands),
        };
        let mut rooms = Vec::from_iter(self.voter_ids().into_iter().map(room_of));
        rooms.sort_unstable_by_key(|room| std::cmp::Reverse(*room));

        let has_own_build = |id: NodeId| {
            let report = self.follower(id).report();
            let stays = self.is_reachable(id) && report.room.is_some();
            stays && self.build().is_some_and(|own| own.0 == report.build)
        };
        let survey = Survey {
            ordinary_commands: rooms.get(rooms.len() / 2).copied().unwrap_or(u32::MAX),
            has_mixed_builds: !self.other_members().into_iter().all(has_own_build),
        };
        *lock(&self.stores.survey) = Some((Instant::now(), survey));
        survey
    }

    fn own_room(&self) -> Option<Room> {
        self.observer.store.get()?.room()
    }

    fn voter_ids(&self) -> Vec<NodeId> {
        self.view.seen().membership.membership().voter_ids().collect()
    }

    /// Returns whether a member is another one, and has answered this leader's last call.
    fn is_reachable(&self, id: NodeId) -> bool {
        id != self.view.us() && self.follower(id).contacts.is_connected()
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
