//! Share of the descriptor reserve that callers can use. Runs in a process of its own, because the
//! limit applies to the whole process.

#![cfg(unix)]

use std::fs::File;
use std::io;
use std::time::Duration;

use raft_core_net::accept_with;
use raft_core_net::descriptors::{raise, with_reserve};
use rustix::process::{Resource, Rlimit, setrlimit};
use tokio::time::timeout;

fn open() -> io::Result<File> {
    File::open("/dev/null")
}

#[tokio::test(start_paused = true)]
async fn callers_leave_descriptors_for_files() {
    setrlimit(Resource::Nofile, Rlimit { current: Some(80), maximum: Some(80) }).unwrap();
    raise();
    let mut taken = Vec::new();
    while let Ok(file) = open() {
        taken.push(file);
    }
    // Each file stands for a connection: both use one descriptor.
    let accept = || timeout(Duration::from_secs(1), accept_with(async || open()));
    let mut callers = Vec::new();
    while let Ok(caller) = accept().await {
        callers.push(caller);
    }
    assert!(!callers.is_empty(), "a member is let in");
    let segment = with_reserve(open).expect("the log goes on");
    drop((segment, taken));
    // Once descriptors are free, the reserve is refilled, for callers and for files.
    callers.push(accept().await.unwrap());
    while let Ok(file) = open() {
        callers.push(file);
    }
    assert!(accept().await.is_ok() && with_reserve(open).is_ok());
}
