//! Push service on loopback, whose requests the test takes and answers one by one.

use std::collections::HashMap;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::time::Duration;

use telegraph_service::testing::poll;

use crate::site::patience;

pub struct PushService {
    pub address: SocketAddr,
    listener: TcpListener,
}

pub struct PushRequest {
    pub path: String,
    /// Values by names in lower case.
    pub headers: HashMap<String, String>,
    pub body: Vec<u8>,
    pub stream: BufReader<TcpStream>,
}

impl PushService {
    pub fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        listener.set_nonblocking(true).unwrap();
        Self { address: listener.local_addr().unwrap(), listener }
    }

    #[track_caller]
    pub fn take(&self) -> PushRequest {
        self.take_within(patience()).expect("the push service gets a request")
    }

    /// Checks that no request comes in the time that a client needs for one, or for its first
    /// retry. A busy machine cannot make this fail.
    #[track_caller]
    pub fn assert_silence(&self) {
        assert_eq!(self.take_within(Duration::from_secs(10)).map(|it| it.path), None);
    }

    fn take_within(&self, time: Duration) -> Option<PushRequest> {
        let (stream, _) = poll(time, 20, || self.listener.accept().ok())?;
        stream.set_read_timeout(Some(patience())).unwrap();
        let mut stream = BufReader::new(stream);
        let mut head = (&mut stream).lines().map(Result::unwrap).take_while(|it| !it.is_empty());
        let path = head.next().unwrap().split(' ').nth(1).unwrap().to_owned();
        let headers = HashMap::<String, String>::from_iter(head.map(|line| {
            let (name, value) = line.split_once(": ").unwrap();
            (name.to_lowercase(), value.into())
        }));
        let mut body = vec![0; headers.get("content-length").map_or(0, |it| it.parse().unwrap())];
        stream.read_exact(&mut body).unwrap();
        Some(PushRequest { path, headers, body, stream })
    }
}

impl PushRequest {
    /// Answers with a status, which headers may follow. Returns the path.
    pub fn answer(self, status: &str) -> String {
        self.answer_with(status, "")
    }

    pub fn answer_with(mut self, status: &str, body: &str) -> String {
        let headers = format!("connection: close\r\ncontent-length: {}", body.len());
        let answer = format!("HTTP/1.1 {status}\r\n{headers}\r\n\r\n{body}");
        self.stream.get_mut().write_all(answer.as_bytes()).unwrap();
        self.path
    }
}
