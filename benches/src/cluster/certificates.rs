//! Certificates created for a single run.

use std::net::{IpAddr, Ipv4Addr};

use rcgen::{
    BasicConstraints, CertificateParams, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair, SanType,
};

/// One certificate (P-256) for both members and clients, and the authority that signed it, as PEM.
#[derive(Clone, Debug)]
pub struct Certificates {
    /// Certificate of the authority.
    pub ca: Vec<u8>,
    /// Certificate of the members.
    pub cert: Vec<u8>,
    /// Key of the members' certificate.
    pub key: Vec<u8>,
}

impl Certificates {
    /// Creates certificates for the DNS name `name` and for loopback.
    pub fn make(name: &str) -> Result<Certificates, rcgen::Error> {
        let mut authority = CertificateParams::new(Vec::new())?;
        authority.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let authority_key = KeyPair::generate()?;
        let ca = authority.self_signed(&authority_key)?;
        let issuer = Issuer::new(authority, authority_key);
        let key = KeyPair::generate()?;
        let mut member = CertificateParams::new(vec![name.to_owned()])?;
        // etcd compares the certificate with the address it was given.
        member.subject_alt_names.push(SanType::IpAddress(IpAddr::V4(Ipv4Addr::LOCALHOST)));
        member.extended_key_usages =
            vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        Ok(Certificates {
            ca: ca.pem().into_bytes(),
            cert: member.signed_by(&key, &issuer)?.pem().into_bytes(),
            key: key.serialize_pem().into_bytes(),
        })
    }
}
