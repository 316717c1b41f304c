//! Names in a certificate, read from its subject alternative name extension (RFC 5280, 4.2.1.6).

use std::net::IpAddr;

use x509_parser::error::X509Error;
use x509_parser::extensions::GeneralName;
use x509_parser::parse_x509_certificate;

/// Returns the DNS names and IP addresses of a certificate in DER. Other kinds of names are left
/// out; nodes' certificates have none. Fails if the input is not a certificate.
pub fn read(certificate: &[u8]) -> Result<Vec<String>, X509Error> {
    let (_, certificate) = parse_x509_certificate(certificate)?;
    let Some(names) = certificate.subject_alternative_name()? else { return Ok(Vec::new()) };
    Ok(names.value.general_names.iter().filter_map(host).collect())
}

fn host(name: &GeneralName<'_>) -> Option<String> {
    match *name {
        GeneralName::DNSName(name) => Some(name.to_owned()),
        GeneralName::IPAddress(bytes) => {
            let v4 = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
            let ip = v4.or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from));
            Some(ip.ok()?.to_string())
        }
        _ => None,
    }
}
