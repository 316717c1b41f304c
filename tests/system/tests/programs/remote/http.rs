//! Requests whose every header the test chooses.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpStream};

use serde_json::{Value, json};
use telegraph_system_tests::remote::Host;
use telegraph_system_tests::site::{password, patience};

pub(super) const URL: &str = "https://chat.test";

pub(super) type Answer = BufReader<TcpStream>;

#[derive(Debug, Clone)]
pub(super) struct Caller {
    pub(super) address: SocketAddr,
    /// Lines with the host and the origin.
    pub(super) headers: String,
    pub(super) secrets: String,
}

impl Caller {
    pub(super) fn with_link(host: &Host, name: &str) -> Self {
        Self::opening(host, &host.link(name))
    }

    pub(super) fn opening(host: &Host, link: &str) -> Self {
        let secrets = link.strip_prefix("https://chat.test/#pair=").unwrap().into();
        Self {
            address: host.address,
            headers: format!("host: chat.test\r\norigin: {URL}"),
            secrets,
        }
    }

    pub(super) fn pair(host: &Host, name: &str) -> Self {
        let link = Self::with_link(host, name);
        let browser = link.unlock();
        assert_eq!(browser.status("GET /api/root"), 200);
        assert_eq!(link.try_password(&password("alice")).0, 401, "a link works once");
        browser
    }

    /// Returns a browser of the local page.
    pub(super) fn local(host: &Host) -> Self {
        let link = host.site.ok("alice", &["web", "--no-open"]);
        let (address, token) = link["link"].as_str().unwrap()[7..].split_once("/#token=").unwrap();
        let headers = format!("host: {address}\r\norigin: http://{address}");
        let caller = Self { address: address.parse().unwrap(), headers, secrets: token.into() };
        caller.bearing(caller.post("/credential", &json!({})).1["credential"].as_str().unwrap())
    }

    pub(super) fn bearing(&self, secrets: &str) -> Self {
        Self { secrets: secrets.into(), ..self.clone() }
    }

    pub(super) fn key(&self) -> &str {
        self.secrets.split('.').next().unwrap()
    }

    pub(super) fn try_password(&self, password: &str) -> (u16, Value) {
        self.post("/api/unlock", &json!({ "password": password }))
    }

    #[track_caller]
    pub(super) fn unlock(&self) -> Self {
        self.enter(&json!({ "password": password("alice") }))
    }

    #[track_caller]
    pub(super) fn enter(&self, form: &Value) -> Self {
        let (status, answer) = self.post("/api/unlock", form);
        assert_eq!(status, 200, "{answer}");
        self.admitted(&answer)
    }

    /// Returns this browser with the secrets from the answer to an unlock.
    pub(super) fn admitted(&self, answer: &Value) -> Self {
        let key = answer["key"].as_str().unwrap_or(self.key());
        self.bearing(&format!("{key}.{}", answer["credential"].as_str().unwrap()))
    }

    /// Sends method and path, with a body that may be shorter than its stated length.
    pub(super) fn send(&self, route: &str, length: usize, body: &str) -> Answer {
        let (Self { headers, secrets, .. }, mut stream) =
            (self, TcpStream::connect(self.address).unwrap());
        let request = format!(
            "{route} HTTP/1.1\r\n{headers}\r\nauthorization: Bearer {secrets}\r\n\
             connection: close\r\ncontent-type: application/json\r\n\
             content-length: {length}\r\n\r\n{body}"
        );
        stream.set_read_timeout(Some(patience())).unwrap();
        stream.write_all(request.as_bytes()).unwrap();
        BufReader::new(stream)
    }

    pub(super) fn status(&self, route: &str) -> u16 {
        status(&mut self.send(route, 0, ""))
    }

    /// Returns the whole answer to a post, with its head.
    pub(super) fn text(&self, path: &str, body: &Value) -> String {
        let body = body.to_string();
        rest(self.send(&format!("POST {path}"), body.len(), &body))
    }

    pub(super) fn events(&self) -> Answer {
        let mut answer = self.send("GET /api/events", 0, "");
        assert_eq!(status(&mut answer), 200);
        answer
    }

    pub(super) fn post(&self, path: &str, body: &Value) -> (u16, Value) {
        let body = body.to_string();
        let mut answer = self.send(&format!("POST {path}"), body.len(), &body);
        let (status, text) = (status(&mut answer), rest(answer));
        (status, text.split_once("\r\n\r\n").unwrap().1.parse().unwrap_or_default())
    }
}

pub(super) fn status(answer: &mut Answer) -> u16 {
    answer.lines().next().unwrap().unwrap()[9..12].parse().unwrap()
}

/// Reads until the program closes the connection.
pub(super) fn rest(answer: Answer) -> String {
    let start = std::time::Instant::now();
    let bytes = answer.bytes().inspect(|_| assert!(start.elapsed() < patience(), "it stays open"));
    String::from_utf8(bytes.map(Result::unwrap).collect()).unwrap()
}
