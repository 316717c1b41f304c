//! Checks of every request, and the headers of every response.

use std::net::SocketAddr;
use std::{fmt, io};

use axum::Json;
use axum::http::header::{AUTHORIZATION, HOST, ORIGIN};
use axum::http::{HeaderMap, HeaderValue, Method, Request, StatusCode};
use axum::response::{IntoResponse, Response};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use tokio::sync::watch;

macro_rules! policy {
    (workers = $workers:literal) => {
        concat!(
            "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' blob:; ",
            "media-src blob:; manifest-src 'self'; connect-src 'self'; worker-src ",
            $workers,
            "; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
        )
    };
}

const POLICY: &str = policy!(workers = "'none'");
/// Push notifications need a service worker.
pub(crate) const REMOTE_POLICY: &str = policy!(workers = "'self'");

pub(crate) const HEADERS: [(&str, &str); 7] = [
    ("content-security-policy", POLICY),
    ("cache-control", "no-store"),
    ("cross-origin-opener-policy", "same-origin"),
    ("cross-origin-resource-policy", "same-origin"),
    ("referrer-policy", "same-origin"),
    ("x-content-type-options", "nosniff"),
    // The name in a link must not be resolved before the user follows it.
    ("x-dns-prefetch-control", "off"),
];

/// Secrets of one run of the server, each of 128 bits.
pub(crate) struct Access {
    pub(crate) address: SocketAddr,
    /// Secret of the link. It is replaced on use, because the browser's history may keep it.
    pub(crate) token: watch::Sender<String>,
    /// Secret that the page shows.
    credential: String,
    /// Secret that the server shows.
    proof: String,
}

impl fmt::Debug for Access {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Access").field("address", &self.address).finish_non_exhaustive()
    }
}

impl Access {
    pub(crate) fn new(address: SocketAddr) -> io::Result<Self> {
        Ok(Self {
            address,
            token: watch::Sender::new(secret()?),
            credential: secret()?,
            proof: secret()?,
        })
    }

    pub(crate) fn link(&self) -> String {
        format!("http://{}/#token={}", self.address, *self.token.borrow())
    }

    /// Returns whether an acceptable request has the credential, or the status that refuses it.
    pub(crate) fn admit<B>(&self, request: &Request<B>) -> Result<bool, StatusCode> {
        check_origin(request, "http", &self.address.to_string())?;
        match bears(request.headers(), &self.credential) {
            false if request.uri().path().starts_with("/api") => Err(StatusCode::UNAUTHORIZED),
            is_owner => Ok(is_owner),
        }
    }

    pub(crate) fn explain(&self, status: StatusCode) -> Response {
        let advice = "A tunnel must use the same port at both ends.";
        explain(status, &format!("http://{}", self.address), advice)
    }

    pub(crate) fn exchange(&self, headers: &HeaderMap) -> Result<Json<Value>, StatusCode> {
        let next = secret().map_err(|_| StatusCode::INTERNAL_SERVER_ERROR)?;
        let use_up = |token: &mut String| bears(headers, token).then(|| *token = next).is_some();
        match self.token.send_if_modified(use_up) {
            true => Ok(Json(json!({ "credential": self.credential, "proof": self.proof }))),
            false => Err(StatusCode::UNAUTHORIZED),
        }
    }

    pub(crate) fn protect(&self, mut response: Response, is_owner: bool) -> Response {
        for (name, value) in HEADERS {
            response.headers_mut().insert(name, HeaderValue::from_static(value));
        }
        if let (true, Ok(proof)) = (is_owner, self.proof.parse()) {
            response.headers_mut().insert("telegraph-proof", proof);
        }
        response
    }
}

/// Refuses a request that names another host, or that comes from a page of another origin.
pub(crate) fn check_origin<B>(
    request: &Request<B>,
    scheme: &str,
    host: &str,
) -> Result<(), StatusCode> {
    let headers = request.headers();
    if !headers.get_all(HOST).iter().eq([host]) {
        return Err(StatusCode::MISDIRECTED_REQUEST);
    }
    // Browsers leave out their own origin only where nothing is changed.
    let is_own = match headers.get(ORIGIN) {
        Some(origin) => *origin == format!("{scheme}://{host}"),
        None => [Method::GET, Method::HEAD].contains(request.method()),
    };
    if is_own { Ok(()) } else { Err(StatusCode::FORBIDDEN) }
}

/// Returns a refusal with its cause, as plain text that repeats nothing of the request. `advice` is
/// for a request that names another host than that of `origin`.
pub(crate) fn explain(status: StatusCode, origin: &str, advice: &str) -> Response {
    let cause = match status {
        StatusCode::MISDIRECTED_REQUEST => {
            format!("This page is served only at the address {origin}/. Open that one.\n{advice}")
        }
        StatusCode::FORBIDDEN => format!(
            "This request does not come from a page at {origin}. A proxy must pass the header \
             Origin on unchanged."
        ),
        StatusCode::UNAUTHORIZED => "This request has no valid credential. Open a new link. A \
            proxy must pass the header Authorization on unchanged."
            .into(),
        StatusCode::PAYLOAD_TOO_LARGE => "This request is too large for Telegraph.".into(),
        StatusCode::LOCKED => "This browser is locked. Type the password first.".into(),
        _ => "Telegraph cannot answer now. If this lasts, check its log and its disk.".into(),
    };
    (status, cause + "\n").into_response()
}

/// Compares hashes, so that the time of the comparison reveals nothing of the secret.
fn bears(headers: &HeaderMap, secret: &str) -> bool {
    let expected = Sha256::digest(format!("Bearer {secret}"));
    headers.get(AUTHORIZATION).is_some_and(|it| Sha256::digest(it) == expected)
}

fn secret() -> io::Result<String> {
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes).map_err(|error| io::Error::other(error.to_string()))?;
    Ok(hex::encode(bytes))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn access() -> Access {
        Access::new("127.0.0.1:7000".parse().unwrap()).unwrap()
    }

    #[test]
    fn host_origin_and_credential_are_each_enough_to_refuse() {
        let access = access();
        let bearer = format!("Bearer {}", access.credential);
        let with = |name: &'static str, value: Option<&str>| {
            let request = Request::post("/api/x")
                .header(HOST, "127.0.0.1:7000")
                .header(ORIGIN, "http://127.0.0.1:7000");
            let mut request = request.header(AUTHORIZATION, &bearer).body(()).unwrap();
            request.headers_mut().remove(name);
            value.map(|it| request.headers_mut().insert(name, it.parse().unwrap()));
            access.admit(&request).map_err(|it| it.as_u16())
        };
        assert_eq!(with("cookie", None), Ok(true));
        for host in [None, Some("localhost:7000"), Some("127.0.0.1:7001")] {
            assert_eq!(with("host", host), Err(421));
        }
        for origin in [None, Some("null"), Some("http://127.0.0.1:7001")] {
            assert_eq!(with("origin", origin), Err(403));
        }
        let token = format!("Bearer {}", *access.token.borrow());
        for wrong in [None, Some("Bearer "), Some(&token)] {
            assert_eq!(with("authorization", wrong), Err(401));
        }
    }

    #[test]
    fn a_token_works_once_and_a_wrong_one_does_not_use_it_up() {
        let access = access();
        let token = access.token.borrow().clone();
        let works = |it: &str| {
            let header = (AUTHORIZATION, format!("Bearer {it}").parse().unwrap());
            access.exchange(&HeaderMap::from_iter([header])).is_ok()
        };
        assert_eq!(["guess", &token, &token].map(works), [false, true, false]);
    }
}
