//! The file of settings, and the errors of settings from any source.

use std::path::{Path, PathBuf};

use serde::Deserialize;
use serde::de::DeserializeOwned;
use telegraph_proto::text::abridged;
use telegraph_service::ConfigError;
use telegraph_service::certs::CertificateError;

/// Error of settings that cannot be used.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SettingsError {
    #[error("required settings are missing: {}. {EXAMPLE}", .0.join(", "))]
    Missing(Vec<&'static str>),
    #[error(
        "--node-id and --member belong to a fixed list of managers; --name, --bootstrap-expect, \
         --advertise and --discovery-… to one that finds the others by itself: give only those of \
         one kind"
    )]
    ListAndSearch,
    #[error(
        "--backup-every and --backup-keep need --backup-dir or --backup-url: there would be no \
         backups without one, so add it"
    )]
    NoBackupDirectory,
    #[error("--web needs --data-dir or --config to find the manager: add one of them")]
    NoDirectoryForPage,
    #[error("{} has no `data-dir`: add it, or give --data-dir", .0.display())]
    NoDataDirectory(PathBuf),
    #[error("{}: {source}", path.display())]
    Read { path: PathBuf, source: std::io::Error },
    #[error("{}: {}", path.display(), abridged(why))]
    Toml { path: PathBuf, why: String },
    #[error("{}: unknown key `{key:.80}`; the nearest known one is `{nearest}`", path.display())]
    UnknownKey { path: PathBuf, key: String, nearest: String },
    #[error(transparent)]
    Credentials(#[from] CertificateError),
    #[error(transparent)]
    Config(#[from] ConfigError),
}

/// Example that is printed when required settings are missing.
const EXAMPLE: &str = "One of three managers, for example: `telegraph-manager serve --name \
    manager-1 --bootstrap-expect 3 --discovery-dns managers.example --data-dir data --ca ca.pem \
    --cert manager.pem --key manager.key`, with the files of `telegraph-manager certs init --dir \
    .`; to try things, `serve --dev` needs nothing";

/// Names the setting in place of the field of raft-core that it fills.
pub(crate) fn by_setting(error: ConfigError) -> ConfigError {
    let field = match error.field {
        "assembly.address" | "assembly.service_address" => "advertise",
        field => field.trim_start_matches("assembly."),
    };
    ConfigError { field, ..error }
}

/// Returns the data directory that a file of settings names.
pub(crate) fn data_dir_in(path: &Path) -> Result<PathBuf, SettingsError> {
    let settings: toml::Table = read_toml(path)?;
    let named = settings.get("data-dir").and_then(toml::Value::as_str);
    named.map(PathBuf::from).ok_or_else(|| SettingsError::NoDataDirectory(path.into()))
}

/// Returns the keys to which a file of settings has backups encrypted.
pub(crate) fn recipients_in(path: &Path) -> Result<Vec<String>, SettingsError> {
    #[derive(Deserialize)]
    #[serde(rename_all = "kebab-case")]
    struct Encryption {
        #[serde(default, deserialize_with = "crate::settings::flags::one_or_many")]
        backup_recipients: Vec<String>,
    }
    Ok(read_toml::<Encryption>(path)?.backup_recipients)
}

/// Reads a TOML file. An error names the line.
pub(crate) fn read_toml<T: DeserializeOwned>(path: &Path) -> Result<T, SettingsError> {
    let text = raft_core_base::disk::text::read(path)
        .map_err(|source| SettingsError::Read { path: path.into(), source })?;
    toml::from_str(&text)
        .map_err(|error| SettingsError::Toml { path: path.into(), why: error.to_string() })
}
