//! Presence of the accounts that commands change, for one observer.

use telegraph_proto::account::AccountId;

use crate::model::account::AccountRecord;
use crate::tables::key_values::WriteBatch;
use crate::tables::keys::{self, Range};
use crate::tables::lookup::account_id;
use crate::tables::record::decode_account_record;

/// Maximum number of changes that wait: 8 MB. The feed ends with more.
const CAPACITY: usize = 250_000;

/// Changed accounts in order, each with whether it is online. Records nothing by default.
#[derive(Default)]
pub(crate) struct PresenceFeed(Option<Vec<(AccountId, bool)>>);

impl PresenceFeed {
    pub(crate) fn start() -> PresenceFeed {
        PresenceFeed(Some(Vec::new()))
    }

    pub(crate) fn record(&mut self, changes: &WriteBatch) {
        let Some(waiting) = &mut self.0 else { return };
        let Range { from, to } = Range::of(keys::ACCOUNT);
        for (key, value) in changes.range(from..to) {
            let record = value.as_deref().map(decode_account_record);
            let is_online =
                matches!(record, Some(Ok(AccountRecord::Account(it))) if it.is_online());
            waiting.extend(account_id(&key[1..]).map(|id| (id, is_online)));
        }
        self.0.take_if(|waiting| waiting.len() > CAPACITY);
    }

    /// Takes the changes so far; `None` if the feed has ended.
    pub(crate) fn take(&mut self) -> Option<Vec<(AccountId, bool)>> {
        self.0.as_mut().map(std::mem::take)
    }
}
