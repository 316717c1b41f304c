//! Propose streams to leaders on other nodes. The outcome of commands on a stream that breaks is
//! decided in `rpc/propose_stream.rs` of the crate `raft-core-wire`.

use std::collections::HashMap;
use std::sync::{Mutex, PoisonError};

use raft_core_wire::member::NodeId;
use raft_core_wire::rpc::propose_stream::ProposeStream;

use crate::membership::client::MemberClient;
use crate::runtime::tasks::TaskSet;

/// Propose streams, one for each member that has led.
#[derive(Debug)]
pub(crate) struct ProposeStreams {
    members: MemberClient,
    tasks: TaskSet,
    streams: Mutex<HashMap<NodeId, ProposeStream>>,
}

impl ProposeStreams {
    /// Prepares the streams without opening any. They run as tasks of `tasks`.
    pub(crate) fn new(members: MemberClient, tasks: &TaskSet) -> ProposeStreams {
        ProposeStreams { members, tasks: tasks.clone(), streams: Mutex::default() }
    }

    /// Returns the stream to a member.
    pub(crate) fn to(&self, leader: NodeId) -> ProposeStream {
        let mut streams = self.streams.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(stream) = streams.get(&leader).filter(|stream| !stream.is_closed()) {
            return stream.clone();
        }
        let members = self.members.clone();
        let (stream, task) = ProposeStream::new(move || {
            Some((members.service(leader)?, members.registry.caller_to(leader)))
        });
        self.tasks.spawn(task);
        streams.insert(leader, stream.clone());
        stream
    }
}
