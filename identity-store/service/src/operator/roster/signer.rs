//! The authority's decision about drafts, each of which may come from a manager that lies.
//!
//! A majority of known keys is not enough without an operator: one of three managers could swap
//! another's key for a second one of its own. Equal drafts are not enough either, since a leader
//! can admit voters. So each draft vouches for one key, that of its author.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, bail, ensure};
use raft_core_disk::{RealDisk, replace, text};
use telegraph_proto::identity::RosterBody;
use telegraph_proto::roster::{Roster, fingerprints};

use crate::certs::{Authority, Files};
use crate::operator::roster::draft::{
    Draft, agreed, describe, has_same_managers, is_same_log, keys,
};

/// Operator's choices for a signature.
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
pub struct Choices {
    /// `None` keeps it as it is.
    pub is_strict: Option<bool>,
    /// Whether any keys are signed.
    pub is_forced: bool,
    /// Whether the keys go unread.
    pub is_unattended: bool,
    /// File for the authorities' certificates, followed by the roster.
    pub clients_ca: Option<PathBuf>,
}

/// Authority that remembers its last roster, in a file beside its key. All methods block.
#[derive(Debug)]
pub struct Signer {
    authority: Authority,
    record: PathBuf,
    choices: Choices,
}

impl Signer {
    /// Reads the authority. Fails if the file for clients would replace one of another kind.
    pub fn open(files: &Files, choices: Choices) -> Result<Self> {
        let (authority, record) = (Authority::read(files)?, record_of(files));
        if let Some(path) = choices.clients_ca.as_ref().filter(|it| it.exists()) {
            let is_other = |it: &Path| it.canonicalize().ok() != path.canonicalize().ok();
            ensure!(
                path.is_file() && is_other(&files.ca) && read(path).is_ok(),
                "{} is no earlier copy for clients, and is not overwritten: choose another name",
                path.display()
            );
        }
        Ok(Self { authority, record, choices })
    }

    /// Signs the drafts, of which each must come from another manager, and records the roster.
    pub fn sign(&self, drafts: &[Draft]) -> Result<Roster> {
        let (mut body, last) = (agreed(drafts)?.clone(), last_in(&self.record)?);
        let known = last.as_ref().map(Roster::body);
        if let Some(why) = self.objection(&body, drafts, known) {
            bail!(
                "nothing is signed, because {why}. Compare each key with what `status` prints on \
                 that manager itself; if all are right, use --force\n{}",
                describe(&body)
            );
        }
        body.is_strict = self.choices.is_strict.unwrap_or(known.unwrap_or(&body).is_strict);
        if let Some(last) = last {
            // A new version would end the clients' alarm about a split.
            if self.choices.is_unattended && self.is_current(last.body(), &body) {
                return Ok(last);
            }
            body.version = body.version.max(last.body().version.saturating_add(1));
        }
        let roster = self.authority.sign_roster(body)?;
        write(&self.record, &roster.to_pem())?;
        Ok(roster)
    }

    /// Writes the file for clients, if one is chosen.
    pub fn write_for_clients(&self, roster: &Roster) -> Result<()> {
        let pem = format!("{}{}", roster.body().authorities, roster.to_pem());
        self.choices.clients_ca.iter().try_for_each(|path| write(path, &pem))
    }

    fn is_current(&self, last: &RosterBody, new: &RosterBody) -> bool {
        has_same_managers(last, new)
            && last.is_strict == new.is_strict
            && names_authorities(last, self.authority.ca_pem())
    }

    fn objection(
        &self,
        new: &RosterBody,
        drafts: &[Draft],
        last: Option<&RosterBody>,
    ) -> Option<&'static str> {
        let (listed, before) = (keys(new), last.map_or(drafts.len(), |it| it.managers.len()));
        let is_vouched = 2 * listed.len() > before
            && listed.iter().all(|key| drafts.iter().any(|it| it.author == **key));
        match last {
            _ if self.choices.is_forced || is_vouched => None,
            Some(last) if has_same_managers(last, new) => None,
            _ if self.choices.is_unattended => Some("too few managers vouch for the change"),
            None => None,
            Some(last) if !is_same_log(last, new) => {
                Some("the last roster is from before a restore, or of another cluster")
            }
            Some(last) => {
                let kept = keys(last).intersection(&listed).count();
                (2 * kept <= listed.len().max(before))
                    .then_some("the keys that stay from the last roster are no majority")
            }
        }
    }
}

/// Fails if the second step of a rotation would shut clients out: they learn the new authority only
/// from a roster that the old one signs, whose key that step replaces.
pub fn check_rotation(files: &Files) -> Result<()> {
    let record = record_of(files);
    if files.ca_key.with_file_name("next-ca.key").exists()
        && let Some(last) = last_in(&record)?
    {
        ensure!(
            names_authorities(last.body(), &read_pem(&files.ca)?),
            "the last roster ({}) lacks the new authority, so clients would be shut out: run \
             `telegraph-manager roster renew`, and give them time to learn it",
            record.display()
        );
    }
    Ok(())
}

/// Reads the roster in a PEM file.
pub fn read(path: &Path) -> Result<Roster> {
    parse(&read_pem(path)?).with_context(|| path.display().to_string())
}

/// Reads the roster in a PEM text.
pub fn parse(pem: &[u8]) -> Result<Roster> {
    Ok(Roster::from_pem(pem).context("it holds no roster, as `roster sign` prints one")??)
}

fn names_authorities(body: &RosterBody, pem: &[u8]) -> bool {
    fingerprints(&body.authorities) == fingerprints(&String::from_utf8_lossy(pem))
}

fn record_of(files: &Files) -> PathBuf {
    files.ca_key.with_added_extension("roster")
}

fn last_in(record: &Path) -> Result<Option<Roster>> {
    let last = record.try_exists()?.then(|| read(record)).transpose();
    last.context("the last roster is unreadable; put a copy back, or delete it to begin anew")
}

fn read_pem(path: &Path) -> Result<Vec<u8>> {
    text::read_pem(path).with_context(|| path.display().to_string())
}

fn write(path: &Path, pem: &str) -> Result<()> {
    let is_new = !path.exists();
    replace(&RealDisk, path, pem.as_bytes()).with_context(|| path.display().to_string())?;
    if is_new {
        // A roster is public. Some file systems have no permissions.
        let _ = fs::set_permissions(path, Permissions::from_mode(0o644));
    }
    Ok(())
}
