//! Progress of files on the screen, and pictures that have arrived.

use std::time::Duration;

use peer_messaging::Message;
use peer_messaging::file::TransferState;
use serde_json::json;
use telegraph_interface::commands::arguments::MessageRef;
use telegraph_interface::commands::files::{FileCommand, FileRef};
use telegraph_interface::output;
use telegraph_interface::output::stdout;
use telegraph_interface::response::row::MessageRow;
use telegraph_interface::socket::subscription::EventRow;
use telegraph_sdk::error::ClientError;
use tokio::time::Instant;

use crate::prompt::Prompt;
use crate::prompt::tasks::Task;

/// Minimum time between two lines about a file in the same state.
const INTERVAL: Duration = Duration::from_secs(10);

impl Prompt {
    pub(super) async fn show_progress(&mut self, number: u64) -> Result<(), ClientError> {
        let Ok(message) = self.messenger.message(number).await else { return Ok(()) };
        if self.options.json {
            return self.screen.line(json!(EventRow::transfer(&message)));
        }
        self.show_transfer(&message);
        Ok(())
    }

    pub(super) fn show_transfer(&mut self, message: &Message) {
        let Some(state) = message.transfer.map(|it| it.state) else { return };
        self.transfers.retain(|_, shown| shown.elapsed() < INTERVAL);
        let key = (message.number, state);
        if self.transfers.contains_key(&key)
            || (message.is_muted && state != TransferState::DiskFull)
        {
            return;
        }
        self.transfers.insert(key, Instant::now());
        let row = MessageRow::from(message);
        self.screen.remark(&output::file::line(&row));
        if row.has_received_picture() && stdout::is_styled() {
            self.tasks.add(Task::Perform(
                FileCommand::Show(FileRef { message: MessageRef::Number(row.number) }).into(),
            ));
        }
    }
}
