//! Waits at the start and at the end of `run`.

use std::net::SocketAddr;
use std::time::Duration;

use telegraph_interface::output;
use telegraph_interface::response::command_error::CommandError;
use telegraph_interface::text::language::t;
use telegraph_sdk::client::Client;
use telegraph_sdk::error::ClientError;
use tokio::sync::mpsc;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use crate::prompt::screen::Screen;

/// Time for which a program that ended by itself keeps the terminal, as the user may be typing.
const RETURN_TIMEOUT: Duration = Duration::from_secs(60);

/// Goes online as soon as the disk has room for it.
pub(super) async fn go_online(
    client: &Client,
    listen: SocketAddr,
    advertise: Option<SocketAddr>,
) -> Result<SocketAddr, ClientError> {
    let mut is_reported = false;
    loop {
        match client.go_online(listen, advertise).await {
            Err(error) if error.is_disk_full() && is_reported => {}
            Err(error) if error.is_disk_full() => {
                output::note(&t!("start-waiting", why = CommandError::from(error)))
            }
            outcome => return outcome,
        }
        is_reported = true;
        sleep(Duration::from_secs(1)).await;
    }
}

/// Waits until the user has seen that the program has ended. Otherwise the shell would execute the
/// rest of the line being typed.
pub(super) async fn wait_for_return(
    screen: Screen,
    input_lines: &mut mpsc::Receiver<String>,
    stop: &CancellationToken,
) {
    screen.set_prompt(&t!("prompt-ended"));
    let seen = async {
        while let Some(line) = input_lines.recv().await {
            if line.trim().is_empty() {
                return;
            }
            screen.remark(&t!("ended"));
        }
    };
    tokio::select! {
        () = seen => {}
        () = stop.cancelled() => {}
        () = sleep(RETURN_TIMEOUT) => {}
    }
}
