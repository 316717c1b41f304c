//! Push notifications in Firefox. The test is its push service, behind Caddy's TLS.

use std::io::{BufReader, Read, Write};
use std::net::TcpStream;

use aws_lc_rs::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};
use aws_lc_rs::signature::{ECDSA_P256_SHA256_FIXED, UnparsedPublicKey};
use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use serde_json::{Value, json};
use telegraph_service::testing::free_port;
use telegraph_system_tests::push::{PushRequest, PushService};
use telegraph_system_tests::remote::Host;
use telegraph_system_tests::site::password;

use super::firefox::Firefox;
use super::proxies::caddy_for;
use super::remote::site;

// The first bytes of unfragmented frames.
const TEXT: u8 = 0x81;
const PING: u8 = 0x89;
const PONG: u8 = 0x8a;

/// Firefox's WebSocket (RFC 6455) to its push service. Its messages are short JSON texts.
struct Socket(BufReader<TcpStream>);

impl Socket {
    fn accept(mut request: PushRequest) -> Self {
        let key =
            request.headers["sec-websocket-key"].clone() + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";
        let proof = STANDARD.encode(digest(&SHA1_FOR_LEGACY_USE_ONLY, key.as_bytes()));
        let head = format!(
            "HTTP/1.1 101 Switching Protocols\r\nupgrade: websocket\r\nconnection: upgrade\r\n\
             sec-websocket-protocol: push-notification\r\nsec-websocket-accept: {proof}\r\n\r\n"
        );
        request.stream.get_mut().write_all(head.as_bytes()).unwrap();
        let mut socket = Self(request.stream);
        socket.expect("hello");
        socket.send("hello", json!({ "uaid": "0".repeat(32), "status": 200, "use_webpush": true }));
        socket
    }

    fn expect(&mut self, kind: &str) -> Value {
        loop {
            let mut bytes = (&mut self.0).bytes().map(Result::unwrap);
            let mut next = || bytes.next().unwrap();
            let frame_type = next();
            let length = match next() & 0x7f {
                126 => u16::from_be_bytes([next(), next()]),
                short => short.into(),
            };
            let mask = [next(), next(), next(), next()];
            let text = Vec::from_iter((0..usize::from(length)).map(|at| next() ^ mask[at % 4]));
            // Firefox sends a ping whenever a network interface of the machine changes.
            if frame_type == PING {
                let pong = [&[PONG, length as u8], text.as_slice()].concat();
                self.0.get_mut().write_all(&pong).unwrap();
                continue;
            }
            assert_eq!(frame_type, TEXT, "{text:?}");
            let message: Value = serde_json::from_slice(&text).unwrap();
            if message["messageType"] == kind {
                return message;
            }
        }
    }

    fn send(&mut self, kind: &str, mut message: Value) {
        message["messageType"] = kind.into();
        // Spaces make each message long enough for the length of two bytes.
        let text = format!("{:126}", message.to_string());
        let frame = [&[TEXT, 126], &(text.len() as u16).to_be_bytes(), text.as_bytes()].concat();
        self.0.get_mut().write_all(&frame).unwrap();
    }
}

/// Checks a request as RFC 8292 asks a service to, with the key that the browser has named.
fn check_signature(request: &PushRequest, key: &str, origin: &str) {
    let decode = |text: &str| URL_SAFE_NO_PAD.decode(text.trim_end_matches('=')).unwrap();
    let header = request.headers["authorization"].strip_prefix("vapid t=").unwrap();
    let (token, named) = header.split_once(", k=").unwrap();
    assert_eq!(decode(named), decode(key));
    let (signed, signature) = token.rsplit_once('.').unwrap();
    let key = UnparsedPublicKey::new(&ECDSA_P256_SHA256_FIXED, decode(key));
    key.verify(signed.as_bytes(), &decode(signature)).unwrap();
    let claims: Value = serde_json::from_slice(&decode(signed.split_once('.').unwrap().1)).unwrap();
    assert_eq!(claims["aud"], origin);
    let now = telegraph_sdk::internal::unix_ms() / 1000;
    assert!((now..now + 86_400).contains(&claims["exp"].as_u64().unwrap()));
}

#[test]
#[ignore = "needs Firefox and Caddy: faces.sh"]
fn firefox_shows_a_notification_while_the_page_is_closed() {
    let site = site("en");
    let [for_client, for_browser] = [(); 2].map(|()| PushService::start());
    let [page_port, push_port] = [(); 2].map(|()| free_port());
    let [page, origin] = [page_port, push_port].map(|port| format!("https://localhost:{port}"));
    let mut host = Host::start_with(&site, &page, &[&format!("--push-services={origin}")]);
    let _proxy = caddy_for(&host, &[(page_port, host.address), (push_port, for_client.address)]);
    host.restart_trusting(&site.root.path().join("tls.pem"));

    let mut firefox = Firefox::start(&site, for_browser.address);
    let mut socket = Socket::accept(for_browser.take());
    firefox.go(&host.link("laptop"));
    firefox.submit("[name=password]", &password("alice"));
    firefox.click("#app.chatting [data-do=settings]");
    firefox.click("#push button");
    let subscription = socket.expect("register");
    let channel = &subscription["channelID"];
    let endpoint = format!("{origin}/laptop");
    socket
        .send("register", json!({ "channelID": channel, "status": 200, "pushEndpoint": endpoint }));
    let mut pass_on = |firefox: &mut Firefox, name: &str| {
        let request = for_client.take();
        check_signature(&request, subscription["key"].as_str().unwrap(), &origin);
        let message = json!({
            "channelID": channel,
            "version": name,
            "headers": { "encoding": request.headers["content-encoding"] },
            "data": URL_SAFE_NO_PAD.encode(&request.body),
        });
        socket.send("notification", message);
        request.answer("201 Created");
        firefox.notification(name)
    };
    assert_eq!(pass_on(&mut firefox, "push-on"), "Telegraph: Notifications are on.");

    firefox.go("about:blank");
    site.ok("bob", &["send", "alice", "Dinner is ready"]);
    assert_eq!(pass_on(&mut firefox, "push-message"), "Telegraph: New message");
    site.ok("alice", &["logout"]);
    assert!(pass_on(&mut firefox, "push-offline").as_str().unwrap().contains("You are offline"));

    // A browser that finds itself revoked gives up its subscription.
    site.ok("alice", &["browsers", "revoke", "laptop"]);
    firefox.go(&page);
    assert_eq!(socket.expect("unregister")["channelID"], *channel);
}
