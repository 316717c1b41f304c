//! Habits of S3 stores that MinIO does not show on request.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{SocketAddr, TcpListener};
use std::process::Command;
use std::sync::Arc;

use telegraph_test_support::shown;

use crate::operators::site::{Kind, Site, use_store};

/// Gives a command a store that answers the head of each request, which it gets in lower case.
fn with_store(
    mut command: Command,
    answer: impl Fn(&str) -> Vec<u8> + Send + Sync + 'static,
) -> Command {
    use_store(&mut command, start_store(move |head, _| answer(&head.to_lowercase())));
    command
}

/// Starts a store that answers each request from its head and body, on a thread of its own.
pub(super) fn start_store(
    answer: impl Fn(&str, Vec<u8>) -> Vec<u8> + Send + Sync + 'static,
) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let answer = Arc::new(answer);

    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten().map(BufReader::new) {
            let answer = Arc::clone(&answer);
            std::thread::spawn(move || {
                let mut head = String::new();
                while stream.read_line(&mut head).is_ok_and(|length| length > 2) {}
                let mut body = vec![0; number_after(&head.to_lowercase(), "content-length: ")];
                if !head.is_empty() && stream.read_exact(&mut body).is_ok() {
                    let _ = stream.get_mut().write_all(&answer(&head, body));
                }
            });
        }
    });
    address
}

fn number_after(head: &str, name: &str) -> usize {
    let Some((_, rest)) = head.split_once(name) else { return 0 };
    rest.split(['\r', '-']).next().unwrap().parse().unwrap()
}

pub(super) fn response(status: u16, headers: &str, body: &[u8]) -> Vec<u8> {
    let common = "Connection: close\r\nETag: \"1\"\r\nLast-Modified: Fri, 01 Jan 2027 00:00:00 GMT";
    [format!("HTTP/1.1 {status} -\r\n{common}\r\n{headers}\r\n").as_bytes(), body].concat()
}

#[test]
fn a_store_may_demand_checksums_break_downloads_and_refuse_keys() {
    let site = Site::new(Kind::Host);
    let plan = "--backup-url s3://b/p --backup-recipients none";
    let serve = site.command(&format!("serve {} {plan}", site.alone(0, 1)));
    let locked = with_store(serve, |head| {
        if head.starts_with("put") && !head.contains("x-amz-checksum-sha256") {
            return response(400, "", b"<Code>InvalidRequest</Code><Message>no checksum</Message>");
        }
        response(200, "", b"<ListBucketResult></ListBucketResult>")
    });
    let _node = site.start(0, locked);
    site.write("https", "alice");
    site.ends("backup --scheduled", 0, "Wrote s3://b/p/");

    let backup = site.command("backup -").output().unwrap().stdout;
    let mut breaking = with_store(site.command("backups s3://b/one.backup"), move |head| {
        let size = backup.len();
        let from = number_after(head, "range: bytes=");
        let range = format!("Content-Range: bytes {from}-{}/{size}", size - 1);
        let headers = format!("{range}\r\nContent-Length: {}\r\n", size - from);
        response(
            if from > 0 { 206 } else { 200 },
            &headers,
            &backup[from..size.min(from + size / 6)],
        )
    });
    let said = shown(&breaking.output().unwrap());
    assert!(said.contains("intact"), "{said}");

    let mut refusing = with_store(site.command("backups s3://b/one.backup"), |_| {
        response(403, "", b"<Code>AccessDenied</Code>")
    });
    let refused = refusing.output().unwrap();
    assert!(
        !refused.status.success() && shown(&refused).contains("NOT READ"),
        "{}",
        shown(&refused)
    );
}
