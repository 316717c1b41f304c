//! Public address of a remote page.

use std::fmt;
use std::net::Ipv6Addr;
use std::str::FromStr;

use axum::http::uri::Authority;

/// HTTPS origin, such as `https://chat.example.org`, in the spelling that browsers send.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RemoteUrl {
    /// Value of the header `Host`.
    pub(super) host: String,
}

/// Error of a text that is not `https://HOST` or `https://HOST:PORT`.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct InvalidUrl;

impl FromStr for RemoteUrl {
    type Err = InvalidUrl;

    fn from_str(text: &str) -> Result<Self, InvalidUrl> {
        host_of(&text.trim().to_ascii_lowercase()).map(|host| Self { host }).ok_or(InvalidUrl)
    }
}

fn host_of(url: &str) -> Option<String> {
    let text = url.strip_suffix('/').unwrap_or(url).strip_prefix("https://")?;
    let authority: Authority = text.parse().ok()?;
    let name = authority.host();
    let is_plain = |it: char| it.is_ascii_alphanumeric() || "-._".contains(it);
    let host = match name.strip_prefix('[') {
        Some(ip) => format!("[{}]", ip.strip_suffix(']')?.parse::<Ipv6Addr>().ok()?),
        None => (!name.is_empty() && name.chars().all(is_plain)).then(|| name.to_owned())?,
    };
    let port: u16 = match text.strip_prefix(name)? {
        "" => 443,
        rest => rest.strip_prefix(':')?.parse().ok().filter(|it| *it != 0)?,
    };
    Some(if port == 443 { host } else { format!("{host}:{port}") })
}

impl fmt::Display for RemoteUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "https://{}", self.host)
    }
}

impl fmt::Display for InvalidUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("expected https://HOST or https://HOST:PORT, in ASCII and without a path")
    }
}

impl std::error::Error for InvalidUrl {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_https_origin_is_taken_and_is_spelt_as_browsers_do() {
        for (text, host) in [(" HTTPS://A.test:443/", "a.test"), ("https://[0::1]:9", "[::1]:9")] {
            assert_eq!(text.parse::<RemoteUrl>().unwrap().host, host);
        }
        for rest in ["", "a/b", "a?b", "a#b", "a@a", "a:1@a", "a:0", "a:70000", "*.a", "ñ", ":1"] {
            assert_eq!(format!("https://{rest}").parse::<RemoteUrl>(), Err(InvalidUrl), "{rest}");
        }
        assert_eq!("http://a.test".parse::<RemoteUrl>(), Err(InvalidUrl));
    }
}
