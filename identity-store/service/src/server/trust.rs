//! The key log and the roster of a running manager.

use telegraph_proto::identity::RosterBody;
use telegraph_proto::roster::Roster;

use crate::certs::Authority;
use crate::server::Manager;

impl Manager {
    /// Begins the key log, and waits until it has all accounts. Older programs cannot run
    /// afterwards. Fails without a leader.
    pub async fn finish_upgrade(&self) -> anyhow::Result<()> {
        Ok(self.edge.api.finish_upgrade().await?)
    }

    /// Returns the voters' keys as this manager knows them, for [`Authority::sign_roster`].
    pub async fn draft_roster(&self) -> anyhow::Result<RosterBody> {
        Ok(self.edge.api.draft_roster().await?)
    }

    /// Gives all managers a roster. Fails unless it is newer, of this cluster and of a trusted
    /// authority; and before [`Manager::finish_upgrade`], if there are accounts.
    pub async fn set_roster(&self, roster: &Roster) -> anyhow::Result<()> {
        Ok(self.edge.api.set_roster(roster).await?)
    }

    /// Drafts, signs and sets a roster.
    pub async fn renew_roster(&self, authority: &Authority) -> anyhow::Result<Roster> {
        let draft = self.draft_roster().await?;
        let signed = authority.version_of(self.edge.api.roster()?.as_ref());
        let roster = authority.sign_roster_after(draft, signed)?;
        self.set_roster(&roster).await.map(|()| roster)
    }
}
