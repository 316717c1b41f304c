//! Items of earlier releases, kept so that their programs still compile.

use telegraph_proto::account::Username;

use crate::messenger::Messenger;
use crate::messenger::error::MessengerError;
use crate::model::conversation::{Page, Scope};
use crate::model::message::{Correspondent, Message, MessageId};

#[doc(hidden)]
#[deprecated(note = "use `DeliveryStage`")]
pub use crate::model::message::DeliveryStage as Stage;

/// Number of messages that `mark_read` holds in memory at a time: 16 MiB of text at most.
const PAGE: usize = 1000;

impl Messenger {
    #[doc(hidden)]
    #[deprecated(note = "use `report_online`")]
    pub fn kick(&self, who: &Username) {
        self.report_online(who);
    }

    #[doc(hidden)]
    #[deprecated(note = "use `is_known`, which leaves out strangers")]
    pub fn knows(&self, who: &Username) -> bool {
        matches!(self.peer_named(who), Ok(Some(_)))
    }

    #[doc(hidden)]
    #[deprecated(note = "use `own_message`")]
    pub async fn recipient_of(&self, id: MessageId) -> Result<Correspondent, MessengerError> {
        Ok(self.own_message(id).await?.with)
    }

    #[doc(hidden)]
    #[deprecated(note = "use `page` with `Page::Before`")]
    pub async fn history_before(
        &self,
        with: Option<&Username>,
        before: &Message,
        limit: usize,
    ) -> Result<Vec<Message>, MessengerError> {
        if self.message(before.number).await?.id != before.id {
            return Err(MessengerError::UnknownMessage);
        }
        self.page(&with.into(), Page::Before(before.number), limit).await
    }

    #[doc(hidden)]
    #[deprecated(note = "use `mark_shown`")]
    pub async fn mark_read(&self, from: &Username) -> Result<(), MessengerError> {
        self.peer_named(from)?.ok_or_else(|| MessengerError::UnknownContact(from.to_string()))?;
        let scope = Scope::from(Some(from));
        let (_, Some(oldest)) = self.count_unread(&scope).await? else { return Ok(()) };
        // Backwards, so that messages that arrive meanwhile stay unread.
        let mut before = u64::MAX;
        while before > oldest {
            let page = self.page(&scope, Page::Before(before), PAGE).await?;
            let numbers: Vec<u64> = page.iter().map(|message| message.number).collect();
            before = numbers.first().copied().unwrap_or(oldest);
            self.mark_shown(numbers).await?;
        }
        Ok(())
    }
}
