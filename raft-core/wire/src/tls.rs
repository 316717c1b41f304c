//! TLS credentials of members and clients.

use std::path::{Path, PathBuf};
use std::{fmt, io};

/// TLS credentials of a member or a client. A certificate that this authority has signed is a
/// member's if it is valid for `server_name`, and otherwise a remote client's.
///
/// Credentials from [`Tls::from_files`] are renewed by replacing the files: members and clients
/// check for newer ones while they run. Credentials created from bytes are never reloaded.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Tls {
    /// PEM of the cluster's private certificate authority.
    pub ca_pem: Vec<u8>,
    /// PEM of the certificate to present, including its chain.
    pub cert_pem: Vec<u8>,
    /// PEM of the certificate's private key, PKCS#8.
    pub key_pem: Vec<u8>,
    /// DNS name in every member's certificate, independent of the member's address.
    pub server_name: String,
    /// Files to reload from: authority, certificate and key. `None` disables reloading.
    pub files: Option<[PathBuf; 3]>,
}

impl Tls {
    /// Reads the credentials from PEM files: the authority's certificate, the certificate to
    /// present with its chain, and its key. Blocks.
    ///
    /// An error names the file that cannot be read. The contents are validated only when the
    /// credentials are used.
    pub fn from_files(
        ca: impl AsRef<Path>,
        cert: impl AsRef<Path>,
        key: impl AsRef<Path>,
        server_name: impl Into<String>,
    ) -> io::Result<Tls> {
        let files = [ca.as_ref(), cert.as_ref(), key.as_ref()].map(Path::to_owned);
        let server_name = server_name.into();
        Tls { server_name, files: Some(files), ..Tls::default() }.read_again()
    }

    /// Reads the files again; returns a copy if there are none. Blocks.
    ///
    /// An error names the file that cannot be read. If the files are being replaced one after the
    /// other, the result may mix old and new ones that do not match.
    pub fn read_again(&self) -> io::Result<Tls> {
        let Some([ca, cert, key]) = &self.files else { return Ok(self.clone()) };
        Ok(Tls { ca_pem: read(ca)?, cert_pem: read(cert)?, key_pem: read(key)?, ..self.clone() })
    }
}

impl fmt::Debug for Tls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Tls").field("server_name", &self.server_name).finish_non_exhaustive()
    }
}

fn read(path: &Path) -> io::Result<Vec<u8>> {
    let named =
        |error: io::Error| io::Error::new(error.kind(), format!("{}: {error}", path.display()));
    raft_core_base::disk::text::read_pem(path).map_err(named)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn credentials_come_from_files_and_a_missing_one_is_named() {
        let directory = tempfile::tempdir().unwrap();
        let path = |name: &str| directory.path().join(name);
        for name in ["ca", "cert", "key"] {
            fs::write(path(name), name).unwrap();
        }
        let tls = Tls::from_files(path("ca"), path("cert"), path("key"), "cluster").unwrap();
        assert_eq!((&*tls.cert_pem, &*tls.server_name), (&b"cert"[..], "cluster"));
        fs::write(path("cert"), "newer").unwrap();
        assert_eq!(tls.read_again().unwrap().cert_pem, b"newer");
        let of_bytes = Tls { files: None, ..tls };
        assert_eq!(of_bytes.read_again().unwrap(), of_bytes);
        let error = Tls::from_files(path("ca"), path("gone"), path("key"), "cluster").unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::NotFound);
        assert!(error.to_string().contains("gone"));
    }
}
