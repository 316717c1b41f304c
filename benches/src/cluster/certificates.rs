//! Certificates created for a single run.

use std::net::{IpAddr, Ipv4Addr};

use raft_core::Tls;
use rcgen::{
    BasicConstraints, CertificateParams, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair, SanType,
};

/// Creates an authority, and one certificate (P-256) for all members and clients. It is valid for
/// the DNS name `name` and for loopback.
pub fn credentials(name: &str) -> Result<Tls, rcgen::Error> {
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
    Ok(Tls {
        ca_pem: ca.pem().into_bytes(),
        cert_pem: member.signed_by(&key, &issuer)?.pem().into_bytes(),
        key_pem: key.serialize_pem().into_bytes(),
        server_name: name.to_owned(),
        files: None,
    })
}
