//! Start of the user's browser.

use std::io::{self, Write};
use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};

use raft_core_net::threads;
use tempfile::NamedTempFile;

/// Opens a link with `$BROWSER` or the system's choice. Other users can read the arguments of a
/// process, so it gets a private file that redirects. Keep that until the link is used.
pub fn open(link: &str) -> io::Result<NamedTempFile> {
    // A browser that is a snap has its own temporary folder, and reads plain names at home.
    let is_confined = ["/snap/bin/firefox", "/snap/bin/chromium"]
        .iter()
        .any(|it| std::path::Path::new(it).exists());
    let folder = std::env::home_dir().filter(|_| is_confined).unwrap_or_else(std::env::temp_dir);
    let mut file =
        tempfile::Builder::new().prefix("telegraph-").suffix(".html").tempfile_in(folder)?;
    write!(file, "<!DOCTYPE html><meta http-equiv=refresh content=\"0;url={link}\">")?;
    let usual = if cfg!(target_os = "macos") { "open" } else { "xdg-open" };
    let start = |program: &str| {
        let mut command = Command::new(program);
        // Ctrl-C is not meant for the browser.
        command.arg(file.path()).process_group(0);
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()).spawn()
    };
    let mut child =
        start(&std::env::var("BROWSER").unwrap_or_default()).or_else(|_| start(usual))?;
    threads::spawn("browser", move || child.wait())?;
    Ok(file)
}
