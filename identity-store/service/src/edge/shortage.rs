//! Names a full disk or a lack of file descriptors in the answers that fail meanwhile.
//!
//! The request that fails is rarely the one that met the shortage: it finds a closed view or a
//! stopped node. So the cause is looked for when the answer is made.

use std::fs::File;

use axum::http::StatusCode;
use futures_util::FutureExt as _;
use raft_core_base::disk::descriptors::is_exhausted;
use rustix::fs::fstatvfs;
use rustix::io::Errno;
use telegraph_proto::diagnosis::with_causes;

use crate::edge::problem::{Failure, ProblemKind};
use crate::edge::state::Edge;

const FULL_DISK: &str = "the disk of this manager is full";
const NO_DESCRIPTORS: &str = "this manager has no file descriptors left";

/// Free bytes below which a disk counts as full: two segments of the view.
const FULL_BYTES: u64 = 1 << 20;

/// Adds the shortage to a failure of the manager.
pub(super) fn explain(edge: &Edge, failure: &mut Failure) {
    let is_internal = failure.kind == ProblemKind::Internal;
    let is_unserved = matches!(
        failure.kind.status(),
        StatusCode::SERVICE_UNAVAILABLE | StatusCode::GATEWAY_TIMEOUT
    );
    if (is_internal || is_unserved)
        && let Some(cause) = at_stop(edge).or_else(|| at_present(edge))
    {
        let kind = if is_internal { ProblemKind::OutcomeUnknown } else { failure.kind };
        *failure = Failure::new(kind, format!("{cause}; {}", failure.detail));
    }
}

/// Returns the shortage that has stopped the node. Its error has passed the engine as text.
fn at_stop(edge: &Edge) -> Option<&'static str> {
    let reason = with_causes(&edge.api.node.stopped().now_or_never()?);
    let causes = [
        (Errno::NOSPC, FULL_DISK),
        (Errno::DQUOT, FULL_DISK),
        (Errno::MFILE, NO_DESCRIPTORS),
        (Errno::NFILE, NO_DESCRIPTORS),
    ];
    let is_named = |errno: Errno| {
        let error = std::io::Error::from(errno);
        // sled repeats an earlier error in its debug form.
        reason.contains(&error.to_string()) || reason.contains(&format!("{error:?}"))
    };
    causes.into_iter().find(|(errno, _)| is_named(*errno)).map(|(_, it)| it)
}

fn at_present(edge: &Edge) -> Option<&'static str> {
    match File::open(&edge.life.data_dir) {
        Err(error) => is_exhausted(&error).then_some(NO_DESCRIPTORS),
        Ok(directory) => {
            let space = fstatvfs(directory).ok().filter(|it| it.f_blocks > 0)?;
            (space.f_bavail.saturating_mul(space.f_frsize) < FULL_BYTES).then_some(FULL_DISK)
        }
    }
}
