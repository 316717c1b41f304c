//! The authority's signature of a roster.

use anyhow::ensure;
use telegraph_proto::identity::RosterBody;
use telegraph_proto::roster::Roster;

use crate::certs::{Authority, certificates_in};
use crate::clock::{is_future, unix_ms};

impl Authority {
    /// Signs a draft, with this authority's certificates and a version of at least the present
    /// second. The caller vouches for the managers' keys. Needs a P-256 key.
    pub fn sign_roster(&self, draft: RosterBody) -> anyhow::Result<Roster> {
        self.sign_roster_after(draft, 0)
    }

    /// Returns the version of a roster if this authority has signed it, and otherwise 0.
    pub(crate) fn version_of(&self, roster: Option<&Roster>) -> u64 {
        let own = roster.filter(|it| {
            it.is_signed_by(&certificates_in(&String::from_utf8_lossy(self.ca_pem())))
        });
        own.map_or(0, |it| it.body().version)
    }

    /// Signs a draft with a version above `signed`, which the authority is known to have used. A
    /// clock that was ahead may have put that one into the future, and clients take no lower one.
    pub(crate) fn sign_roster_after(
        &self,
        mut draft: RosterBody,
        signed: u64,
    ) -> anyhow::Result<Roster> {
        let (now, next) = (unix_ms(), signed.saturating_add(1));
        // Otherwise a manager could use up all versions with one draft.
        ensure!(
            draft.version <= next || !is_future(draft.version, now),
            "cannot sign the roster, because the draft is dated in the future: check the clock of \
             this machine"
        );
        draft.version = draft.version.max(next).max(now / 1000);
        draft.authorities = certificates_in(&String::from_utf8_lossy(self.ca_pem()));
        Ok(Roster::new(&draft, |it| self.0.sign(it))?)
    }
}
