//! List of the push services that a client may call. A browser names the address, and could
//! otherwise have the host post to any machine of its network.

use std::fmt;
use std::str::FromStr;

use reqwest::Url;

/// Maximum length of a subscription's address. Browsers make them of a few hundred bytes.
const MAX_ENDPOINT_BYTES: usize = 2048;

/// Push services to which notifications may be posted. It is parsed from `off`, or from a list with
/// commas of `HOST[:PORT]` and `*.DOMAIN[:PORT]`, which are reached by HTTPS. A service on this
/// machine may also be `http://127.0.0.1:PORT`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PushServices(Vec<Service>);

#[derive(Debug, Clone, PartialEq, Eq)]
struct Service {
    origin: Url,
    /// Whether the names below that of `origin` are meant.
    is_domain: bool,
}

/// Error of a text that names no [`PushServices`].
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct InvalidPushServices;

impl PushServices {
    /// The services of Chrome, Chromium, Firefox, Safari and Edge.
    pub const DEFAULT: &str = "fcm.googleapis.com,updates.push.services.mozilla.com,\
        *.push.apple.com,*.notify.windows.com,jmt17.google.com";

    pub(crate) fn is_off(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the address of a subscription, if it is at one of these services.
    pub(crate) fn admit(&self, endpoint: &str) -> Option<Url> {
        let url = Url::parse(endpoint).ok().filter(|_| endpoint.len() <= MAX_ENDPOINT_BYTES)?;
        let is_anonymous = url.username().is_empty() && url.password().is_none();
        (is_anonymous && self.0.iter().any(|it| it.has(&url))).then_some(url)
    }
}

impl Service {
    fn parse(text: &str) -> Option<Self> {
        let (scheme, name) = text.split_once("://").unwrap_or(("https", text));
        let domain = name.strip_prefix("*.");
        let origin = Url::parse(&format!("{scheme}://{}", domain.unwrap_or(name))).ok()?;
        let host = origin.host_str().filter(|it| !it.contains('*'))?;
        let is_private = origin.scheme() == "https" || (scheme == "http" && host == "127.0.0.1");
        let is_bare = origin.as_str() == origin.origin().ascii_serialization() + "/";
        (is_private && is_bare).then_some(Self { origin, is_domain: domain.is_some() })
    }

    fn has(&self, url: &Url) -> bool {
        let hosts = url.host_str().zip(self.origin.host_str());
        let prefix = hosts.and_then(|(given, own)| given.strip_suffix(own));
        url.scheme() == self.origin.scheme()
            && url.port() == self.origin.port()
            && prefix
                .is_some_and(|it| if self.is_domain { it.ends_with('.') } else { it.is_empty() })
    }
}

impl Default for PushServices {
    fn default() -> Self {
        Self::DEFAULT.parse().expect("a test parses this list")
    }
}

impl FromStr for PushServices {
    type Err = InvalidPushServices;

    fn from_str(text: &str) -> Result<Self, InvalidPushServices> {
        let is_any = |words: [&str; 3]| words.iter().any(|it| text.trim().eq_ignore_ascii_case(it));
        // The words of a switch must not pass for the names of hosts.
        if is_any(["off", "false", "no"]) {
            return Ok(Self(Vec::new()));
        } else if is_any(["on", "true", "yes"]) {
            return Ok(Self::default());
        }
        let entries = text.split(',').map(str::trim).filter(|it| !it.is_empty());
        entries.map(Service::parse).collect::<Option<_>>().map(Self).ok_or(InvalidPushServices)
    }
}

impl fmt::Display for InvalidPushServices {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("expected off, or a list with commas of HOST, HOST:PORT and *.DOMAIN")
    }
}

impl std::error::Error for InvalidPushServices {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_listed_origins_are_admitted() {
        let services: PushServices = "a.test, *.b.test:8443".parse().unwrap();
        for url in ["https://a.test/x?y", "https://A.test:443/", "https://w.b.test:8443/x"] {
            assert!(services.admit(url).is_some(), "{url}");
        }
        let others = "a.test:1 w.a.test aa.test a.test.c.test a.test@c.test me@a.test \
            c.test/a.test c.test\\@a.test w.b.test wb.test:8443 b.test:8443";
        for rest in others.split(' ') {
            assert_eq!(services.admit(&format!("https://{rest}")), None, "{rest}");
        }
        assert_eq!(services.admit("http://a.test/"), None);
        for list in ["*", "a.test/path", "http://a.test", "me@a.test", "a.test b.test"] {
            assert_eq!(list.parse::<PushServices>(), Err(InvalidPushServices), "{list}");
        }
        assert!("Off".parse::<PushServices>().unwrap().is_off());
        assert_eq!(PushServices::default().0.len(), 5);
    }
}
