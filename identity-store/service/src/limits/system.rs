//! The priority of a thread, which only Linux offers.

/// Niceness of hashing threads, above that of the process. Beside other work on the same core, a
/// hash gets a tenth of the time. A single login waits for up to two hashes of flooding networks,
/// and can therefore time out while all cores are busy.
pub(crate) const NICENESS: i32 = 10;

/// Makes this thread give way to the others. Other systems have one priority for the whole process.
pub(crate) fn lower_thread_priority() {
    if cfg!(target_os = "linux") {
        // A failure only costs latency.
        let _ = rustix::process::nice(NICENESS);
    }
}
