//! The two ways in which the operating system asks a program to stop.

#[cfg(unix)]
use tokio::signal::unix::{Signal, SignalKind, signal};
#[cfg(windows)]
use tokio::signal::windows::{CtrlC, CtrlClose, ctrl_c, ctrl_close};

#[cfg(unix)]
pub(crate) fn stop_signals() -> std::io::Result<(Signal, Signal)> {
    Ok((signal(SignalKind::interrupt())?, signal(SignalKind::terminate())?))
}

#[cfg(windows)]
pub(crate) fn stop_signals() -> std::io::Result<(CtrlC, CtrlClose)> {
    Ok((ctrl_c()?, ctrl_close()?))
}
