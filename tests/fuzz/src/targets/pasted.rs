//! Values that people type or paste.

use raft_core_base::input::pasted::{Pasted, unquote};
use raft_core_base::input::{Host, duration, fingerprint, hex_code};
use telegraph_circuit::Proxy;

/// A code or a fingerprint that is found is in the text. An address is harmless, and is read again
/// as it is written.
pub(crate) fn run(bytes: &[u8]) -> bool {
    let Ok(text) = str::from_utf8(bytes) else { return false };
    let pasted = Pasted::new(text);
    assert!(!pasted.joined().contains(char::is_whitespace) && text.contains(unquote(text)));
    let digits = fingerprint(text).map(|it| it.map(|byte| format!("{byte:02x}")).concat());
    let values = [digits, hex_code(text)];
    for value in values.iter().flatten() {
        assert!(pasted.symbols().contains(value.as_str()), "a value is made up");
    }
    let host = Host::parse(text).map(|it| it.address(1));
    assert_eq!(host.as_deref().and_then(Host::parse).map(|it| it.address(2)), host);
    let addresses = [host, text.parse::<Proxy>().ok().map(|it| it.address().to_owned())];
    for address in addresses.iter().flatten() {
        assert!(!address.contains(|it: char| it.is_control() || "/@ ".contains(it)), "{address:?}");
    }
    let is_amount = duration(text).is_some() | raft_core_base::input::bytes(text).is_some();
    is_amount || values.iter().chain(&addresses).any(Option::is_some)
}

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let labelled = format!("sha256 Fingerprint={}", ["FA"; 32].join(":"));
    let texts = [
        labelled.as_str(),
        "> Use &quot;0123456789abcdef\r\n> 01234567\u{200b}89ABCDE%46&quot; now",
        "https://[2001:db8::1]:443/",
        "http://me:p%40ss@proxy.example:3128",
        "1 hour 30 minutes",
        "20 MB",
        "48MiB",
    ];
    texts.map(Vec::from).to_vec()
}
