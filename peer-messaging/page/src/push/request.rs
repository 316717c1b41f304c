//! One request to a push service (RFC 8030, section 5).

use std::time::{Duration, SystemTime};

use peer_messaging::reach::Proxy;
use reqwest::header::{AUTHORIZATION, CONTENT_ENCODING, CONTENT_TYPE, RETRY_AFTER};
use reqwest::redirect::Policy;
use reqwest::{Client, Response, Url};
use telegraph_interface::text::escape::on_one_line;
use telegraph_proto::diagnosis::with_causes;

/// Time limit for a request. Only later notifications of the same browser wait for it.
const TIMEOUT: Duration = Duration::from_secs(30);
/// Time for which a service keeps a message for a phone that is off.
const LIFETIME: Duration = Duration::from_hours(24);
/// Pause after a status 429 that names none, and the longest that a service can ask for.
const DEFAULT_PAUSE: Duration = Duration::from_mins(1);
pub(crate) const LONGEST_PAUSE: Duration = LIFETIME;
/// Length of a refusal's body that is read, and the part of it that a line of the log can take.
const MAX_BODY_BYTES: usize = 4 << 10;
const MAX_REASON_CHARACTERS: usize = 200;
/// Length from which a part of a subscription's address is taken for a secret.
const MIN_SECRET_BYTES: usize = 6;

/// Failure of a request, by what follows from it. No reason has the subscription's secret address.
pub(crate) enum PushError {
    /// The subscription has ended for good.
    Gone(String),
    /// The service wants no request for some time.
    Paused { why: String, pause: Duration },
    /// Another attempt may succeed.
    Passing(String),
    /// Another attempt would fail in the same way.
    Refused(String),
}

pub(crate) async fn post(
    endpoint: Url,
    authorization: String,
    body: Vec<u8>,
) -> Result<(), PushError> {
    Proxy::check_password().map_err(|it| PushError::Passing(it.to_string()))?;
    let is_local = endpoint.scheme() == "http";
    let client = tokio::task::spawn_blocking(move || client(is_local)).await;
    let request = client
        .map_err(|it| PushError::Passing(it.to_string()))??
        .post(endpoint)
        .header(AUTHORIZATION, authorization)
        .header(CONTENT_ENCODING, "aes128gcm")
        .header(CONTENT_TYPE, "application/octet-stream")
        .header("ttl", LIFETIME.as_secs())
        .header("urgency", "high")
        // Of the messages with one topic, a service keeps only the newest.
        .header("topic", "messages");
    let response = request.body(body).send().await?;
    let status = response.status();
    if status.is_success() {
        return Ok(());
    }

    let pause = response.headers().get(RETRY_AFTER).and_then(|it| parse_pause(it.to_str().ok()?));
    let why = explain(response).await;
    Err(match (status.as_u16(), pause) {
        (404 | 410, _) => PushError::Gone(why),
        (429, _) | (500.., Some(_)) => {
            PushError::Paused { why, pause: pause.unwrap_or(DEFAULT_PAUSE) }
        }
        (500.., None) => PushError::Passing(why),
        _ => PushError::Refused(why),
    })
}

/// Returns the status of a refusal with the start of its body, where services name their reason.
async fn explain(mut response: Response) -> String {
    let mut body = Vec::new();
    while body.len() < MAX_BODY_BYTES
        && let Ok(Some(chunk)) = response.chunk().await
    {
        body.extend_from_slice(&chunk);
    }
    match reason(&String::from_utf8_lossy(&body), response.url()) {
        reason if reason.is_empty() => format!("HTTP {}", response.status()),
        reason => format!("HTTP {}: {reason}", response.status()),
    }
}

/// Shortens a body to one harmless line. A service may repeat the address that it was called at.
fn reason(body: &str, endpoint: &Url) -> String {
    let address = format!("{}?{}", endpoint.path(), endpoint.query().unwrap_or_default());
    let mut text = Vec::from_iter(body.split_whitespace()).join(" ");
    for secret in address.split(['/', '?', '&', '=']).filter(|it| it.len() >= MIN_SECRET_BYTES) {
        text = text.replace(secret, "…");
    }
    on_one_line(&String::from_iter(text.chars().take(MAX_REASON_CHARACTERS)))
}

/// Blocks, because it reads the system's root certificates.
fn client(is_local: bool) -> reqwest::Result<Client> {
    // reqwest takes the provider of the process. This fails only if there is one already.
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    let mut client = Client::builder().no_proxy().redirect(Policy::none()).timeout(TIMEOUT);
    if is_local {
        client = client.tls_certs_only([]);
    } else if let Some(proxy) = Proxy::current() {
        let mut tunnel = reqwest::Proxy::all(format!("http://{}", proxy.address()))?;
        if let Some(Ok(value)) = proxy.authorization().map(str::parse) {
            tunnel = tunnel.custom_http_auth(value);
        }
        client = client.proxy(tunnel);
    }
    client.build()
}

/// Parses the header `Retry-After`, which has seconds or a date.
pub(super) fn parse_pause(text: &str) -> Option<Duration> {
    let until = || httpdate::parse_http_date(text).ok()?.duration_since(SystemTime::now()).ok();
    let pause = text.parse().ok().map(Duration::from_secs).or_else(until);
    pause.map(|it| it.min(LONGEST_PAUSE))
}

impl From<reqwest::Error> for PushError {
    fn from(error: reqwest::Error) -> Self {
        let why = with_causes(&error.without_url());
        Self::Passing(if Proxy::notice_refusal(&why) { Proxy::REFUSED.into() } else { why })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reason_is_one_short_line_without_the_address() {
        let endpoint = "https://push.test/v1/a1b2c3d4?token=e5f6g7h8".parse().unwrap();
        let repeated = "No /v1/a1b2c3d4?token=e5f6g7h8\r\nhere\n";
        assert_eq!(reason(repeated, &endpoint), "No /v1/…?token=… here");
        assert_eq!(reason(&"ñ".repeat(900), &endpoint), "ñ".repeat(200));
        assert!(!reason("\x1b[2J", &endpoint).contains('\x1b'));
    }

    #[test]
    fn a_pause_is_read_in_both_forms_and_is_bounded() {
        assert_eq!(parse_pause("120"), Some(Duration::from_mins(2)));
        assert_eq!(parse_pause(&u64::MAX.to_string()), Some(LONGEST_PAUSE));
        assert_eq!(parse_pause("Fri, 31 Dec 9999 23:59:59 GMT"), Some(LONGEST_PAUSE));
        assert_eq!(["-1", "Fri, 31 Dec 1999 23:59:59 GMT"].map(parse_pause), [None, None]);
    }
}
