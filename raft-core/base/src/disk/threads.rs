//! Threads whose handles may be dropped at any time.
//!
//! Dropping a handle of the standard library detaches its thread. If that thread is just ending,
//! glibc may read its descriptor after it has been unmapped, and crash the process.

use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::{self, JoinHandle};

/// A thread. If this is dropped, the thread goes on, and nobody waits for its work.
#[derive(Debug)]
pub struct Thread<T> {
    /// `None` only after a join.
    handle: Option<JoinHandle<T>>,
    /// Whether its work is over. While this is locked and `false`, the thread cannot end.
    is_ending: Arc<Mutex<bool>>,
}

/// Announces the end of a thread, also after a panic.
struct Ending(Arc<Mutex<bool>>);

/// Runs `work` on a new thread.
///
/// # Errors
///
/// If the system cannot create a thread.
pub fn spawn<T: Send + 'static>(
    name: &str,
    work: impl FnOnce() -> T + Send + 'static,
) -> io::Result<Thread<T>> {
    spawn_with(thread::Builder::new().name(name.to_owned()), work)
}

/// Runs `work` on a thread from `builder`.
///
/// # Errors
///
/// If the system cannot create a thread.
pub fn spawn_with<T: Send + 'static>(
    builder: thread::Builder,
    work: impl FnOnce() -> T + Send + 'static,
) -> io::Result<Thread<T>> {
    let is_ending = Arc::new(Mutex::new(false));
    let ending = Ending(Arc::clone(&is_ending));
    let handle = builder.spawn(move || {
        let _ending = ending;
        work()
    })?;
    Ok(Thread { handle: Some(handle), is_ending })
}

impl<T> Thread<T> {
    /// Waits for the result of the work.
    ///
    /// # Errors
    ///
    /// If the work has panicked.
    pub fn join(mut self) -> thread::Result<T> {
        self.handle.take().expect("only a join takes the handle").join()
    }

    /// Returns whether the work is over, so that a join is quick.
    #[must_use]
    pub fn is_finished(&self) -> bool {
        *lock(&self.is_ending)
    }
}

impl<T> Drop for Thread<T> {
    fn drop(&mut self) {
        let Some(handle) = self.handle.take() else { return };
        let is_ending = lock(&self.is_ending);
        if *is_ending {
            let _ = handle.join();
        } else {
            // The lock is still held, so the thread outlives this.
            drop(handle);
        }
    }
}

impl Drop for Ending {
    fn drop(&mut self) {
        *lock(&self.0) = true;
    }
}

fn lock(flag: &Mutex<bool>) -> MutexGuard<'_, bool> {
    flag.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use super::*;

    #[test]
    fn a_thread_at_work_goes_on_without_its_handle() {
        let (go_on, wait) = mpsc::channel();
        let (done, result) = mpsc::channel();
        drop(spawn("test", move || done.send(wait.recv())).unwrap());
        go_on.send(7).unwrap();
        assert_eq!(result.recv(), Ok(Ok(7)));
    }

    #[test]
    fn a_thread_that_is_ending_is_joined_instead_of_detached() {
        for _ in 0..100 {
            let result = Arc::new(());
            let returned = Arc::clone(&result);
            let ending = spawn("test", move || returned).unwrap();
            while !ending.is_finished() {
                thread::yield_now();
            }
            drop(ending);
            // A detached thread might still have its result.
            assert_eq!(Arc::strong_count(&result), 1);
        }
    }
}
