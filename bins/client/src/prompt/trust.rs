//! Warnings about keys. Some have arisen before the prompt follows any events.

use peer_messaging::Correspondent;
use peer_messaging::conversation::{ContactStanding, Conversation, Scope};
use serde_json::json;
use telegraph_interface::response::keys;
use telegraph_interface::text::language::Phrase;
use telegraph_sdk::error::ClientError;

use crate::prompt::Prompt;

impl Prompt {
    /// Reports the warning that has no event. The question causes the events of all saved ones.
    pub(super) async fn report_key_status(&self) -> Result<(), ClientError> {
        let all = keys::warnings(&self.client, &self.messenger).await;
        let weak = all.iter().find(|it| it.code == keys::WEAK_CODE);
        weak.map_or(Ok(()), |it| self.report(json!({ "event": it.code }), &it.to_string()))
    }

    /// Reports a contact's key if it is unconfirmed, or newer than all that the user has seen.
    pub(super) async fn report_key_of(&self, it: &Conversation) -> Result<(), ClientError> {
        if it.standing != ContactStanding::Known || it.is_self {
            return Ok(());
        }
        let mut next = u64::MAX;
        if it.unread > 0 {
            let unread = self.messenger.count_unread(&Scope::With(it.with.to_string())).await;
            next = unread.ok().and_then(|it| it.1).unwrap_or(next);
        }
        let warning = keys::of_contact(&self.messenger, &it.with, next).await;
        warning.map_or(Ok(()), |warning| self.report_key(&it.with, &warning))
    }

    pub(super) fn report_new_key(
        &self,
        with: &Correspondent,
        since_unix_ms: u64,
    ) -> Result<(), ClientError> {
        self.report_key(with, &keys::rekeyed(&with.to_string(), since_unix_ms))
    }

    fn report_key(&self, with: &Correspondent, warning: &Phrase) -> Result<(), ClientError> {
        let event = json!({ "event": warning.code, "with": with.to_string() });
        self.report(event, &warning.to_string())
    }
}
