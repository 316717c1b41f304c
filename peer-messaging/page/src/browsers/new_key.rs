//! The end of the pairings after a change of the account's key, which is meant to shut out a thief.
//!
//! The key may be changed on another device, or by a command that is interrupted. So the folder
//! names the account id of its browsers, and that is compared whenever the page goes online.

use std::fs;

use raft_core_base::disk::RealDisk;
use telegraph_interface::text::language::{Phrase, phrase};
use telegraph_proto::account::AccountId;
use telegraph_sdk::internal::local_file::failed;
use telegraph_sdk::internal::profile::HANDOVERS;

use crate::browsers::record::Browser;
use crate::browsers::{Browsers, Result};

const ACCOUNT_FILE: &str = "account";

impl Browsers {
    /// Revokes every browser and link, because the key has just been changed. Returns a notice for
    /// the user if there were any. `spared` names the browser that has changed the key. Fails if a
    /// file cannot be removed.
    pub fn revoke_for_new_key(&self, spared: Option<&str>) -> Result<Option<Phrase>> {
        if !self.folder.exists() {
            return Ok(None);
        }
        let _lock = self.lock()?;
        let notice = self.revoke_others(spared)?;
        // Links that are made from now on belong to the new key.
        self.save_account("").map(|()| notice)
    }

    /// Does the same if the browsers were paired under a former key. `accounts` is the answer of
    /// `Client::own_accounts`. `spared` names a browser that has just given the new password.
    pub fn follow_key(
        &self,
        accounts: &[AccountId],
        spared: Option<&str>,
    ) -> Result<Option<Phrase>> {
        let Some((present, former)) = accounts.split_last().filter(|_| self.folder.exists()) else {
            return Ok(None);
        };
        let _lock = self.lock()?;
        let saved = fs::read_to_string(self.folder.join(ACCOUNT_FILE)).unwrap_or_default();
        if saved == present.to_string() {
            return Ok(None);
        }

        let is_outdated = match saved.parse::<u64>() {
            Ok(bytes) => !former.is_empty() && bytes < self.handover_bytes(),
            Err(_) => former.iter().any(|it| it.to_string() == saved),
        };
        let notice = if is_outdated { self.revoke_others(spared)? } else { None };
        // This is last, so that an interrupted revocation is repeated.
        self.save_account(&present.to_string()).map(|()| notice)
    }

    /// Marks the key of a folder from an earlier release. Its id is not known without the password,
    /// so the size of the profile's handovers stands in for it, which grows with each new key.
    pub(crate) fn mark_key(&self) -> Result<()> {
        let _lock = self.lock()?;
        if self.folder.join(ACCOUNT_FILE).exists() {
            return Ok(());
        }
        self.save_account(&self.handover_bytes().to_string())
    }

    fn handover_bytes(&self) -> u64 {
        fs::metadata(self.profile.join(HANDOVERS)).map_or(0, |it| it.len())
    }

    fn revoke_others(&self, spared: Option<&str>) -> Result<Option<Phrase>> {
        let mut names = Vec::new();
        for (id, browser) in self.all()? {
            if !spared.is_some_and(|it| browser.is_called(it)) {
                self.remove_named(&browser.name, &[])?;
                names.push(browser.name);
            } else if !browser.paired {
                // A link would end with the browser that has made it.
                self.write(&id, &Browser { ancestors: Vec::new(), ..browser })?;
            }
        }
        Ok((!names.is_empty())
            .then(|| phrase!("browsers-revoked-by-key", names = names.join(", "))))
    }

    fn save_account(&self, id: &str) -> Result<()> {
        let file = self.folder.join(ACCOUNT_FILE);
        Ok(raft_core_base::disk::replace(&RealDisk, &file, id.as_bytes()).map_err(failed(&file))?)
    }
}
