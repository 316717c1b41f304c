//! Threads that serve clients, apart from those of consensus.
//!
//! Requests read the state, which may wait for the disk, and strangers decide how many there are.
//! On shared threads, heartbeats between nodes would queue behind them until a leader is deposed.

use std::io;
use std::sync::mpsc;

use raft_core_base::disk::threads;
use tokio::runtime::{Builder, Handle, Runtime};

/// Runtime with a thread for each core. Dropping it ends its tasks, without waiting for them.
#[derive(Debug)]
pub struct ClientThreads {
    pub handle: Handle,
    runtime: Option<Runtime>,
}

impl ClientThreads {
    pub fn start() -> io::Result<Self> {
        // The stack suffices for the deepest JSON, also in a build without optimisation.
        let runtime = Builder::new_multi_thread()
            .thread_name("clients")
            .thread_stack_size(8 << 20)
            .enable_all()
            .build()?;
        Ok(Self { handle: runtime.handle().clone(), runtime: Some(runtime) })
    }

    /// Starts one thread for other work that must not delay consensus.
    pub(crate) fn single(name: &str) -> io::Result<Self> {
        let runtime =
            Builder::new_multi_thread().thread_name(name).worker_threads(1).enable_all().build()?;
        Ok(Self { handle: runtime.handle().clone(), runtime: Some(runtime) })
    }
}

impl Drop for ClientThreads {
    fn drop(&mut self) {
        let Some(runtime) = self.runtime.take() else { return };

        // An ordinary drop blocks, and panics in an async task, so another thread does it. That
        // joins the threads. glibc can crash when it detaches one that is just ending.
        let (hand_over, handed) = mpsc::channel();
        let _ = threads::spawn("clients-end", move || drop(handed.recv()));
        if let Err(unsent) = hand_over.send(runtime) {
            unsent.0.shutdown_background();
        }
    }
}
