//! The authority's signature of a roster.

use anyhow::ensure;
use rcgen::SigningKey as _;
use telegraph_proto::identity::RosterBody;
use telegraph_proto::roster::Roster;

use crate::certs::{Authority, certificates_in};
use crate::clock::unix_ms;

impl Authority {
    /// Signs a draft, with this authority's certificates and a version of at least the present
    /// second. The caller vouches for the managers' keys. Needs a P-256 key.
    pub fn sign_roster(&self, mut draft: RosterBody) -> anyhow::Result<Roster> {
        let now = unix_ms() / 1000;
        // Otherwise a manager could use up all versions with one draft.
        ensure!(draft.version < now + 86_400, "the draft is dated in the future: check the clock");
        draft.version = draft.version.max(now);
        draft.authorities = certificates_in(&self.cert_pem);
        Ok(Roster::new(&draft, |it| self.issuer.key().sign(it).unwrap_or_default())?)
    }
}
