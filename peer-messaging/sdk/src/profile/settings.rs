//! Settings that a profile keeps between commands: its account, and how to find the managers.

use serde::{Deserialize, Serialize};
use telegraph_proto::account::{AccountError, DeviceId, Username};

/// Version of `profile.toml` this program writes and reads.
const VERSION: u32 = 1;

/// Content of `profile.toml`. None of it is secret; secrets are sealed in `vault.json`.
///
/// - Names and ids are already parsed, so callers need not validate them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Settings {
    /// Created with the profile, and never changed.
    pub device_id: DeviceId,
    /// Username of the profile's account; `None` before registration or the first login.
    pub username: Option<Username>,
    /// Cluster for which all statements are signed; `None` before the first contact.
    pub cluster_id: Option<[u8; 16]>,
    /// Addresses of managers, host:port.
    pub managers: Vec<String>,
    /// DNS name that leads to all managers, host or host:port.
    pub dns: Option<String>,
    /// IPv4 range that may be searched by UDP, in the format of the command line.
    pub sweep: Option<String>,
    /// SHA-256 of the authority's certificate, for a profile that was not given the certificate.
    pub ca_fingerprint: Option<String>,
    /// Highest number of voters that a manager ever reported for the cluster; 0 before the first
    /// contact. A single manager cannot lower it.
    pub voters: u32,
}

/// Error in `profile.toml`.
#[derive(Debug, thiserror::Error)]
pub enum SettingsError {
    /// The file is not TOML, or has an unknown or missing key.
    #[error("profile.toml cannot be read: {0}; correct the file, or restore it from a copy")]
    Syntax(String),
    /// The file was written by a newer program.
    #[error("profile.toml is of version {0}, but this program reads {VERSION}: update Telegraph")]
    Version(u32),
    /// A name or id is invalid.
    #[error("invalid account in profile.toml: {0}; correct the file, or restore it from a copy")]
    Account(#[from] AccountError),
    /// The cluster id is invalid.
    #[error(
        "invalid profile.toml: the cluster id must have 32 hexadecimal digits; restore the file \
         from a copy"
    )]
    ClusterId,
    /// The system provides no random bytes.
    #[error("the system's random number generator failed: check that getrandom is allowed")]
    Random,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    version: u32,
    device_id: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    username: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    cluster_id: Option<String>,
    #[serde(default)]
    managers: Vec<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    dns: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    sweep: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    ca_fingerprint: Option<String>,
    #[serde(default)]
    voters: u32,
}

impl Settings {
    /// Returns the settings of a new profile, with its own device id. Fails when the system
    /// provides no random bytes.
    pub fn fresh() -> Result<Self, SettingsError> {
        let mut device = [0; 16];
        getrandom::fill(&mut device).map_err(|_| SettingsError::Random)?;
        Ok(Self {
            device_id: DeviceId::new(device),
            username: None,
            cluster_id: None,
            managers: Vec::new(),
            dns: None,
            sweep: None,
            ca_fingerprint: None,
            voters: 0,
        })
    }

    /// Reads the content of `profile.toml`.
    pub fn parse(text: &[u8]) -> Result<Self, SettingsError> {
        let text = raft_core_base::disk::text::decode(text)
            .map_err(|e| SettingsError::Syntax(e.to_string()))?;
        let file: File =
            toml::from_str(&text).map_err(|e| SettingsError::Syntax(e.message().to_owned()))?;
        if file.version != VERSION {
            return Err(SettingsError::Version(file.version));
        }
        Ok(Self {
            device_id: file.device_id.parse()?,
            username: file.username.as_deref().map(Username::parse).transpose()?,
            cluster_id: file.cluster_id.as_deref().map(parse_cluster_id).transpose()?,
            managers: file.managers,
            dns: file.dns,
            sweep: file.sweep,
            ca_fingerprint: file.ca_fingerprint,
            voters: file.voters,
        })
    }

    pub(crate) fn to_toml(&self) -> Result<String, SettingsError> {
        let file = File {
            version: VERSION,
            device_id: self.device_id.to_string(),
            username: self.username.as_ref().map(Username::to_string),
            cluster_id: self.cluster_id.map(hex::encode),
            managers: self.managers.clone(),
            dns: self.dns.clone(),
            sweep: self.sweep.clone(),
            ca_fingerprint: self.ca_fingerprint.clone(),
            voters: self.voters,
        };
        toml::to_string(&file).map_err(|e| SettingsError::Syntax(e.to_string()))
    }
}

/// Parses a cluster id. Fails with [`SettingsError::ClusterId`].
pub(crate) fn parse_cluster_id(text: &str) -> Result<[u8; 16], SettingsError> {
    let bytes = hex::decode(text).map_err(|_| SettingsError::ClusterId)?;
    bytes.try_into().map_err(|_| SettingsError::ClusterId)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_survive_their_text() {
        let mut settings = Settings::fresh().unwrap();
        assert_eq!(Settings::parse(settings.to_toml().unwrap().as_bytes()).unwrap(), settings);
        settings.username = Some(Username::parse("alice").unwrap());
        settings.cluster_id = Some([7; 16]);
        settings.managers = vec!["localhost:8000".into()];
        settings.dns = Some("identity-manager:8000".into());
        settings.sweep = Some("10.0.0.0/28".into());
        settings.ca_fingerprint = Some("ab".repeat(32));
        settings.voters = 5;
        assert_eq!(Settings::parse(settings.to_toml().unwrap().as_bytes()).unwrap(), settings);
    }

    #[test]
    fn unknown_keys_newer_versions_and_bad_ids_are_refused() {
        let good = Settings::fresh().unwrap().to_toml().unwrap();
        let parse = |text: String| Settings::parse(text.as_bytes());
        assert!(matches!(parse(format!("{good}more = 1\n")), Err(SettingsError::Syntax(_))));
        let newer = good.replace("version = 1", "version = 2");
        assert!(matches!(parse(newer), Err(SettingsError::Version(2))));
        let named = format!("{good}username = \"../etc\"\n");
        assert!(matches!(parse(named), Err(SettingsError::Account(_))));
        let foreign = format!("{good}cluster_id = \"12\"\n");
        assert!(matches!(parse(foreign), Err(SettingsError::ClusterId)));
        assert!(Settings::parse(&[0xff]).is_err());
    }
}
