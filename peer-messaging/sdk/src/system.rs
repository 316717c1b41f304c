//! All that differs between Linux and macOS.

use std::fs::File;
use std::io;
use std::net::Ipv4Addr;
use std::os::fd::AsRawFd as _;
use std::path::Path;

use rustix::fs::{AtFlags, CWD, linkat};

/// Reason why no router is asked for a port.
pub(crate) const NO_ROUTE: &str = if cfg!(target_os = "linux") {
    "this client does not listen on an IPv4 address that leads to a router"
} else {
    "automatic port mapping works only on Linux"
};

/// Folder through which an open file can be given a name.
const DESCRIPTORS: &str = "/proc/self/fd";

/// Returns the router of the preferred default route. It is found only on Linux.
pub(crate) fn default_gateway() -> Option<Ipv4Addr> {
    let table = std::fs::read_to_string("/proc/net/route").ok()?;
    let gateway =
        table.lines().find_map(|line| match line.split_whitespace().collect::<Vec<_>>()[..] {
            [_, _, gateway, _, _, _, _, "00000000", ..] => u32::from_str_radix(gateway, 16).ok(),
            _ => None,
        });
    Some(Ipv4Addr::from(gateway.filter(|it| *it != 0)?.to_ne_bytes()))
}

/// Creates a file without a name, if the system and the folder allow that.
#[cfg(target_os = "linux")]
pub(crate) fn unnamed(folder: &Path) -> Option<File> {
    use rustix::fs::{Mode, OFlags};
    let file = rustix::fs::open(
        folder,
        OFlags::TMPFILE | OFlags::WRONLY | OFlags::CLOEXEC,
        Mode::RUSR | Mode::WUSR,
    );
    file.ok().filter(|_| Path::new(DESCRIPTORS).exists()).map(File::from)
}

#[cfg(not(target_os = "linux"))]
pub(crate) fn unnamed(_folder: &Path) -> Option<File> {
    None
}

/// Gives a file from [`unnamed`] a name that must be new.
pub(crate) fn give_name(file: &File, path: &Path) -> io::Result<()> {
    let descriptor = format!("{DESCRIPTORS}/{}", file.as_raw_fd());
    Ok(linkat(CWD, descriptor, CWD, path, AtFlags::SYMLINK_FOLLOW)?)
}
