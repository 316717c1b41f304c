//! Read indexes for other members.

use telegraph_proto::raft::proposal_refused::Reason;
use telegraph_proto::raft::read_index_reply::Result as ReadResult;
use telegraph_proto::raft::{Position, ProposalRefused, ReadIndexReply, ReadIndexRequest};
use tokio::time::timeout;
use tonic::Status;

use crate::consensus::admission::refusal::NotLeading;
use crate::server::{Service, requested_timeout};
use crate::telemetry::metrics::Rpc;
use crate::transport::socket::Remote;

impl Service {
    /// Answers a request for a read index.
    pub(crate) async fn answer_read_index(
        &self,
        at: Remote,
        request: ReadIndexRequest,
    ) -> Result<ReadIndexReply, Status> {
        let caller = self.admit(Rpc::ReadIndex, at, request.caller.as_ref()).await?;
        if caller.is_member {
            self.engine.follower(caller.id).set_has_readers(true);
        }

        let confirmed =
            timeout(requested_timeout(request.deadline_ms), self.reads.confirm_here()).await;
        let result = match confirmed.unwrap_or(Err(NotLeading::NotNow)) {
            Ok(at) => ReadResult::Position(Position { term: at.term, index: at.index }),
            Err(NotLeading::NotLeader(leader)) => ReadResult::NotLeader(self.not_leader(leader)),
            Err(NotLeading::Stopped) => ReadResult::Refused(ProposalRefused {
                reason: Reason::Stopped.into(),
                ..ProposalRefused::default()
            }),
            Err(NotLeading::NotNow) => ReadResult::NotLeader(self.not_leader(None)),
        };
        Ok(ReadIndexReply { result: Some(result) })
    }
}
