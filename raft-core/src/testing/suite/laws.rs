//! The laws in the order of their tests. Each test relies on the earlier laws.

mod applying;
mod images;
mod restoring;
pub(super) mod upgrading;

use crate::testing::suite::bench::Bench;
use crate::testing::suite::law::Law;

/// Tests one law; the error describes the violation.
pub(super) type Check = fn(&mut Bench<'_>) -> Result<(), String>;

/// Returns all laws with their tests.
pub(super) fn laws() -> [(Law, Check); 16] {
    [
        (Law::FreshIsEmpty, applying::fresh_is_empty),
        (Law::NoPanic, applying::no_panic),
        (Law::Types, applying::types),
        (Law::OneReplyPerEntry, applying::one_reply_per_entry),
        (Law::Determinism, applying::determinism),
        (Law::Records, applying::records),
        (Law::Batches, applying::batches),
        (Law::SnapshotWithoutRecords, images::without_records),
        (Law::Reopening, applying::reopening),
        (Law::SnapshotOfOneMoment, images::of_one_moment),
        (Law::SnapshotAbandoned, images::given_up),
        (Law::RoundTrip, restoring::round_trip),
        (Law::ApplyAfterRestore, restoring::apply_after_restore),
        (Law::RestoreReplaces, restoring::replaces),
        (Law::FailedRestore, restoring::failed),
        (Law::Reset, restoring::reset),
    ]
}
