//! Items of earlier releases, kept so that their programs still compile.

use crate::edge::probe::{Probe, ProbeError, Readiness};

#[doc(hidden)]
#[deprecated(note = "use `ProblemKind`")]
pub use crate::edge::problem::ProblemKind as Kind;

impl Probe {
    #[doc(hidden)]
    #[deprecated(note = "use `is_live`")]
    pub async fn live(&self) -> Result<bool, ProbeError> {
        self.is_live().await
    }

    #[doc(hidden)]
    #[deprecated(note = "use `readiness`")]
    pub async fn ready(&self) -> Result<Readiness, ProbeError> {
        self.readiness().await
    }
}
