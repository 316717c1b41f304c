//! Small copies of pictures, so that a phone does not download each photo that it scrolls past.
//!
//! Contacts choose these files. A decoder that panics or runs out of memory ends its process, so
//! each picture is decoded in a process of its own.

use std::collections::VecDeque;
use std::ffi::OsString;
use std::io::{self, Write};
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::time::Duration;

use axum::Extension;
use axum::extract::Path;
use sha2::{Digest, Sha256};
use telegraph_interface::CommandError;
use telegraph_interface::picture;
use telegraph_sdk::error::ClientError;
use telegraph_sdk::internal::local_file::blocking;
use tokio::sync::Mutex;

use crate::app::Open;
use crate::failure::Outcome;
use crate::files;

/// Size up to which a picture is sent as it is, because its preview would hardly be smaller.
const SMALL_BYTES: usize = 100 << 10;
/// Number of previews that are kept in memory. That covers the messages that a page holds.
const KEPT: usize = 100;
/// Time limit for one picture. Proxies commonly give up after a minute.
const TIMEOUT: Duration = Duration::from_secs(50);

pub(super) struct Previews {
    command: Vec<OsString>,
    /// The newest is last. This is held during the work, so one picture is in memory at a time.
    kept: Mutex<VecDeque<Preview>>,
}

struct Preview {
    original_hash: [u8; 32],
    /// Empty for a damaged picture. `None` if the process has failed, which is not tried again.
    jpeg: Option<Vec<u8>>,
}

/// Reads a picture from stdin, and writes its preview to stdout. This is all that the process of
/// [`Remote::preview_command`](crate::Remote::preview_command) does; it must exit afterwards.
///
/// Writes nothing for a damaged picture. Fails without enough memory, and after 50 seconds.
pub async fn write_preview() -> Result<(), CommandError> {
    // If memory runs out, Linux then ends this process rather than the client.
    let _ = std::fs::write("/proc/self/oom_score_adj", "1000");
    let decoding = tokio::time::timeout(TIMEOUT, blocking(|| picture::preview(io::stdin())));
    let jpeg = match decoding.await.map_err(|_| ClientError::Stopped)? {
        Err(ClientError::NotAPicture) => Vec::new(),
        outcome => outcome?,
    };
    let written = io::stdout().write_all(&jpeg).and_then(|()| io::stdout().flush());
    written.map_err(|error| CommandError::output(&error))
}

pub(super) async fn serve(
    Extension(previews): Extension<Arc<Previews>>,
    open: Open,
    number: Path<u64>,
) -> Outcome<Vec<u8>> {
    let mut kept = previews.kept.lock().await;
    let original = files::picture(open, number).await?;
    let Some(command) = previews.command().filter(|_| original.len() > SMALL_BYTES) else {
        return Ok(original);
    };
    let original_hash: [u8; 32] = Sha256::digest(&original).into();
    let known = kept.iter().position(|it| it.original_hash == original_hash);
    let jpeg = match known.and_then(|at| kept.remove(at)) {
        Some(known) => known.jpeg,
        None => {
            let copy = original.clone();
            blocking(move || Ok(convert(command, &copy).ok().flatten())).await?
        }
    };
    if kept.len() == KEPT {
        kept.pop_front();
    }
    kept.push_back(Preview { original_hash, jpeg: jpeg.clone() });
    match jpeg {
        Some(jpeg) if jpeg.is_empty() => Err(ClientError::NotAPicture.into()),
        // A host that lacks time or memory must not hide a good picture.
        jpeg => Ok(jpeg.unwrap_or(original)),
    }
}

impl Previews {
    pub(super) fn new(command: Vec<OsString>) -> Arc<Self> {
        Arc::new(Self { command, kept: Mutex::default() })
    }

    fn command(&self) -> Option<Command> {
        let (program, arguments) = self.command.split_first()?;
        let mut command = Command::new(program);
        command.args(arguments).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null());
        Some(command)
    }
}

fn convert(mut command: Command, original: &[u8]) -> io::Result<Option<Vec<u8>>> {
    let mut child = command.spawn()?;
    // The child reads everything before it writes. If it ends early, its status says so.
    let _ = child.stdin.take().map(|mut input| input.write_all(original));
    let output = child.wait_with_output()?;
    Ok(output.status.success().then_some(output.stdout))
}
