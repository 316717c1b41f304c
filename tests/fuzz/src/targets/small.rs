//! Datagrams of the discovery, and the names in a manager's certificate.

pub(crate) fn udp_run(bytes: &[u8]) -> bool {
    raft_core_net::discovery::fuzzing::datagram(bytes)
}

pub(crate) fn udp_seeds() -> Vec<Vec<u8>> {
    let datagrams = [
        r#"{"action":"discover"}"#,
        r#"{"action":"discover","pad":"0000000000000000000000000000"}"#,
        r#"{"status":"active"}"#,
        r#"{"status":"active","port":443,"cluster":"c1"}"#,
    ];
    datagrams.map(Vec::from).to_vec()
}

pub(crate) fn certificate_run(bytes: &[u8]) -> bool {
    telegraph_service::internal::fuzzing::certificate(bytes)
}

/// Returns the outline of a certificate with a host name, an address and a name of another kind.
pub(crate) fn certificate_seeds() -> Vec<Vec<u8>> {
    let der = |tag: u8, parts: &[&[u8]]| {
        let content = parts.concat();
        [&[tag, content.len() as u8][..], &content].concat()
    };
    let names = [der(0x82, &[b"host"]), der(0x87, &[&[192, 0, 2, 1]]), der(0x81, &[b"a@b"])];
    let names = der(4, &[&der(0x30, &[&names.concat()])]);
    let extension = der(0x30, &[&der(6, &[&[0x55, 0x1d, 0x11]]), &der(1, &[&[0xff]]), &names]);
    let extensions = der(0xa3, &[&der(0x30, &[&extension])]);

    let version = der(0xa0, &[&der(2, &[&[2]])]);
    let serial = der(2, &[&[1]]);
    let ed25519 = der(0x30, &[&der(6, &[&[0x2b, 0x65, 0x70]])]);
    let nobody = der(0x30, &[]);
    let dates = der(0x30, &[&der(0x17, &[b"270101000000Z"]).repeat(2)]);
    let bits = der(3, &[&[0, 1]]);
    let key = der(0x30, &[&ed25519, &bits]);
    let signed = [version, serial, ed25519.clone(), nobody.clone(), dates, nobody, key, extensions];
    vec![der(0x30, &[&der(0x30, &[&signed.concat()]), &ed25519, &bits])]
}
