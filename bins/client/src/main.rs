//! `telegraph`: register, log in, send, read, stay online.

use std::process::ExitCode;
use std::time::Duration;

use telegraph_client::program;

/// Maximum time that a thread that is still blocked (by a name service that does not answer) may
/// delay the exit.
const LAST_WAIT: Duration = Duration::from_millis(200);

fn main() -> ExitCode {
    let runtime = match tokio::runtime::Runtime::new() {
        Ok(runtime) => runtime,
        Err(error) => {
            tracing::error!(
                %error,
                "failed to start the async runtime; check thread and open file limits"
            );
            return ExitCode::FAILURE;
        }
    };
    let code = runtime.block_on(program::run_as(telegraph_version::version!()));
    runtime.shutdown_timeout(LAST_WAIT);
    code
}
