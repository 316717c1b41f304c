//! Implements `telegraph files accept` and `files wait`: progress on stderr, the outcome on stdout.

use std::io::{self, IsTerminal, Write};
use std::time::{Duration, Instant};

use telegraph_interface::commands::arguments::MessageRef;
use telegraph_interface::commands::files::{FileCommand, FileList, FileRef};
use telegraph_interface::commands::{Request, Response};
use telegraph_interface::opening::executor::Executor;
use telegraph_interface::output;
use telegraph_interface::output::stdout;
use telegraph_interface::response::command_error::CommandError;
use telegraph_interface::response::row::MessageRow;
use telegraph_interface::text::language::t;
use telegraph_sdk::internal::exit_code::{ERROR, TEMPORARY};

use crate::cli::Global;

const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Performs `request`, follows the transfer of `message`, and returns the exit code.
pub(crate) async fn run(
    global: &Global,
    executor: &Executor,
    request: &Request,
    message: MessageRef,
) -> Result<u8, CommandError> {
    let (control, file) = (executor.serve(), FileRef { message });
    let outcome = follow(global, executor, request, &FileCommand::Wait(file.clone()).into()).await;
    executor.linger(false).await;
    if let Some(control) = control {
        control.finish().await;
    }
    let (row, code) = outcome?;
    if row.has_received_picture()
        && stdout::is_styled()
        && !global.json
        && let Ok(picture) = executor.request(&FileCommand::Show(file).into()).await
    {
        picture.print(false)?;
    }
    Response::Files(FileList { messages: vec![row], next: None }).print(global.json)?;
    if code == TEMPORARY && !global.json {
        output::note(&t!("transfer-later"));
    }
    Ok(code)
}

/// Repeats `poll` until the transfer is over or paused here. Unless that is the request itself,
/// also ends when nothing has happened within the timeout.
async fn follow(
    global: &Global,
    executor: &Executor,
    request: &Request,
    poll: &Request,
) -> Result<(MessageRow, u8), CommandError> {
    let (mut next, mut last, mut since) = (request, None, Instant::now());
    let mut status = StatusLine {
        is_redrawn: io::stderr().is_terminal() && stdout::is_styled(),
        state: String::new(),
    };
    loop {
        let Response::Files(mut list) = executor.request(next).await? else {
            unreachable!("the reply to these requests")
        };
        let row = list.messages.pop().unwrap_or_default();
        if last != row.transfer {
            (last, since) = (row.transfer.clone(), Instant::now());
        }
        match row.transfer.as_ref().map_or("removed", |it| &it.state) {
            "complete" => return Ok((row, 0)),
            "removed" | "declined" | "withdrawn" | "corrupt" => return Ok((row, ERROR)),
            "offered" if row.direction == "in" => return Ok((row, ERROR)),
            "paused" => return Ok((row, TEMPORARY)),
            state
                if !matches!(state, "transferring" | "disk-full" | "disk-error")
                    && request != poll
                    && since.elapsed().as_secs() >= global.timeout =>
            {
                return Ok((row, TEMPORARY));
            }
            state if !global.json => {
                status.show(state, &output::file::progress(&row).unwrap_or_default())
            }
            _ => {}
        }
        tokio::time::sleep(POLL_INTERVAL).await;
        next = poll;
    }
}

/// Line on stderr. A terminal has it redrawn; anything else gets one for each new state.
struct StatusLine {
    is_redrawn: bool,
    state: String,
}

impl StatusLine {
    fn show(&mut self, state: &str, text: &str) {
        if self.is_redrawn {
            let _ = write!(io::stderr(), "\r{text}\x1b[K");
        } else if std::mem::replace(&mut self.state, state.to_owned()) != state {
            output::note(text);
        }
    }
}

impl Drop for StatusLine {
    fn drop(&mut self) {
        self.show(&self.state.clone(), "");
    }
}
