//! Items of earlier releases, kept so that their programs still compile.

use crate::propose::Propose;
use crate::session::Session;

impl<P: Propose> Session<P> {
    #[doc(hidden)]
    #[deprecated(note = "use `id`")]
    #[must_use]
    pub fn client_id(&self) -> [u8; 16] {
        *self.id().as_bytes()
    }
}
