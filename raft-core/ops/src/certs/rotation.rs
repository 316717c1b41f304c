//! Change of the authority, without a moment in which nodes or clients do not trust each other:
//! first everyone trusts both authorities, then the new one signs, then the old one is dropped.

use crate::certs::{
    Authority, CertificateError, Files, certificates, contains, generate_authority, names_in, read,
    remove, unfit,
};

/// Step that was taken.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RotationStep {
    /// `ca.pem` contains the new authority besides the old one.
    Announced,
    /// The nodes' certificate is of the new authority.
    Switched,
    /// `ca.pem` no longer contains the old authority.
    Completed,
}

impl Files {
    /// Takes the next of three steps to another authority. Between two of them, the changed files
    /// have to reach all nodes, and after the first one `ca.pem` also the clients. A step that
    /// was interrupted is repeated.
    pub fn rotate(&self) -> Result<RotationStep, CertificateError> {
        let next = Files {
            ca: self.ca.with_file_name("next-ca.pem"),
            ca_key: self.ca_key.with_file_name("next-ca.key"),
            ..self.clone()
        };
        let trusted = certificates(&self.ca)?;
        let coming = if next.ca.exists() { certificates(&next.ca)? } else { Vec::new() };
        if !coming.iter().all(|it| contains(it, self.program.authority.as_bytes())) {
            return Err(CertificateError::Foreign(next.ca));
        }
        if !coming.iter().any(|it| trusted.contains(it)) {
            self.announce(&next).map(|()| RotationStep::Announced)
        } else if next.ca_key.exists() {
            self.switch(&next).map(|()| RotationStep::Switched)
        } else if next.is_issued()? {
            self.replace(&[(&self.ca, &read(&next.ca)?)])?;
            remove(&next.ca).map(|()| RotationStep::Completed)
        } else {
            Err(unfit(
                &next.ca_key,
                "the new CA key is missing: step 1 created it beside the old CA key; copy it \
                 to this path",
            ))
        }
    }

    fn announce(&self, next: &Files) -> Result<(), CertificateError> {
        if !next.ca_key.exists() {
            let authority = generate_authority(self.program)?;
            let key = authority.issuer.key().serialize_pem();
            self.replace(&[(&next.ca, authority.ca_pem()), (&next.ca_key, key.as_bytes())])?;
        }
        let (old, new) = (read(&self.ca)?, Authority::read(next)?);
        self.replace(&[(&self.ca, &[old.trim_ascii_end(), b"\n", new.ca_pem()].concat())])
    }

    fn switch(&self, next: &Files) -> Result<(), CertificateError> {
        if self.ca_key.exists() {
            // Only the key of a trusted authority is overwritten.
            Authority::read(self)?;
        }
        let issued = Authority::read(next)?.issue(&names_in(&read(&self.cert)?)?)?;
        self.replace(&[
            (&self.cert, &issued.cert_pem),
            (&self.key, &issued.key_pem),
            (&self.ca_key, &read(&next.ca_key)?),
        ])?;
        remove(&next.ca_key)
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::certs;
    use crate::certs::tls;
    use crate::program::EXAMPLE;

    #[test]
    fn in_three_steps_each_certificate_is_trusted_by_the_files_before_and_after() {
        let directory = tempfile::tempdir().unwrap();
        let files = Files::of(EXAMPLE, directory.path());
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
        assert_eq!(certificates(&files.ca).unwrap().len(), 1);
        assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 4, "nothing is left behind");
        // The new authority can issue certificates, too.
        files.renew(&[]).unwrap();
    }

    #[test]
    fn neither_a_second_authority_nor_a_mistyped_key_skips_a_step() {
        let directory = tempfile::tempdir().unwrap();
        let files = Files::of(EXAMPLE, directory.path());
        files.initialise(&[]).unwrap();
        let other = generate_authority(EXAMPLE).unwrap();
        fs::write(&files.ca, [&read(&files.ca).unwrap(), other.ca_pem()].concat()).unwrap();
        assert_eq!(files.rotate().unwrap(), RotationStep::Announced);
        for mistyped in ["elsewhere/ca.key", "node.key"] {
            Files { ca_key: directory.path().join(mistyped), ..files.clone() }
                .rotate()
                .unwrap_err();
        }
        assert_eq!(files.rotate().unwrap(), RotationStep::Switched);
    }
}
