//! Limits the commands that this node has proposed and that consensus is not done with.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// Number of commands, and their size.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Load {
    pub(crate) commands: usize,
    pub(crate) bytes: usize,
}

/// Commands in flight.
///
/// - A command of any size is admitted while the others are below both limits, so that small ones
///   cannot keep a large one out. The bytes therefore exceed their limit by less than one command.
#[derive(Debug)]
pub(crate) struct InFlight {
    load: Mutex<Load>,
    pub(crate) limit: Load,
}

/// Counts one command as in flight until it is dropped.
#[derive(Debug)]
pub(crate) struct Permit {
    of: Arc<InFlight>,
    bytes: usize,
}

impl InFlight {
    pub(crate) fn new(limit: Load) -> Arc<InFlight> {
        Arc::new(InFlight { load: Mutex::default(), limit })
    }

    /// Admits a command of that size. Returns `None` if a limit is reached.
    pub(crate) fn admit(self: &Arc<Self>, bytes: usize) -> Option<Permit> {
        let mut load = self.lock();
        if load.commands >= self.limit.commands || load.bytes >= self.limit.bytes {
            return None;
        }
        *load = Load { commands: load.commands + 1, bytes: load.bytes + bytes };
        Some(Permit { of: Arc::clone(self), bytes })
    }

    pub(crate) fn load(&self) -> Load {
        *self.lock()
    }

    fn lock(&self) -> MutexGuard<'_, Load> {
        self.load.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        let mut load = self.of.lock();
        *load = Load { commands: load.commands - 1, bytes: load.bytes - self.bytes };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn either_limit_refuses_and_the_last_command_may_have_any_size() {
        let in_flight = InFlight::new(Load { commands: 3, bytes: 100 });
        let (small, large) = (in_flight.admit(99).unwrap(), in_flight.admit(1000).unwrap());
        assert_eq!(in_flight.load(), Load { commands: 2, bytes: 1099 });
        assert!(in_flight.admit(0).is_none());
        drop(large);
        let last_byte = in_flight.admit(1).unwrap();
        assert!(in_flight.admit(0).is_none());
        drop((small, last_byte));
        let empty = [0; 3].map(|bytes| in_flight.admit(bytes).unwrap());
        assert!(in_flight.admit(0).is_none());
        drop(empty);
        assert_eq!(in_flight.load(), Load::default());
    }
}
