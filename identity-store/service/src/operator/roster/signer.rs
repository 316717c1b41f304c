//! The authority's decision about drafts, each of which may come from a manager that lies.
//!
//! A majority of known keys is not enough without an operator: one of three managers could swap
//! another's key for a second one of its own. Equal drafts are not enough either, since a leader
//! can admit voters. So each draft vouches for one key, that of its author.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, bail, ensure};
use raft_core_base::disk::{RealDisk, replace, text};
use telegraph_proto::admin::RosterDraft;
use telegraph_proto::identity::RosterBody;
use telegraph_proto::roster::{Roster, fingerprints};

use crate::certs::{Authority, Files};
use crate::clock::{is_future, rfc3339, unix_ms};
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
                "{} exists and is not an earlier copy for clients, so it is not overwritten: \
                 choose another name",
                path.display()
            );
        }
        Ok(Self { authority, record, choices })
    }

    /// Signs the drafts, of which each must come from another manager, and records the roster.
    pub fn sign(&self, drafts: &[Draft]) -> Result<Roster> {
        self.sign_for(drafts, &RosterDraft::default())
    }

    /// Works like [`Signer::sign`], with a manager's word about the time and the roster in force.
    pub(super) fn sign_for(&self, drafts: &[Draft], cluster: &RosterDraft) -> Result<Roster> {
        let (mut body, last) = (agreed(drafts)?.clone(), last_in(&self.record)?);
        let known = last.as_ref().map(Roster::body);
        if let Some(why) = self.objection(&body, drafts, known) {
            bail!(
                "nothing is signed, because {why}. Compare each key with what `status` prints on \
                 that manager itself; if all are right, use --force. If one differs, do not sign \
                 this roster, and find out who runs that manager\n{}",
                describe(&body)
            );
        }
        body.is_strict = self.choices.is_strict.unwrap_or(known.unwrap_or(&body).is_strict);
        let mut signed = self.authority.version_of(Roster::verify(&cluster.current).ok().as_ref());
        if let Some(last) = last {
            // A new version would end the clients' alarm about a split.
            if self.choices.is_unattended && self.is_current(last.body(), &body) {
                return Ok(last);
            }
            signed = signed.max(last.body().version);
        }
        if !self.choices.is_forced {
            check_date(unix_ms() / 1000, cluster)?;
        }
        let roster = self.authority.sign_roster_after(body, signed)?;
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
                (2 * kept <= listed.len().max(before)).then_some(
                    "the keys kept from the last roster must be a majority of both the old and \
                     the new one, and are not",
                )
            }
        }
    }
}

/// Fails if a version would move the rosters far ahead of log time. That could not be undone.
pub(super) fn check_date(version: u64, cluster: &RosterDraft) -> Result<()> {
    let in_force = Roster::verify(&cluster.current).map_or(0, |it| it.body().version);
    let now = cluster.log_time_unix_ms;
    ensure!(
        now == 0 || !is_future(version, now.max(in_force.saturating_mul(1000))),
        "the new roster's date is {}, but the managers' time is {}. Check the clock of the machine \
         that signs; if it is right, use --force (docs/operating/runbook.md)",
        rfc3339(version.saturating_mul(1000)),
        rfc3339(now)
    );
    Ok(())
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
            "the last roster ({}) lacks the new CA, so clients would be shut out: run \
             `roster renew`, and give them time to learn it",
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
    Ok(Roster::from_pem(&text::pem(pem))
        .context("it holds no roster; expected the output of `roster sign`")??)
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

#[cfg(test)]
mod tests {
    use telegraph_proto::identity::RosterEntry;

    use super::*;
    use crate::certs::generate_authority;

    const YEAR_S: u64 = 365 * 86_400;

    #[test]
    fn a_fast_clock_signs_nothing_and_a_roster_from_the_future_has_successors() {
        let (directory, authority) = (tempfile::tempdir().unwrap(), generate_authority().unwrap());
        let signer = Signer {
            authority,
            record: directory.path().join("record"),
            choices: Choices::default(),
        };
        let key = telegraph_circuit::RelayKey::from_secret(&[1; 32]).public_key();
        let manager = RosterEntry { name: "one".into(), public_key: key.as_bytes().into() };
        let body = |version| RosterBody {
            cluster_id: vec![1; 16],
            instance_id: vec![1; 16],
            version,
            managers: vec![manager.clone()],
            ..RosterBody::default()
        };
        let sign = |version, log_time_unix_ms, current: &[u8]| {
            let cluster =
                RosterDraft { current: current.into(), log_time_unix_ms, ..RosterDraft::default() };
            let signed = signer.sign_for(&[Draft::new(body(version), Vec::new())], &cluster);
            signed.map(|it| it.body().version).map_err(|it| it.to_string())
        };
        let (now, future) = (unix_ms(), unix_ms() / 1000 + YEAR_S);
        assert!(sign(1, now - YEAR_S * 1000, &[]).unwrap_err().contains("Check the clock"));
        let foreign = generate_authority().unwrap().sign_roster_after(body(1), future).unwrap();
        assert!(sign(future + 2, now, foreign.as_bytes()).unwrap_err().contains("in the future"));
        assert!(!signer.record.exists());

        let own = signer.authority.sign_roster_after(body(1), future).unwrap();
        assert_eq!(sign(future + 2, now, own.as_bytes()), Ok(future + 2));
        // After a restore, only the record has the version that clients hold.
        assert_eq!(sign(1, now, &[]), Ok(future + 3));
    }
}
