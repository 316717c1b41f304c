//! Reaction to membership changes: connects to new members and drops the connections to removed
//! ones.

use raft_core_wire::member::Member;

use crate::consensus::Engine;
use crate::membership::client::MemberClient;
use crate::runtime::tasks::TaskSet;
use crate::telemetry::event::Event;
use crate::telemetry::events::Events;
use crate::types::membership::{MemberRecord, Members};

/// Keeps the member registry and the connections in step with the membership and reports changes as
/// events, until the engine stops. The members in the log are registered before this returns;
/// otherwise an early caller could pass for one of them.
pub(crate) fn follow(engine: &Engine, members: &MemberClient, events: &Events, tasks: &TaskSet) {
    let (engine, client, events) = (engine.clone(), members.clone(), events.clone());
    record_members(&engine, &client);
    tasks.spawn(async move {
        let mut last = Members::default();
        let mut changed = engine.members_changed();
        loop {
            changed.mark_unchanged();
            let members = engine.members();
            record_members(&engine, &client);
            report_changes(&events, &last, &members);
            last = members;
            if changed.changed().await.is_err() {
                return;
            }
        }
    });
}

fn record_members(engine: &Engine, client: &MemberClient) {
    let (listed, removed) = engine.all_members();
    if !listed.is_empty() {
        client.registry.follow(listed, &removed);
        client.channels.forget_strangers();
    }
}

/// Reports a membership once it is committed and no change is in progress.
fn report_changes(events: &Events, last: &Members, now: &Members) {
    let plain = |records: &[MemberRecord]| -> Vec<Member> {
        records.iter().map(|record| record.member.clone()).collect()
    };
    if now.changing || now.voters.is_empty() || (now.position == last.position && !last.changing) {
        return;
    }
    events
        .emit(Event::MembersChanged { voters: plain(&now.voters), learners: plain(&now.learners) });
}
