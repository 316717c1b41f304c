//! Client options: values from the command line or configuration, which override those saved in the
//! profile.

use std::collections::HashSet;
use std::path::{Path, PathBuf};
use std::time::Duration;

use peer_messaging::Clock;
use peer_messaging::reach::Proxy;
use raft_core_base::input::Host;
use raft_core_net::discovery::{AddressRange, Discovery, DnsAlias, Sweep};

use crate::profile::settings::Settings;
use crate::profile::{Profile, ProfileError};
use crate::trust::{Trust, TrustError};

/// Port of the managers' REST service where none is named.
pub(crate) const DEFAULT_PORT: u16 = 8000;

/// Settings with which a [`crate::client::Client`] starts.
///
/// For an empty or absent value, the value saved in the profile is used.
#[derive(Debug, Clone)]
pub struct Options {
    /// The user's profile directory. It is created if it does not exist.
    pub profile: PathBuf,
    /// Addresses of managers, `host` or `host:port`.
    pub managers: Vec<String>,
    /// Authority whose managers are trusted.
    pub trust: Option<Trust>,
    /// DNS name that leads to all managers, `host` or `host:port`.
    pub dns: Option<String>,
    /// Range to search by UDP: `10.0.0.0/24` or `FIRST-LAST`, either with `:port`.
    pub sweep: Option<String>,
    /// Name of this device in lists of sessions; at most 64 bytes.
    pub device_name: String,
    /// Maximum time for a request to the managers, with all its attempts. It grows while the reply
    /// arrives.
    pub timeout: Duration,
    /// First delay before an undelivered message is sent again.
    pub first_retry: Duration,
    /// Maximum delay of this kind.
    pub max_retry: Duration,
    /// True to accept nothing from users who were neither written to nor accepted.
    pub refuse_strangers: bool,
    /// True to accept every registered stranger without asking.
    pub accept_all: bool,
    /// True to appear offline and announce no address. Messages then arrive only from users that
    /// this client has sent something to since it started.
    pub hidden: bool,
    /// False to neither send nor take read receipts.
    pub read_receipts: bool,
    /// False to neither send nor take reports of typing.
    pub typing: bool,
    /// True to ask the router to forward a port, by PCP, NAT-PMP or UPnP.
    pub port_mapping: bool,
    /// Clock of the messages.
    pub clock: Clock,
}

/// Error in the options.
#[derive(Debug, thiserror::Error)]
pub enum OptionsError {
    /// No trusted authority is set, so managers cannot be distinguished from impostors.
    #[error(
        "the server's CA is not configured: give --ca FILE or --ca-fingerprint HEX, as \
         `telegraph-manager` printed them"
    )]
    NoTrust,
    /// No setting leads to a manager.
    #[error(
        "no server address is configured: give --manager HOST:PORT, --dns NAME or --sweep RANGE"
    )]
    NoManager,
    /// The given authority or fingerprint is unusable.
    #[error(transparent)]
    Trust(#[from] TrustError),
    /// The text is not a valid address, name or range.
    #[error("{flag}: {reason}")]
    Address {
        /// Flag to which the text belongs.
        flag: &'static str,
        /// Description of the mistake.
        reason: String,
    },
    /// The settings saved in the profile are unusable.
    #[error(transparent)]
    Profile(#[from] ProfileError),
}

impl Options {
    /// Returns options for a profile with the default timings. Everything else comes from the saved
    /// settings.
    pub fn new(profile: impl Into<PathBuf>) -> Self {
        Self {
            profile: profile.into(),
            managers: Vec::new(),
            trust: None,
            dns: None,
            sweep: None,
            device_name: String::new(),
            timeout: Duration::from_secs(15),
            first_retry: Duration::from_millis(500),
            max_retry: Duration::from_secs(300),
            refuse_strangers: false,
            accept_all: false,
            hidden: false,
            read_receipts: true,
            typing: true,
            port_mapping: false,
            clock: Clock::default(),
        }
    }

    /// Returns the default location of the profile: `~/.telegraph`, or `.telegraph` in the working
    /// directory when `HOME` is not set.
    pub fn default_profile() -> PathBuf {
        let home = std::env::var_os("HOME").map_or_else(|| Path::new(".").into(), PathBuf::from);
        home.join(".telegraph")
    }

    /// Overrides `settings` with these options, for use and for saving. Given addresses replace all
    /// saved ones.
    pub(crate) fn apply_to(&self, settings: &mut Settings) {
        if !self.managers.is_empty() {
            // Their number counts as that of the voters, so two spellings must not make two.
            let mut seen = HashSet::new();
            let given =
                self.managers.iter().map(|it| raft_core_base::input::address(it, DEFAULT_PORT));
            settings.managers = given.filter(|it| seen.insert(it.to_lowercase())).collect();
        }
        if self.dns.is_some() {
            settings.dns.clone_from(&self.dns);
        }
        if self.sweep.is_some() {
            settings.sweep.clone_from(&self.sweep);
        }
        match &self.trust {
            Some(Trust::Fingerprint(bytes)) => settings.ca_fingerprint = Some(hex::encode(bytes)),
            Some(Trust::Authority(_)) => settings.ca_fingerprint = None,
            None => {}
        }
    }

    /// Returns the trusted authority: the given one, or those that its managers have named since,
    /// or else the one saved in the profile. Fails with [`OptionsError::NoTrust`] when there is
    /// none.
    pub(crate) fn trust(
        &self,
        settings: &Settings,
        profile: &Profile,
    ) -> Result<Trust, OptionsError> {
        if let Some(pem) = profile.authority(self.trust.as_ref())? {
            return Ok(Trust::Authority(pem));
        }
        if let Some(trust) = &self.trust {
            return Ok(trust.clone());
        }
        let fingerprint = settings.ca_fingerprint.as_ref().ok_or(OptionsError::NoTrust)?;
        Ok(Trust::parse_fingerprint(fingerprint)?)
    }
}

/// Returns the discovery that `settings` describe, with `cache_file` for the addresses that worked.
/// Fails when an address, name or range is invalid, or when there is nothing to start from.
pub(crate) fn discovery(
    settings: &Settings,
    cache_file: PathBuf,
) -> Result<Discovery, OptionsError> {
    let dns = settings.dns.as_deref().map(parse_alias).transpose()?;
    let sweep = settings.sweep.as_deref().map(parse_sweep).transpose()?;
    let nothing = settings.managers.is_empty() && dns.is_none() && sweep.is_none();
    if nothing && !cache_file.exists() {
        return Err(OptionsError::NoManager);
    }
    let mut static_list = settings.managers.clone();
    // Behind a proxy, only the proxy may be able to resolve the name.
    let alias = settings.dns.iter().filter(|_| Proxy::current().is_some());
    static_list.extend(alias.map(|it| raft_core_base::input::address(it, DEFAULT_PORT)));
    let discovery = Discovery { static_list, dns, cache_file: Some(cache_file), sweep };
    discovery
        .validate()
        .map_err(|e| OptionsError::Address { flag: "--manager", reason: e.to_string() })?;
    Ok(discovery)
}

fn parse_alias(text: &str) -> Result<DnsAlias, OptionsError> {
    let reason = format!("{text:?} is not NAME or NAME:PORT");
    let host = Host::parse(text).ok_or(OptionsError::Address { flag: "--dns", reason })?;
    Ok(DnsAlias { name: host.name, port: host.port.unwrap_or(DEFAULT_PORT) })
}

fn parse_sweep(text: &str) -> Result<Sweep, OptionsError> {
    let wrong = |reason| OptionsError::Address { flag: "--sweep", reason };
    let (range, port) = match text.trim().rsplit_once(':') {
        Some((range, port)) => {
            (range, port.parse().map_err(|_| wrong(format!("{port:?} is not a port")))?)
        }
        None => (text.trim(), Sweep::DEFAULT_PORT),
    };
    let range = range.parse::<AddressRange>().map_err(|error| wrong(error.to_string()))?;
    Ok(Sweep { port, ..Sweep::new(range, DEFAULT_PORT) })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn settings() -> Settings {
        Settings::fresh().unwrap()
    }

    #[test]
    fn what_is_given_replaces_what_is_remembered_and_nothing_else() {
        let mut settings = settings();
        settings.managers = vec!["old:1".into()];
        settings.dns = Some("name".into());
        let mut options = Options::new("p");
        options.managers = vec!["new:2".into(), "https://NEW:2/".into(), " b".into()];
        options.apply_to(&mut settings);
        assert_eq!(settings.managers, ["new:2", "b:8000"]);
        assert_eq!(settings.dns.as_deref(), Some("name"));
    }

    #[test]
    fn trust_comes_from_the_flags_then_from_the_profile_and_is_never_assumed() {
        let root = tempfile::tempdir().unwrap();
        let profile = Profile::open(root.path()).unwrap();
        let mut options = Options::new(root.path());
        let none = options.trust(&settings(), &profile);
        assert!(matches!(none, Err(OptionsError::NoTrust)));
        profile.save_authority(b"kept", None).unwrap();
        let kept = options.trust(&settings(), &profile).unwrap();
        assert_eq!(kept, Trust::Authority(b"kept".to_vec()));
        options.trust = Some(Trust::Fingerprint([1; 32]));
        let given = options.trust(&settings(), &profile).unwrap();
        assert_eq!(given, Trust::Fingerprint([1; 32]));
        // Its managers have named another authority, and later a third.
        profile.save_authority(b"second", Some(&given)).unwrap();
        profile.save_authority(b"third", None).unwrap();
        for trust in [Some(given), None] {
            options.trust = trust;
            let named = options.trust(&settings(), &profile).unwrap();
            assert_eq!(named, Trust::Authority(b"third".to_vec()));
        }
        options.trust = Some(Trust::Authority(b"other".to_vec()));
        assert_eq!(options.trust(&settings(), &profile).unwrap(), options.trust.unwrap());
    }

    #[test]
    fn names_ranges_and_ports_are_read_as_typed() {
        let root = tempfile::tempdir().unwrap();
        let cache = root.path().join("managers.json");
        let mut settings = settings();
        assert!(matches!(discovery(&settings, cache.clone()), Err(OptionsError::NoManager)));
        settings.dns = Some("identity-manager".into());
        settings.sweep = Some("10.0.0.0/28:5354".into());
        let found = discovery(&settings, cache.clone()).unwrap();
        assert_eq!(found.dns.unwrap().port, DEFAULT_PORT);
        assert_eq!(found.sweep.unwrap().port, 5354);
        for bad in ["10.0.0.0/8", "bob", "10.0.0.0/28:x"] {
            settings.sweep = Some(bad.into());
            assert!(discovery(&settings, cache.clone()).is_err(), "{bad}");
        }
    }
}
