//! `telegraph-manager`: an identity manager, and the commands that its operator needs.

mod cli;
mod print;
mod settings;

use std::process::ExitCode;

use mimalloc::MiMalloc;

/// mimalloc, because memory is often freed by another thread than the one that allocated it. The
/// system's allocator is slow at that.
#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

#[tokio::main]
async fn main() -> ExitCode {
    raft_core::metric::set_build(telegraph_version::version!());
    Box::pin(cli::run()).await.unwrap_or_else(|error| cli::report(&error))
}
