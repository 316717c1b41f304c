//! Errors of the configuration and of the address cache.

use std::io;
use std::path::PathBuf;

use thiserror::Error;

/// Error of a search that cannot start, or of storing its result. A search that finds nothing is
/// not an error; it returns no candidates.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum DiscoveryError {
    /// An address is not `host:port`. Correct the configuration.
    #[error("`{address}` is not an address of the form host:port: {reason}")]
    Address {
        /// The invalid address.
        address: String,
        /// Description of the problem.
        reason: &'static str,
    },
    /// An address range cannot be used for a sweep. Correct the configuration.
    #[error("`{range}` is not a valid IPv4 range for the discovery scan: {reason}")]
    Range {
        /// The invalid range.
        range: String,
        /// Description of the problem.
        reason: String,
    },
    /// A setting is outside its bounds. Correct the configuration.
    #[error("{setting} {reason}")]
    Setting {
        /// Name of the setting.
        setting: &'static str,
        /// Description of the permitted values.
        reason: String,
    },
    /// The address cache could not be written. The search itself is not affected.
    #[error(
        "the address cache {} could not be written; check its directory's permissions and free \
         space",
        path.display()
    )]
    Cache {
        /// Path of the file, which is unchanged.
        path: PathBuf,
        /// Error of the operating system.
        source: io::Error,
    },
}
