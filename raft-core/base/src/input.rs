//! Parsers for what people type, one for each kind of thing. Flags, variables, files and user
//! interfaces all use them. Stored data and protocols do not: their forms stay strict.
//!
//! Spaces around a value and its case do not count. A parser returns `None` for a mistake, which
//! the caller describes in the reader's language.

pub mod pasted;

use std::net::{Ipv6Addr, SocketAddr};
use std::time::Duration;

#[cfg(feature = "clap")]
use clap::{Arg, Command};

use crate::input::pasted::{Pasted, trim};

/// Returns `true` if the text is that word.
pub fn is_word(text: &str, word: &str) -> bool {
    text.trim().eq_ignore_ascii_case(word)
}

/// Makes all arguments that choose from a list of words take them in any case.
#[cfg(feature = "clap")]
pub fn any_case(command: Command) -> Command {
    let relax = |argument: Arg| {
        let has_words = argument.get_action().takes_values();
        argument.ignore_case(has_words)
    };
    command.mut_args(relax).mut_subcommands(any_case)
}

/// Parses whole milliseconds, such as `250ms`, `5 min`, `1h30m`, `1.5 days` or `1y`. `6M` is
/// refused: people mean minutes by it, or months.
pub fn duration(text: &str) -> Option<Duration> {
    let text = text.trim();
    let units: Vec<_> = text.split(|it: char| !it.is_alphabetic()).collect();
    let is_clock = units.iter().any(|unit| is_word(unit, "h") || is_word(unit, "s"));
    // The library would read `1 30m` as 130 minutes.
    let has_gap = text.split(char::is_alphabetic).any(|it| it.trim().contains(char::is_whitespace));
    // It panics if the parts add up to 2^64 seconds, which takes more digits than any `u64` has.
    let is_huge = text.bytes().filter(u8::is_ascii_digit).count() > 20;
    if has_gap || is_huge || (units.contains(&"M") && !is_clock) {
        return None;
    }
    let time =
        humantime::parse_duration(&text.strip_prefix('+').unwrap_or(text).to_lowercase()).ok()?;
    (Duration::from_millis(time.as_millis().try_into().ok()?) == time).then_some(time)
}

/// Parses a number of bytes, such as `500k`, `20 MB`, `1.5G` or `48MiB`. `100Mb` is refused:
/// people mean bits by it.
pub fn bytes(text: &str) -> Option<u64> {
    let text = text.trim();
    let is_bits = text.ends_with('b') && text.contains(char::is_uppercase);
    parse_size::parse_size(text).ok().filter(|_| !is_bits)
}

/// Finds a SHA-256 in hexadecimal in a [`Pasted`] text. It may be in groups, and have the label
/// that our programs or OpenSSL print before it.
pub fn fingerprint(text: &str) -> Option<[u8; 32]> {
    let (text, parse) = (Pasted::new(text), |it: &str| hex::decode(it).ok()?.try_into().ok());
    let (symbols, labels) = (text.symbols(), ["sha256", "fingerprint", "sha256"]);
    let digits =
        labels.iter().fold(symbols.as_str(), |rest, it| rest.strip_prefix(it).unwrap_or(rest));
    if hex::decode(digits).is_ok() || text.words().any(|it| ["md5", "sha1"].contains(&it)) {
        return parse(digits);
    }
    text.find(64, parse)
}

/// Finds a code of 32 hexadecimal digits in a [`Pasted`] text.
pub fn hex_code(text: &str) -> Option<String> {
    Pasted::new(text).find(32, |it| hex::decode(it).is_ok().then(|| it.to_owned()))
}

/// Returns a name without the `@` of a mention. It is not checked.
pub fn name(text: &str) -> &str {
    let text = trim(text);
    text.strip_prefix('@').map_or(text, trim)
}

/// Parses an IP address like a [`Host`], with `port` unless it has one.
pub fn socket_address(text: &str, port: u16) -> Option<SocketAddr> {
    // Only this form can name an interface.
    text.trim().parse().ok().or_else(|| Host::parse(text)?.address(port).parse().ok())
}

/// Host with an optional port.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Host {
    /// Name or IP address, without brackets.
    pub name: String,
    /// Port, if one was given. It may be 0.
    pub port: Option<u16>,
}

impl Host {
    /// Creates a host without a port.
    pub fn named(name: &str) -> Self {
        Self { name: name.to_owned(), port: None }
    }

    /// Parses `example.org`, `10.0.0.1:8000`, `::1`, `[::1]:8000`, or a web address without a path.
    /// Its scheme chooses neither port nor encryption.
    pub fn parse(text: &str) -> Option<Self> {
        let text = match trim(text).split_once("://") {
            Some((scheme, rest)) if is_word(scheme, "https") || is_word(scheme, "http") => rest,
            _ => trim(text),
        };
        let text = text.trim_end_matches('/');
        let (name, port) = match text.rsplit_once(':') {
            Some((name, port)) if !is_ipv6(text) && !port.ends_with(']') => {
                (name, Some(port.parse().ok()?))
            }
            _ => (text, None),
        };
        let name = name.strip_prefix('[').and_then(|it| it.strip_suffix(']')).unwrap_or(name);
        let is_name =
            !name.is_empty() && name.chars().all(|it| it.is_alphanumeric() || "-_.".contains(it));
        (is_name || is_ipv6(name)).then(|| Self { name: name.to_owned(), port })
    }

    /// Returns `host:port`, with `port` unless another one was given.
    pub fn address(&self, port: u16) -> String {
        let port = self.port.unwrap_or(port);
        match self.name.parse::<Ipv6Addr>() {
            Ok(ip) => format!("[{ip}]:{port}"),
            Err(_) => format!("{}:{port}", self.name),
        }
    }
}

/// Returns `host:port` for a [`Host`], with `port` unless it has one. Any other text is returned as
/// it is, for the caller's own check. So is a port alone: resolvers read `8000` as `0.0.31.64`.
pub fn address(text: &str, port: u16) -> String {
    let host = Host::parse(text).filter(|it| it.port.is_some() || it.name.parse::<u16>().is_err());
    host.map_or_else(|| text.to_owned(), |host| host.address(port))
}

fn is_ipv6(text: &str) -> bool {
    text.parse::<Ipv6Addr>().is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_read_as_people_write_them_unless_that_is_ambiguous() {
        for (texts, ms) in [
            (&["250ms", "0.25s", "250 MS"][..], 250),
            (&["5m", "+5m", "5min", " 5 Min ", "300s", "005m"], 300_000),
            (&["1h30m", "1H30M", "1.5h", "1 hour 30 minutes"], 5_400_000),
            (&["1w", "7D", "7 days"], 604_800_000),
        ] {
            for text in texts {
                assert_eq!(duration(text), Some(Duration::from_millis(ms)), "{text}");
            }
        }
        for text in ["", "15", "s", "-1s", "6M", "1Y6M", "1 30m", "1h30", "1us", "999999999999d"] {
            assert_eq!(duration(text), None, "{text}");
        }
        assert_eq!(duration("18446744073709551615s 1000ms"), None);
    }

    #[test]
    fn an_address_needs_no_port_and_may_have_a_scheme() {
        for (text, expected) in [
            (" example.org ", "example.org:8000"),
            ("HTTP://example.org/", "example.org:8000"),
            ("https://10.0.0.1:443/", "10.0.0.1:443"),
            ("::1", "[::1]:8000"),
            ("https://[::1]", "[::1]:8000"),
            ("[::1]:9", "[::1]:9"),
            ("8001", "8001"),
        ] {
            assert_eq!(address(text, 8000), expected);
        }
        for text in ["", "https://", "ftp://a", "a/path", "me@a", "a:", "a:65536", "a b", "[::1"] {
            assert_eq!(Host::parse(text), None, "{text}");
        }
        assert_eq!(socket_address("10.0.0.1", 0), Some(([10, 0, 0, 1], 0).into()));
        assert!(socket_address("[fe80::1%2]:7", 0).is_some());
        assert_eq!(socket_address("7000", 0), None);
    }

    #[test]
    fn a_fingerprint_is_read_as_it_is_printed() {
        for label in ["", "fingerprint  ", "SHA256:", "sha256 Fingerprint="] {
            for digits in ["fa".repeat(32), ["FA"; 32].join(":"), "fafa ".repeat(16)] {
                assert_eq!(fingerprint(&format!("{label}{digits}\r\n")), Some([0xfa; 32]));
            }
        }
        for text in ["fa".repeat(31), "fa".repeat(33), format!("md5 {}", "fa".repeat(32))] {
            assert_eq!(fingerprint(&text), None, "{text}");
        }
    }
}
