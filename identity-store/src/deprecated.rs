//! Items of earlier releases, kept so that their programs still compile.

use crate::error::StoreError;
use crate::model::account::Account;
use crate::model::command::{PresenceTransition, SessionSelector};
use crate::model::session::Session;
use crate::reader::{IdentityReader, PAGE};

#[doc(hidden)]
#[deprecated(note = "use `SnapshotError`")]
pub use crate::error::SnapshotError as ImageError;
#[doc(hidden)]
#[deprecated(note = "use `SessionSelector`")]
pub use crate::model::command::SessionSelector as EndWhich;
#[doc(hidden)]
#[deprecated(note = "use `RejectionReason`")]
pub use crate::model::reply::RejectionReason as Reason;

#[doc(hidden)]
#[deprecated(note = "use `PresenceTransition`")]
pub type Transition = PresenceTransition;

#[expect(non_snake_case, reason = "these were variants")]
impl SessionSelector {
    #[doc(hidden)]
    #[deprecated(note = "use `Id`")]
    pub const fn Session(id: [u8; 16]) -> Self {
        Self::Id(id)
    }

    #[doc(hidden)]
    #[deprecated(note = "use `AllExcept`")]
    pub const fn AllBut(id: [u8; 16]) -> Self {
        Self::AllExcept(id)
    }
}

impl Session {
    #[doc(hidden)]
    #[deprecated(note = "use `is_live`")]
    pub fn live(&self, now_unix_ms: u64) -> bool {
        self.is_live(now_unix_ms)
    }
}

impl IdentityReader {
    #[doc(hidden)]
    #[deprecated(note = "use `online`")]
    pub fn for_each_online(&self, mut each: impl FnMut(&Account)) -> Result<(), StoreError> {
        let mut page = self.online(None, PAGE)?;
        while let Some(last) = page.last() {
            page.iter().for_each(&mut each);
            page = self.online(Some(&last.username), PAGE)?;
        }
        Ok(())
    }
}
