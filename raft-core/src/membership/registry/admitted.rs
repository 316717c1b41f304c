//! Result of the check of a caller.

use raft_core_wire::member::NodeId;
use telegraph_proto::raft::Caller;

use crate::error::CallerRejected;

/// Caller whose identity was checked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct AdmittedCaller {
    /// Id of the node; 0 for a client.
    pub(crate) id: NodeId,
    /// Incarnation of its data directory; all zeros for a client.
    pub(crate) incarnation: [u8; 16],
    /// True if it belongs to this cluster.
    pub(crate) is_member: bool,
}

/// Fails if a caller does not identify itself.
pub(crate) fn identified(caller: Option<&Caller>) -> Result<&Caller, CallerRejected> {
    match caller {
        None => Err(CallerRejected::Anonymous("no caller")),
        Some(caller) if caller.protocol_version == 0 => {
            Err(CallerRejected::Anonymous("no protocol version"))
        }
        Some(caller) => Ok(caller),
    }
}
