//! Names in a certificate, read from its subject alternative name extension (RFC 5280, 4.2.1.6).

use std::net::IpAddr;

use yasna::{ASN1Result, BERReader, BERReaderSeq, Tag};

/// Object identifier of the extension, 2.5.29.17.
const ALTERNATIVE_NAMES: [u64; 4] = [2, 5, 29, 17];

/// Returns the DNS names and IP addresses of a certificate in DER. Other kinds of names are left
/// out; nodes' certificates have none. Fails if the input is not a certificate.
pub fn read(certificate: &[u8]) -> ASN1Result<Vec<String>> {
    let found = yasna::parse_der(certificate, |certificate| {
        certificate.read_sequence(|parts| {
            let extensions = parts.next().read_sequence(extensions)?;
            let (_algorithm, _signature) = (parts.next().read_der()?, parts.next().read_der()?);
            Ok(extensions.into_iter().find(|(name, _)| *name == ALTERNATIVE_NAMES))
        })
    })?;
    let Some((_, names)) = found else { return Ok(Vec::new()) };
    let names = yasna::parse_der(&names, |names| names.collect_sequence_of(name))?;
    Ok(names.into_iter().flatten().collect())
}

/// Reads the names and values of all extensions, which are the last field of the signed part.
fn extensions(fields: &mut BERReaderSeq<'_, '_>) -> ASN1Result<Vec<(Vec<u64>, Vec<u8>)>> {
    let last = Tag::context(3);
    while fields.next().lookahead_tag()? != last {
        fields.next().read_der()?;
    }
    fields.next().read_tagged(last, |all| all.collect_sequence_of(extension))
}

fn extension(extension: BERReader<'_, '_>) -> ASN1Result<(Vec<u64>, Vec<u8>)> {
    extension.read_sequence(|parts| {
        let name = parts.next().read_oid()?;
        let _is_critical = parts.read_optional(|critical| critical.read_bool())?;
        Ok((name.components().clone(), parts.next().read_bytes()?))
    })
}

fn name(name: BERReader<'_, '_>) -> ASN1Result<Option<String>> {
    let kind = name.lookahead_tag()?;
    if kind != Tag::context(2) && kind != Tag::context(7) {
        return name.read_der().map(|_| None);
    }
    let bytes = name.read_tagged_implicit(kind, |name| name.read_bytes())?;
    if kind == Tag::context(2) {
        return Ok(String::from_utf8(bytes).ok());
    }
    let v4 = <[u8; 4]>::try_from(bytes.as_slice()).map(IpAddr::from);
    let ip = v4.or_else(|_| <[u8; 16]>::try_from(bytes.as_slice()).map(IpAddr::from));
    Ok(ip.ok().map(|ip| ip.to_string()))
}
