//! Lines of the client's control socket, typed lines, and texts that people pass to each other.

use std::fmt::{Debug, Display};
use std::str::FromStr;

use peer_messaging::file::safe_name;
use peer_messaging::link::ContactLink;
use peer_messaging::{MessageId, RecoveryCode};
use raft_core_net::discovery::AddressRange;
use telegraph_interface::fuzzing as client;
use telegraph_proto::account::{AccountId, DeviceId, Username};

use crate::people::{BOB, CLUSTER};

pub(crate) fn control_run(bytes: &[u8]) -> bool {
    client::control_line(bytes)
}

pub(crate) fn control_seeds() -> Vec<Vec<u8>> {
    let lines = [
        r#"{"command":"send","to":"bob","text":"a","reply":3,"wait":"read","timeout_ms":5}"#,
        r#"{"command":"read","with":"bob","page":{"around":4},"limit":10}"#,
        r#"{"command":"search","words":["a"],"with":"bob","since_unix_ms":1,"before":2}"#,
        r#"{"command":"conversation","whom":"bob","nickname":"B","mute":true}"#,
        r#"{"command":"edit","message":"0102","text":"b","markdown":true}"#,
        r#"{"command":"export","path":"/a","format":"age","passphrase":"p"}"#,
        r#"{"command":"shown","numbers":[1,2]}"#,
        r#"{"command":"verify","whom":"bob","number":"123"}"#,
        r#"{"command":"files","action":null}"#,
        r#"{"command":"subscribe","after":1}"#,
        r#"{"kind":"subscribed","cursor":1}"#,
        r#"{"kind":"hits","messages":[],"next":1}"#,
    ];
    lines.map(Vec::from).to_vec()
}

pub(crate) fn line_run(bytes: &[u8]) -> bool {
    client::typed_line(&String::from_utf8_lossy(bytes))
}

pub(crate) fn line_seeds() -> Vec<Vec<u8>> {
    let lines = [
        "@bob hello",
        "/reply #3 yes",
        "/edit 3 no",
        "/read bob",
        "/timer bob 2h",
        "/search \"a b\" --since 2026-02-28 --limit 5",
        "/conversation bob --mute on --nickname B",
        "/retention --messages 4w",
        "/files pause 3",
    ];
    lines.map(Vec::from).to_vec()
}

/// Reads a text as everything that it could be. A file name is one harmless part of a path.
pub(crate) fn text_run(bytes: &[u8]) -> bool {
    let Ok(text) = str::from_utf8(bytes) else { return false };
    client::text(text);
    round_trip::<ContactLink>(text);
    round_trip::<Username>(text);
    round_trip::<AccountId>(text);
    round_trip::<DeviceId>(text);
    round_trip::<MessageId>(text);
    round_trip::<AddressRange>(text);
    let _ = RecoveryCode::parse(text);
    raft_core_net::discovery::fuzzing::address(text);
    let name = safe_name(text);
    assert!((1..=255).contains(&name.len()) && !name.starts_with(['.', '-']), "{name:?}");
    assert!(!name.contains(|it: char| it == '/' || it == '\\' || it.is_control()), "{name:?}");
    true
}

fn round_trip<T: FromStr + Display + PartialEq + Debug>(text: &str) {
    if let Ok(value) = text.parse::<T>() {
        assert_eq!(value.to_string().parse().ok(), Some(value));
    }
}

pub(crate) fn text_seeds() -> Vec<Vec<u8>> {
    let username = Username::parse(BOB.name).expect("it is a username");
    let link = ContactLink { username, public_key: BOB.public_key, cluster_id: CLUSTER };
    let texts = [
        &link.to_string(),
        &BOB.id.to_string(),
        "01020304-0506-7000-8000-000000000001",
        "0123-4567-89AB-CDEF-GHJK-MNPQ-RSTV-WXYZ",
        "192.0.2.0/24",
        "192.0.2.1-192.0.2.9",
        "[2001:db8::1]:443",
        "../con.señal.txt",
        "**a** _b_ ~~c~~ `d`\n\n\n\n\n> e\u{202e}",
    ];
    texts.map(Vec::from).to_vec()
}

pub(crate) fn invitation_run(bytes: &[u8]) -> bool {
    client::invitation(bytes)
}

/// Returns a link, and the fields of a person's and of an operator's link.
pub(crate) fn invitation_seeds() -> Vec<Vec<u8>> {
    let values: [&[u8]; 5] =
        [BOB.name.as_bytes(), BOB.public_key.as_bytes(), &CLUSTER, b"example.org:8000", &[1; 32]];
    let field = |(it, tag): (&[u8], u8)| [&[(tag << 3) | 2, it.len() as u8], it].concat();
    let link = include_bytes!("../../../../peer-messaging/golden/invitation.txt");
    let fields = Vec::from_iter(values.into_iter().zip(1..).map(field));
    vec![link.to_vec(), fields.concat(), fields[2..].concat()]
}
