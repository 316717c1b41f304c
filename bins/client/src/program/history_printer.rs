//! Implements `telegraph read`. Only messages that were printed and consumed by the reader of
//! stdout are marked as read.

use std::io;

use telegraph_interface::commands::history::{HistoryPage, Messages, Read, Showing, Shown};
use telegraph_interface::commands::{Request, Response};
use telegraph_interface::opening::executor::Executor;
use telegraph_interface::output;
use telegraph_interface::output::stdout;
use telegraph_interface::response::command_error::CommandError;
use telegraph_interface::response::row::MessageRow;
use telegraph_interface::text::language::t;

/// Printer of a message history.
pub(crate) struct HistoryPrinter {
    /// Prints all pages, up to the last one.
    pub(crate) all: bool,
    /// Leaves the messages unread.
    pub(crate) peek: bool,
    pub(crate) json: bool,
}

impl HistoryPrinter {
    /// Prints the messages that `request` asks for. The reader of stdout may close it early;
    /// messages that it did not consume stay unread.
    pub(crate) async fn run(
        &self,
        executor: &Executor,
        mut request: Read,
    ) -> Result<(), CommandError> {
        if !self.peek {
            executor.check_privacy(&Request::Shown(Shown { numbers: Vec::new() })).await?;
        }
        let mut is_first = true;
        loop {
            let response = executor.request(&request.clone().into()).await?;
            let Response::Messages(Messages { messages, more_unread, .. }) = &response else {
                return Ok(());
            };
            let last = messages.last().map(|message| message.number);
            if last.is_some() || is_first {
                match self.print_page(executor, &response, messages).await? {
                    Err(error) if error.kind() == io::ErrorKind::BrokenPipe => return Ok(()),
                    outcome => outcome.map_err(|error| CommandError::output(&error))?,
                }
            }
            is_first = false;
            match last {
                Some(last) if self.all => request.page = HistoryPage::After(last),
                _ if !self.all && !self.json => {
                    self.hint_more(executor, request, messages, *more_unread).await;
                    return Ok(());
                }
                _ => return Ok(()),
            }
        }
    }

    /// Prints a page, and marks the messages that were consumed as read. Returns the outcome of
    /// printing.
    async fn print_page(
        &self,
        executor: &Executor,
        page: &Response,
        messages: &[MessageRow],
    ) -> Result<io::Result<()>, CommandError> {
        let unread = |count| {
            let unread = messages.iter().take(count).filter(|it| !self.peek && it.is_unread());
            Some(unread.map(|message| message.number).collect::<Vec<_>>())
                .filter(|it| !it.is_empty())
        };
        if let Some(numbers) = unread(messages.len()) {
            // Messages can be read on a full disk, too. The next request reports it.
            let _ = executor.request(&Request::Showing(Showing { numbers })).await;
        }
        let (printed, outcome) = self.print_messages(page, messages).await;
        if let Some(numbers) = unread(printed) {
            executor.request(&Request::Shown(Shown { numbers })).await?;
        }
        Ok(outcome)
    }

    /// Prints a page, each message after the previous one was consumed. Returns the number of
    /// messages consumed.
    async fn print_messages(
        &self,
        page: &Response,
        messages: &[MessageRow],
    ) -> (usize, io::Result<()>) {
        if self.json || messages.is_empty() {
            let outcome = print_text(page.format(self.json)).await;
            return (if outcome.is_ok() { messages.len() } else { 0 }, outcome);
        }
        for (count, message) in messages.iter().enumerate() {
            if let Err(error) = print_text(Ok(output::message::in_history(message))).await {
                return (count, Err(error));
            }
        }
        (messages.len(), Ok(()))
    }

    /// Prints how to see messages that are not on the page: newer, older and unread ones. The last
    /// follow only after those on the page were marked as read.
    async fn hint_more(
        &self,
        executor: &Executor,
        request: Read,
        messages: &[MessageRow],
        more_unread: u64,
    ) {
        let Read { with, page, limit, by_time, .. } = request;
        if let (Some(first), Some(last)) = (messages.first(), messages.last())
            && limit == Some(messages.len() as u32)
        {
            let flag = if by_time == Some(true) { " --by-time" } else { "" };
            if !matches!(page, HistoryPage::Next | HistoryPage::Before(_)) {
                output::note(&t!("more-newer", number = format!("{}{flag}", last.number)));
            }
            let page = HistoryPage::Before(first.number);
            let older = Read { with, page, limit: Some(1), by_time };
            let response = executor.request(&older.into()).await;
            if let Ok(Response::Messages(Messages { messages, .. })) = response
                && !messages.is_empty()
            {
                output::note(&t!("more-older", number = format!("{}{flag}", first.number)));
            }
        }
        let next = if page == HistoryPage::Next { more_unread } else { 0 };
        match (next, self.peek) {
            (0, _) => {}
            (_, true) => output::note(&t!("more-new", next)),
            (_, false) => output::note(&t!("more-new-again", next)),
        }
    }
}

/// Prints a text, and waits until it is consumed.
async fn print_text(text: io::Result<String>) -> io::Result<()> {
    stdout::write_line(&text?)?;
    stdout::wait_until_consumed().await
}
