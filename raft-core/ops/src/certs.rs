//! The cluster's private certificate authority, and the single certificate that all nodes share.
//!
//! In this version, one stolen node key compromises the whole cluster: its holder can speak as
//! any node. Keep `ca.key` off the nodes. They need only the other three files.

pub mod names;
pub mod rotation;
pub mod tls;
mod writing;

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::path::{Path, PathBuf};
use std::{fs, io};

use jiff::tz::TimeZone;
use raft_core::Tls;
use raft_core_base::disk::{Disk as _, RealDisk, text};
use raft_core_wire::rpc::tls::CallerTls;
use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose, PKCS_ECDSA_P256_SHA256, SanType, SigningKey as _,
};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use sha2::{Digest, Sha256};

use crate::clock;
use crate::program::Program;

/// Years until the authority expires.
const AUTHORITY_YEARS: i32 = 20;
/// Years until a certificate expires. Long enough not to surprise operators, because there is no
/// automatic renewal yet.
const CERTIFICATE_YEARS: i32 = 10;
/// Longest name of a client, which is the limit of a common name (RFC 5280, appendix A.1).
const CLIENT_NAME_BYTES: usize = 64;

/// Error of creating, reading or renewing certificates.
#[derive(Debug, thiserror::Error)]
pub enum CertificateError {
    /// A host is neither a DNS name nor an IP address.
    #[error(
        "cannot issue the certificate: {0:?} is neither a host name nor an IP address; give one \
         without a scheme or port"
    )]
    Host(String),
    /// The name of a client does not suit a certificate and its files.
    #[error(
        "cannot issue the certificate: {0:?} is no name for a client; use 1 to 64 letters, digits \
         or the characters - . _"
    )]
    ClientName(String),
    /// A file exists already. Authorities are never overwritten.
    #[error("{} exists already, and is never overwritten: choose another directory", .0.display())]
    Exists(PathBuf),
    /// A file cannot be read or written.
    #[error("{}: {source}", path.display())]
    Io {
        /// The file.
        path: PathBuf,
        /// Error from the operating system.
        source: io::Error,
    },
    /// The authority was made by another program. Certificates that this program signs with its key
    /// would not be trusted, because they name another issuer.
    #[error(
        "the CA {} was made by another program: use that program to issue the certificate",
        .0.display()
    )]
    Foreign(PathBuf),
    /// The input is not a PEM certificate.
    #[error("the input is not a PEM certificate; use a file with a BEGIN CERTIFICATE line")]
    NotACertificate,
    /// Generating or signing failed.
    #[error(
        "failed to generate or sign a certificate: {0}; check the host names and the CA's key file"
    )]
    Generate(#[from] rcgen::Error),
}

/// Private authority that can sign certificates.
pub struct Authority {
    program: Program,
    cert_pem: String,
    issuer: Issuer<'static, KeyPair>,
}

impl std::fmt::Debug for Authority {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Authority(…)")
    }
}

/// Creates a new authority: a P-256 key and its self-signed certificate.
pub fn generate_authority(program: Program) -> Result<Authority, CertificateError> {
    let key = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)?;
    let params = authority_params(program);
    let cert_pem = params.self_signed(&key)?.pem();
    Ok(Authority { program, cert_pem, issuer: Issuer::new(params, key) })
}

fn authority_params(program: Program) -> CertificateParams {
    let mut params = CertificateParams::default();
    params.distinguished_name.push(DnType::CommonName, program.authority);
    // It signs nodes' certificates, never another authority's.
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    valid_for(&mut params, AUTHORITY_YEARS);
    params
}

impl Authority {
    /// Reads an authority from `ca` and `ca_key`.
    pub fn read(files: &Files) -> Result<Authority, CertificateError> {
        let key = PrivateKeyDer::from_pem_slice(&read(&files.ca_key)?).ok();
        let key = key.and_then(|key| KeyPair::try_from(&key).ok());
        let no_key = "it holds no usable private key; expected unencrypted PEM";
        let key = key.ok_or_else(|| unfit(&files.ca_key, no_key))?;
        if !certificates(&files.ca)?.iter().any(|it| contains(it, key.public_key_raw())) {
            let why = format!("it is not the key of a CA in {}", files.ca.display());
            return Err(unfit(&files.ca_key, &why));
        }
        let cert_pem = String::from_utf8_lossy(&read(&files.ca)?).into_owned();
        Ok(Authority {
            program: files.program,
            cert_pem,
            issuer: Issuer::new(authority_params(files.program), key),
        })
    }

    /// The authority's certificate.
    pub fn ca_pem(&self) -> &[u8] {
        self.cert_pem.as_bytes()
    }

    /// Signs a message with the authority's key. The signature is empty if that fails.
    pub fn sign(&self, message: &[u8]) -> Vec<u8> {
        self.issuer.key().sign(message).unwrap_or_default()
    }

    /// Issues the nodes' certificate for the program's name, `localhost`, the loopback addresses
    /// and `hosts` (DNS names or IP addresses). It is valid for both servers and clients.
    pub fn issue(&self, hosts: &[String]) -> Result<Tls, CertificateError> {
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::CommonName, self.program.name);
        params.subject_alt_names = vec![
            dns_name(self.program.name)?,
            dns_name("localhost")?,
            SanType::IpAddress(IpAddr::V4(Ipv4Addr::LOCALHOST)),
            SanType::IpAddress(IpAddr::V6(Ipv6Addr::LOCALHOST)),
        ];
        for host in hosts {
            let name = match host.parse() {
                Ok(ip) => SanType::IpAddress(ip),
                Err(_) => dns_name(host)?,
            };
            if !params.subject_alt_names.contains(&name) {
                params.subject_alt_names.push(name);
            }
        }
        params.extended_key_usages =
            vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        self.certify(params)
    }

    /// Issues the certificate of a remote client. It has no DNS name, so it can never pass for a
    /// node's, whatever the `name` is.
    pub fn issue_client(&self, name: &str) -> Result<Tls, CertificateError> {
        if !is_plain(name, CLIENT_NAME_BYTES) {
            return Err(CertificateError::ClientName(name.into()));
        }
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::CommonName, name);
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
        self.certify(params)
    }

    /// Creates a key, and signs a certificate for it.
    fn certify(&self, mut params: CertificateParams) -> Result<Tls, CertificateError> {
        let key = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)?;
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.use_authority_key_identifier_extension = true;
        valid_for(&mut params, CERTIFICATE_YEARS);
        let cert_pem = params.signed_by(&key, &self.issuer)?.pem();
        Ok(Tls {
            server_name: self.program.name.into(),
            files: None,
            ca_pem: self.cert_pem.clone().into_bytes(),
            cert_pem: cert_pem.into_bytes(),
            key_pem: key.serialize_pem().into_bytes(),
        })
    }
}

/// The files of a certificate directory.
#[derive(Debug, Clone)]
pub struct Files {
    pub program: Program,
    /// The authority's certificate, for nodes and all clients.
    pub ca: PathBuf,
    /// The authority's key, only for the issuer of certificates.
    pub ca_key: PathBuf,
    /// The nodes' certificate.
    pub cert: PathBuf,
    /// The nodes' key.
    pub key: PathBuf,
}

impl Files {
    /// Returns the paths of `ca.pem`, `ca.key`, `NOUN.pem` and `NOUN.key` in a directory. The
    /// authority's key may also be kept elsewhere.
    pub fn of(program: Program, directory: &Path) -> Self {
        Self {
            program,
            ca: directory.join("ca.pem"),
            ca_key: directory.join("ca.key"),
            cert: directory.join(program.noun).with_extension("pem"),
            key: directory.join(program.noun).with_extension("key"),
        }
    }

    /// Creates an authority and a certificate for `hosts`, and writes them to files. Only their
    /// owner can read the keys. Fails with [`CertificateError::Exists`] if any of the files exists.
    pub fn initialise(&self, hosts: &[String]) -> Result<(), CertificateError> {
        for path in [&self.ca, &self.ca_key, &self.cert, &self.key] {
            if path.symlink_metadata().is_ok() {
                return Err(CertificateError::Exists(path.clone()));
            }
        }
        let authority = generate_authority(self.program)?;
        let credentials = authority.issue(hosts)?;
        for directory in [&self.ca_key, &self.ca].into_iter().filter_map(|path| path.parent()) {
            let made = RealDisk.create_dir(directory);
            made.map_err(|source| CertificateError::Io { path: directory.into(), source })?;
        }
        // In this order, each file is shown to be this call's by the one before it.
        self.replace(&[
            (&self.unfinished_ca(), &credentials.ca_pem),
            (&self.cert, &credentials.cert_pem),
            (&self.key, &credentials.key_pem),
            (&self.ca_key, authority.issuer.key().serialize_pem().as_bytes()),
        ])?;
        rename(&self.unfinished_ca(), &self.ca)
    }

    fn replace(&self, files: &[(&Path, &[u8])]) -> Result<(), CertificateError> {
        writing::replace_all(files).map_err(|(path, source)| at(path)(source))
    }

    /// Returns the name that the authority's certificate has until its key is stored.
    fn unfinished_ca(&self) -> PathBuf {
        self.ca.with_added_extension("unfinished")
    }

    /// Works like [`Files::initialise`], but keeps the files that nodes need if they exist. What
    /// an interrupted call has left is completed, or replaced if it has no authority yet.
    pub fn initialise_if_missing(&self, hosts: &[String]) -> Result<(), CertificateError> {
        let begun = Files { ca: self.unfinished_ca(), ..self.clone() };
        if !self.ca.exists() && Authority::read(&begun).is_ok() {
            rename(&self.unfinished_ca(), &self.ca)?;
        }
        if self.ca.exists() && self.cert.exists() && self.key.exists() {
            return Ok(());
        }
        if !self.ca.exists() && !self.ca_key.exists() {
            let is_pair = || begun.read().is_ok_and(|all| tls::server_config(&all).is_ok());
            let is_own = begun.is_issued().unwrap_or(false) && (!self.key.exists() || is_pair());
            for path in [&self.key, &self.cert].into_iter().filter(|path| path.exists()) {
                if !is_own {
                    let why = format!("it is missing: supply it, or move {} away", path.display());
                    return Err(unfit(&self.ca, &why));
                }
                remove(path)?;
            }
        }
        self.initialise(hosts)
    }

    /// Returns `true` if the authority has issued the nodes' certificate.
    fn is_issued(&self) -> Result<bool, CertificateError> {
        let (ca_pem, cert_pem) = (read(&self.ca)?, read(&self.cert)?);
        let (key_pem, server_name) = (Vec::new(), self.program.name.into());
        Ok(tls::is_trusted(&Tls { ca_pem, cert_pem, key_pem, server_name, files: None }))
    }

    /// Replaces the nodes' certificate and its key. The new certificate is valid for all names
    /// of the old one and for `hosts`.
    ///
    /// The authority must have been created by [`Files::initialise`]. Otherwise this fails with
    /// [`CertificateError::Foreign`]. Fails with [`CertificateError::NotACertificate`] if the old
    /// file is not a certificate.
    pub fn renew(&self, hosts: &[String]) -> Result<(), CertificateError> {
        let mut names = match self.cert.exists() {
            true => names_in(&read(&self.cert)?)?,
            false => Vec::new(),
        };
        names.extend_from_slice(hosts);
        let renewed = Authority::read(self)?.issue(&names)?;
        if !tls::is_trusted(&renewed) {
            return Err(CertificateError::Foreign(self.ca.clone()));
        }
        self.replace(&[(&self.cert, &renewed.cert_pem), (&self.key, &renewed.key_pem)])
    }

    /// Writes a certificate and a key for a remote client beside the authority's certificate, and
    /// returns their paths. They replace earlier ones of that name. Fails like [`Files::renew`] if
    /// another program has made the authority.
    pub fn issue_client(&self, name: &str) -> Result<[PathBuf; 2], CertificateError> {
        let issued = Authority::read(self)?.issue_client(name)?;
        if CallerTls::new(&issued).is_err() {
            return Err(CertificateError::Foreign(self.ca.clone()));
        }

        // With the prefix, no name can replace a file of the authority or of the nodes.
        let cert = self.ca.with_file_name(format!("client-{name}.pem"));
        let key = self.ca.with_file_name(format!("client-{name}.key"));
        self.replace(&[(&cert, &issued.cert_pem), (&key, &issued.key_pem)])?;
        Ok([cert, key])
    }

    /// Reads the files that a node needs, but not the authority's key. The node will also
    /// look for renewed files at the same paths.
    pub fn read(&self) -> Result<Tls, CertificateError> {
        Ok(Tls {
            ca_pem: read(&self.ca)?,
            cert_pem: read(&self.cert)?,
            key_pem: read(&self.key)?,
            server_name: self.program.name.into(),
            files: Some([&self.ca, &self.cert, &self.key].map(PathBuf::clone)),
        })
    }
}

/// Returns the certificates in a PEM text, without anything else that it may contain.
pub fn certificates_in(pem: &str) -> String {
    let mut is_inside = false;
    let kept = pem.lines().filter(|line| {
        is_inside |= line.contains("-----BEGIN CERTIFICATE-----");
        let is_kept = is_inside;
        is_inside &= !line.contains("-----END CERTIFICATE-----");
        is_kept
    });
    kept.flat_map(|line| [line, "\n"]).collect()
}

/// Returns the SHA-256 of the first certificate in a PEM text, as 64 hexadecimal digits. Users
/// compare it before they trust an authority.
pub fn fingerprint(pem: &[u8]) -> Result<String, CertificateError> {
    let certificate = CertificateDer::from_pem_slice(pem);
    let certificate = certificate.map_err(|_| CertificateError::NotACertificate)?;
    Ok(hex::encode(Sha256::digest(&certificate)))
}

/// Returns the DNS names and IP addresses in the first certificate of a PEM text.
fn names_in(pem: &[u8]) -> Result<Vec<String>, CertificateError> {
    let certificate = CertificateDer::from_pem_slice(pem);
    let certificate = certificate.map_err(|_| CertificateError::NotACertificate)?;
    names::read(&certificate).map_err(|_| CertificateError::NotACertificate)
}

fn dns_name(host: &str) -> Result<SanType, CertificateError> {
    let is_valid = is_plain(host, 253);
    let name = host.try_into().map_err(|_| CertificateError::Host(host.into()))?;
    if is_valid { Ok(SanType::DnsName(name)) } else { Err(CertificateError::Host(host.into())) }
}

fn is_plain(name: &str, max_bytes: usize) -> bool {
    (1..=max_bytes).contains(&name.len())
        && name.bytes().all(|b| b.is_ascii_alphanumeric() || b"-._".contains(&b))
}

/// Sets the validity period. It begins yesterday, so that a slow clock accepts the certificate.
fn valid_for(params: &mut CertificateParams, years: i32) {
    let yesterday = clock::utc(clock::unix_ms().saturating_sub(86_400_000));
    let yesterday = TimeZone::UTC.to_datetime(yesterday);
    let year = i32::from(yesterday.year());
    let month = yesterday.month().cast_unsigned();
    let day = yesterday.day().cast_unsigned();

    params.not_before = rcgen::date_time_ymd(year, month, day);
    // Every month of every year has a 28th day.
    params.not_after = rcgen::date_time_ymd(year + years, month, day.min(28));
}

fn read(path: &Path) -> Result<Vec<u8>, CertificateError> {
    text::read_pem(path).map_err(at(path))
}

/// Returns the certificates in a file: at least one.
fn certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, CertificateError> {
    let all: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(&read(path)?).collect();
    all.ok().filter(|all| !all.is_empty()).ok_or_else(|| unfit(path, "not a PEM certificate"))
}

fn contains(certificate: &[u8], part: &[u8]) -> bool {
    certificate.windows(part.len()).any(|found| found == part)
}

fn remove(path: &Path) -> Result<(), CertificateError> {
    raft_core_base::disk::remove(&RealDisk, path).map_err(at(path))
}

fn at(path: &Path) -> impl Fn(io::Error) -> CertificateError {
    |source| CertificateError::Io { path: path.into(), source }
}

fn unfit(path: &Path, why: &str) -> CertificateError {
    at(path)(io::Error::new(io::ErrorKind::InvalidInput, why))
}

/// Renames a file within its directory, durably.
fn rename(from: &Path, to: &Path) -> Result<(), CertificateError> {
    let renamed = fs::rename(from, to).and_then(|()| RealDisk.sync_dir(to.parent().unwrap_or(to)));
    renamed.map_err(|source| CertificateError::Io { path: from.into(), source })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::program::EXAMPLE;
    use std::os::unix::fs::PermissionsExt;

    #[test]
    fn keys_are_their_owners_alone_and_nothing_is_overwritten() {
        let directory = tempfile::tempdir().unwrap();
        let directory = directory.path().join("certs");
        let files = Files::of(EXAMPLE, &directory);
        files.initialise(&["node-1".into()]).unwrap();
        let mode = |path: &Path| fs::metadata(path).unwrap().permissions().mode() & 0o777;
        assert_eq!(mode(&files.key), 0o600);
        assert_eq!(mode(&files.ca_key), 0o600);
        assert_eq!(mode(&directory), 0o700);
        let again = files.initialise(&[]);
        assert!(matches!(again, Err(CertificateError::Exists(_))), "{again:?}");

        let before = files.read().unwrap();
        files.initialise_if_missing(&[]).unwrap();
        assert!(files.read().unwrap() == before);
        fs::remove_file(&files.ca).unwrap();
        let kept = files.initialise_if_missing(&[]);
        assert!(matches!(kept, Err(CertificateError::Exists(_))), "an authority is lost");
        fs::remove_file(&files.ca_key).unwrap();
        let supplied = files.initialise_if_missing(&[]).unwrap_err().to_string();
        assert!(supplied.contains("ca.pem: it is missing"), "{supplied}");
        assert_eq!(fs::read(&files.key).unwrap(), before.key_pem);
        // As if the first call had been interrupted.
        fs::write(files.unfinished_ca(), before.ca_pem).unwrap();
        files.initialise_if_missing(&[]).unwrap();
        assert!(tls::is_trusted(&files.read().unwrap()));
    }

    #[test]
    fn a_renewed_certificate_is_another_one_of_the_same_authority() {
        let directory = tempfile::tempdir().unwrap();
        let directory = directory.path().join("certs");
        let files = Files::of(EXAMPLE, &directory);
        files.initialise(&[]).unwrap();
        let old = files.read().unwrap();
        files.renew(&["node-1".into()]).unwrap();
        let new = files.read().unwrap();
        assert!(new.cert_pem != old.cert_pem && new.key_pem != old.key_pem);
        assert!(new.ca_pem == old.ca_pem && tls::is_trusted(&new));
        assert_eq!(fs::read_dir(&directory).unwrap().count(), 4, "nothing is left behind");
        // Another program's authority certificate, with the same key.
        let own = KeyPair::from_pem(&fs::read_to_string(directory.join("ca.key")).unwrap());
        let foreign = CertificateParams::default().self_signed(&own.unwrap()).unwrap();
        fs::write(directory.join("ca.pem"), foreign.pem()).unwrap();
        let refused = files.renew(&[]);
        assert!(matches!(refused, Err(CertificateError::Foreign(_))), "{refused:?}");
    }

    #[test]
    fn a_renewed_certificate_keeps_all_names_and_gets_those_given() {
        let directory = tempfile::tempdir().unwrap();
        let directory = directory.path().join("certs");
        let hosts = ["node-1.example", "10.0.0.1", "2001:db8::1"].map(String::from);
        let files = Files::of(EXAMPLE, &directory);
        files.initialise(&hosts).unwrap();
        let old = files.read().unwrap();
        let mut expected = names_in(&old.cert_pem).unwrap();
        assert!(hosts.iter().all(|host| expected.contains(host)), "{expected:?}");
        for _ in 0..2 {
            files.renew(&["node-2.example".into()]).unwrap();
            let new = names_in(&files.read().unwrap().cert_pem).unwrap();
            expected.truncate(7);
            expected.push("node-2.example".into());
            assert_eq!(new, expected);
        }
        fs::write(directory.join("node.pem"), "half").unwrap();
        let refused = files.renew(&[]);
        assert!(matches!(refused, Err(CertificateError::NotACertificate)), "{refused:?}");
    }

    #[test]
    fn no_name_gives_a_client_the_name_or_the_files_of_the_nodes() {
        let directory = tempfile::tempdir().unwrap();
        let files = Files::of(EXAMPLE, directory.path());
        files.initialise(&[]).unwrap();
        let before = files.read().unwrap();

        for name in [EXAMPLE.name, "node", "ca", "ca"] {
            let [cert, key] = files.issue_client(name).unwrap();
            assert!(names_in(&fs::read(cert).unwrap()).unwrap().is_empty());
            assert_eq!(fs::metadata(key).unwrap().permissions().mode() & 0o777, 0o600);
        }
        for name in ["", "a b", "a/../node", &"a".repeat(65)] {
            let refused = files.issue_client(name);
            assert!(matches!(refused, Err(CertificateError::ClientName(_))), "{name:?}");
        }
        assert!(files.read().unwrap() == before);
    }

    #[test]
    fn the_fingerprint_is_of_the_authority_and_stable() {
        let authority = generate_authority(EXAMPLE).unwrap();
        let credentials = authority.issue(&["10.0.0.1".into(), "a.example".into()]).unwrap();
        let first = fingerprint(authority.ca_pem()).unwrap();
        assert_eq!(first.len(), 64);
        assert_eq!(first, fingerprint(&credentials.ca_pem).unwrap());
        assert_ne!(first, fingerprint(&credentials.cert_pem).unwrap());
        assert!(fingerprint(b"nothing").is_err());
    }

    #[test]
    fn a_host_that_cannot_be_one_is_refused() {
        let authority = generate_authority(EXAMPLE).unwrap();
        for host in ["", "a b", "ñ", "a/b", &"a".repeat(254)] {
            let issued = authority.issue(&[host.into()]);
            assert!(matches!(issued, Err(CertificateError::Host(_))), "{host:?}");
        }
    }

    #[test]
    fn files_from_windows_are_renewed_and_rotated_and_stay_what_they_were() {
        let directory = tempfile::tempdir().unwrap();
        let files = Files::of(EXAMPLE, directory.path());
        files.initialise(&[]).unwrap();
        let all = [&files.ca, &files.ca_key, &files.cert, &files.key];
        for path in all {
            let text = format!("\u{feff}{}fin ñ", fs::read_to_string(path).unwrap());
            let saved: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
            let target = path.with_added_extension("new");
            fs::write(&target, saved).unwrap();
            fs::set_permissions(&target, fs::Permissions::from_mode(0o640)).unwrap();
            fs::remove_file(path).unwrap();
            std::os::unix::fs::symlink(target, path).unwrap();
        }
        let former = Files { ca_key: directory.path().join("safe.key"), ..files.clone() };
        fs::copy(&files.ca_key, &former.ca_key).unwrap();
        files.renew(&[]).unwrap();
        for _ in 0..3 {
            files.rotate().unwrap();
        }
        for path in all {
            assert!(path.is_symlink());
            assert_eq!(path.metadata().unwrap().permissions().mode() & 0o777, 0o640);
        }
        let before = files.read().unwrap();
        let refused = former.renew(&[]).unwrap_err().to_string();
        assert!(refused.contains("safe.key: it is not the key"), "{refused}");
        Files { key: directory.path().join("no/key"), ..files.clone() }.renew(&[]).unwrap_err();
        assert!(files.read().unwrap() == before && tls::is_trusted(&before));
    }
}
