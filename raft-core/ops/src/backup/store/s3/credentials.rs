//! Configures the client of S3 from the usual variables and files of AWS.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use object_store::aws::{AmazonS3Builder, Checksum};
use object_store::{Certificate, ClientOptions};
use raft_core_base::disk::text;

use crate::backup::store::ini;

const KEY_ID: &str = "AWS_ACCESS_KEY_ID";
const SECRET_KEY: &str = "AWS_SECRET_ACCESS_KEY";
const SECRETS: [&str; 3] = [KEY_ID, SECRET_KEY, "AWS_SESSION_TOKEN"];

/// Variables that lead to temporary credentials.
const PROVIDERS: [&str; 4] = [
    "AWS_WEB_IDENTITY_TOKEN_FILE",
    "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI",
    "AWS_CONTAINER_CREDENTIALS_FULL_URI",
    "AWS_METADATA_ENDPOINT",
];

/// Time for the store to take one part and answer, which suffices at 30 kB a second.
const PART_TIMEOUT: Duration = Duration::from_mins(10);

type Variables = BTreeMap<String, String>;

/// Reads the files anew at each call, so that a rotated key needs no restart. Blocks.
pub(super) fn from_environment() -> Result<AmazonS3Builder> {
    let all = std::env::vars_os().filter_map(|(name, value)| {
        Some((name.into_string().ok()?, value.to_str()?.trim().to_owned()))
    });
    // Compose files pass a variable that is not set as an empty one.
    let variables = with_secrets(all.filter(|(_, value)| !value.is_empty()).collect())?;
    let mut options = ClientOptions::new().with_timeout_disabled().with_read_timeout(PART_TIMEOUT);
    if let Some(endpoint) = endpoint(&variables) {
        let url = endpoint.parse::<hyper::Uri>().unwrap_or_default();
        ensure!(
            matches!(url.scheme_str(), Some("http" | "https")),
            "AWS_ENDPOINT_URL must be a URL that begins with https:// or http://"
        );
        // The client fails in an image without the system's roots, unless it is told to skip them.
        let is_plain = url.scheme_str() == Some("http");
        options = options.with_allow_http(is_plain).with_no_system_certificates(is_plain);
    }
    if let Some(file) = variables.get("AWS_CA_BUNDLE") {
        let pem = text::read_pem(file.as_ref()).with_context(|| format!("AWS_CA_BUNDLE {file}"))?;
        let roots = Certificate::from_pem_bundle(&pem)?;
        // Otherwise the system's authorities would be trusted in place of the file's.
        ensure!(
            pem.is_empty() || !roots.is_empty(),
            "AWS_CA_BUNDLE {file} holds no certificate; expected PEM"
        );
        for root in roots {
            options = options.with_root_certificate(root).with_no_system_certificates(true);
        }
    }
    let mut builder = AmazonS3Builder::new().with_client_options(options);
    // Object Lock needs it. Another store may not know it, and gets it only when it asks.
    if is_aws(&variables) {
        builder = builder.with_checksum_algorithm(Checksum::SHA256);
    }
    for (name, value) in variables.iter().filter(|(name, _)| name.starts_with("AWS_")) {
        if let Ok(key) = name.to_lowercase().parse() {
            builder = builder.with_config(key, value);
        }
    }
    Ok(builder)
}

fn is_aws(variables: &Variables) -> bool {
    endpoint(variables).is_none_or(|it| it.contains(".amazonaws.com"))
}

fn endpoint(variables: &Variables) -> Option<&String> {
    let names = ["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL", "AWS_ENDPOINT"];
    names.into_iter().find_map(|name| variables.get(name))
}

/// Adds the secrets that lie in files, and checks that there are some.
fn with_secrets(mut variables: Variables) -> Result<Variables> {
    for name in SECRETS {
        if let Some(file) = variables.get(&format!("{name}_FILE")) {
            let secret =
                text::read(file.as_ref()).with_context(|| format!("{name}_FILE {file}"))?;
            variables.insert(name.into(), secret.trim().into());
        }
    }
    let has_provider = PROVIDERS.iter().any(|name| variables.contains_key(*name));
    if !variables.contains_key(KEY_ID) && !has_provider {
        variables.extend(profile(&variables)?);
    }
    // The client panics at a value that cannot be part of a header or a URL.
    for name in SECRETS.into_iter().chain(["AWS_REGION", "AWS_DEFAULT_REGION"]) {
        let is_usable = |it: &String| match name {
            SECRET_KEY => !it.contains(['\n', '\0']),
            _ if name.ends_with("REGION") => {
                it.bytes().all(|it| it.is_ascii_alphanumeric() || b"-_".contains(&it))
            }
            _ => it.bytes().all(|it| it.is_ascii_graphic()),
        };
        ensure!(variables.get(name).is_none_or(is_usable), "{name} must be a single word");
    }
    // The role of an EC2 instance is of no use at another store.
    let may_have_role = is_aws(&variables)
        && !variables
            .get("AWS_EC2_METADATA_DISABLED")
            .is_some_and(|it| it.eq_ignore_ascii_case("true"));
    ensure!(
        variables.contains_key(KEY_ID) || has_provider || may_have_role,
        "there are no credentials: set {KEY_ID} and {SECRET_KEY}, or AWS_SHARED_CREDENTIALS_FILE"
    );
    Ok(variables)
}

/// Returns the secrets in the shared credentials file, if there is one.
fn profile(variables: &Variables) -> Result<Variables> {
    let usual = variables.get("HOME").map(|home| Path::new(home).join(".aws/credentials"));
    let named = variables.get("AWS_SHARED_CREDENTIALS_FILE").map(Into::into);
    let Some(file) = named.or(usual.filter(|it| it.exists())) else { return Ok(Variables::new()) };
    let wanted = variables.get("AWS_PROFILE").map_or("default", String::as_str);
    let content = text::read(&file).with_context(|| file.display().to_string())?;
    let mut secrets = ini::section(&content, wanted);
    secrets.retain(|name, _| SECRETS.contains(&name.as_str()));
    ensure!(secrets.contains_key(KEY_ID), "{} has no keys in [{wanted}]", file.display());
    Ok(secrets)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_come_from_files_as_people_save_them() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let shared = "AWS_SHARED_CREDENTIALS_FILE";
        for (variable, content, expected) in [
            ("AWS_ACCESS_KEY_ID_FILE", "\u{feff}right\r\n", "right"),
            ("AWS_ACCESS_KEY_ID_FILE", "one\ntwo", "a single word"),
            (shared, "[default]\r\naws_access_key_id = right\r\n[b]\naws_access_key_id=b", "right"),
            (shared, "AWS_ACCESS_KEY_ID=\"right\"", "right"),
            (shared, "[b]\naws_access_key_id=b", "no keys in [default]"),
            ("AWS_ENDPOINT_URL", "", "or AWS_SHARED_CREDENTIALS_FILE"),
        ] {
            std::fs::write(&file, content).unwrap();
            let found = with_secrets([(variable.into(), file.path().display().to_string())].into());
            let said = found.map_or_else(|it| it.to_string(), |it| it[KEY_ID].clone());
            assert!(said.ends_with(expected), "{content}: {said}");
        }
    }
}
