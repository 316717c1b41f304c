//! Change of the authority, without a moment in which managers or clients do not trust each other:
//! first everyone trusts both authorities, then the new one signs, then the old one is dropped.

use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;

use crate::certs::{
    Authority, CertificateError, Files, generate_authority, names_in, read, rename, replace,
};

/// Step that was taken.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RotationStep {
    /// `ca.pem` contains the new authority besides the old one.
    Announced,
    /// The managers' certificate is of the new authority.
    Switched,
    /// `ca.pem` no longer contains the old authority.
    Completed,
}

impl Files {
    /// Takes the next of three steps to another authority. Between two of them, the changed files
    /// have to reach all managers, and after the first one `ca.pem` also the clients. A step that
    /// was interrupted is repeated.
    pub fn rotate(&self) -> Result<RotationStep, CertificateError> {
        let next = self.ca.with_file_name("next-ca.pem");
        let next_key = self.ca_key.with_file_name("next-ca.key");
        let trusted = read(&self.ca)?;
        let is_announced = count(&trusted)? > 1;
        let step = match (next_key.exists(), is_announced) {
            (_, false) => {
                if !next_key.exists() {
                    let authority = generate_authority()?;
                    replace(&next, authority.ca_pem(), 0o644)?;
                    replace(&next_key, authority.issuer.key().serialize_pem().as_bytes(), 0o600)?;
                }
                replace(&self.ca, &[trusted, read(&next)?].concat(), 0o644)?;
                RotationStep::Announced
            }
            (true, true) => {
                let names = names_in(&read(&self.cert)?)?;
                let authority =
                    Files { ca: next.clone(), ca_key: next_key.clone(), ..self.clone() };
                let issued = Authority::read(&authority)?.issue(&names)?;
                replace(&self.key, &issued.key_pem, 0o600)?;
                replace(&self.cert, &issued.cert_pem, 0o644)?;
                rename(&next_key, &self.ca_key)?;
                RotationStep::Switched
            }
            (false, true) => {
                rename(&next, &self.ca)?;
                RotationStep::Completed
            }
        };
        Ok(step)
    }
}

fn count(pem: &[u8]) -> Result<usize, CertificateError> {
    let all: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem).collect();
    all.map(|all| all.len()).map_err(|_| CertificateError::NotACertificate)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::{certs, tls};

    #[test]
    fn in_three_steps_each_certificate_is_trusted_by_the_files_before_and_after() {
        let directory = tempfile::tempdir().unwrap();
        let files = Files::of(directory.path());
        files.initialise(&["a.example".into()]).unwrap();
        let mut before = files.read();
        let first = certs::fingerprint(&before.as_ref().unwrap().ca_pem).unwrap();
        for expected in [RotationStep::Announced, RotationStep::Switched, RotationStep::Completed] {
            let step = files.rotate().unwrap();
            assert_eq!(step, expected);
            let (old, new) = (before.unwrap(), files.read().unwrap());
            for (certificate, trusted) in [(&old, &new), (&new, &old)] {
                let mixed =
                    raft_core::Tls { ca_pem: trusted.ca_pem.clone(), ..certificate.clone() };
                assert!(tls::is_trusted(&mixed), "{step:?}");
            }
            assert!(names_in(&new.cert_pem).unwrap().contains(&"a.example".to_owned()));
            before = Ok(new);
        }
        let last = before.unwrap();
        assert_ne!(certs::fingerprint(&last.ca_pem).unwrap(), first);
        assert_eq!(count(&last.ca_pem).unwrap(), 1);
        assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 4, "nothing is left behind");
        // The new authority can issue certificates, too.
        files.renew(&[]).unwrap();
    }
}
