//! The state at which a restored cluster began. It decides whether a store that has survived the
//! old cluster may be replaced (`consensus/start/kept_store.rs`).
//!
//! `DATA/restore-point` holds `newest TERM INDEX TIME SUM` or `chosen`. Only a restored node has
//! it, and members that join ask for it.

use std::io;

use raft_core_wire::position::Position;
use telegraph_proto::raft as proto;

use crate::identity::text_file::DataFiles;

const FILE: &str = "restore-point";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RestorePoint {
    /// The operator takes this state for the newest one.
    Newest {
        last: Position,
        /// No log time of the state is later.
        time_unix_ms: u64,
        /// Sum of all its commands (`consensus/history.rs`), if the snapshot has them all.
        history: Option<u64>,
    },
    /// The operator has given up all later writes.
    Chosen,
}

impl RestorePoint {
    /// Returns `None` if the file is missing or damaged, which protects every store. Blocks.
    pub(crate) fn read(files: &DataFiles) -> Option<RestorePoint> {
        let lines = files.file(FILE).read().ok()??;
        match *Vec::from_iter(lines.first()?.split(' ')) {
            ["chosen"] => Some(RestorePoint::Chosen),
            ["newest", term, index, time, history] => Some(RestorePoint::Newest {
                last: Position { term: term.parse().ok()?, index: index.parse().ok()? },
                time_unix_ms: time.parse().ok()?,
                history: history.parse().ok(),
            }),
            _ => None,
        }
    }

    /// Replaces the file, durably. Blocks.
    pub(crate) fn write(self, files: &DataFiles) -> io::Result<()> {
        let line = match self {
            RestorePoint::Chosen => "chosen".into(),
            RestorePoint::Newest { last, time_unix_ms, history } => {
                let history = history.map_or("unknown".into(), |sum| sum.to_string());
                format!("newest {} {} {time_unix_ms} {history}", last.term, last.index)
            }
        };
        files.file(FILE).write(&[line])
    }
}

impl From<RestorePoint> for proto::RestorePoint {
    fn from(point: RestorePoint) -> proto::RestorePoint {
        match point {
            RestorePoint::Chosen => proto::RestorePoint { is_chosen: true, ..Default::default() },
            RestorePoint::Newest { last: Position { term, index }, time_unix_ms, history } => {
                let last = Some(proto::Position { term, index });
                proto::RestorePoint { last, time_unix_ms, history_sum: history, is_chosen: false }
            }
        }
    }
}

impl From<proto::RestorePoint> for RestorePoint {
    fn from(point: proto::RestorePoint) -> RestorePoint {
        if point.is_chosen {
            return RestorePoint::Chosen;
        }
        let proto::Position { term, index } = point.last.unwrap_or_default();
        RestorePoint::Newest {
            last: Position { term, index },
            time_unix_ms: point.time_unix_ms,
            history: point.history_sum,
        }
    }
}
