//! The threads of an embedded node, so that no heartbeat waits behind the application's tasks.
//!
//! A runtime is never shut down, because handles of the node, and whatever the application has
//! opened during its start, may outlast the node. It serves the next node of the process instead.

use std::future::poll_fn;
use std::io;
use std::sync::{Mutex, MutexGuard, PoisonError};

use tokio::runtime::{Builder, Handle};

/// Runtimes whose nodes have ended.
static IDLE: Mutex<Vec<Handle>> = Mutex::new(Vec::new());

pub(super) struct NodeThreads(Handle);

impl NodeThreads {
    pub(super) fn take() -> io::Result<NodeThreads> {
        if let Some(runtime) = idle().pop() {
            return Ok(NodeThreads(runtime));
        }
        let runtime = Builder::new_multi_thread().thread_name("raft-node").enable_all().build()?;
        Ok(NodeThreads(Box::leak(Box::new(runtime)).handle().clone()))
    }

    /// Polls `start` in the caller's task, so that it need not be `Send` or `'static`. The tasks,
    /// timers and sockets that it creates belong to these threads.
    pub(super) fn adopt<F: Future>(&self, start: F) -> impl Future<Output = F::Output> {
        let mut start = Box::pin(start);
        poll_fn(move |context| {
            let _entered = self.0.enter();
            start.as_mut().poll(context)
        })
    }
}

impl Drop for NodeThreads {
    fn drop(&mut self) {
        idle().push(self.0.clone());
    }
}

fn idle() -> MutexGuard<'static, Vec<Handle>> {
    IDLE.lock().unwrap_or_else(PoisonError::into_inner)
}
