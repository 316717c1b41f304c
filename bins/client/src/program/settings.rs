//! Turns the global flags into the options of a client, and lists the settings in effect.

use std::time::Duration;

use peer_messaging::reach::Proxy;
use telegraph_interface::config::Setting;
use telegraph_interface::response::command_error::CommandError;
use telegraph_interface::text::language::phrase;
use telegraph_sdk::error::ClientError;
use telegraph_sdk::internal::profile::Profile;
use telegraph_sdk::options::Options;
use telegraph_sdk::trust::{Trust, TrustError};

use crate::cli::{Global, Strangers};

/// Lists the settings, with what the profile remembers of `register` and `login`.
pub(super) fn describe_settings(
    global: &Global,
    options: &Options,
    mut settings: Vec<Setting>,
) -> String {
    let saved = Profile::settings_of(&options.profile);
    for setting in settings.iter_mut().filter(|setting| setting.value.is_none()) {
        setting.value = saved.clone().and_then(|saved| match setting.name.as_str() {
            "manager" => Some(saved.managers.join(",")).filter(|list| !list.is_empty()),
            "dns" => saved.dns,
            "sweep" => saved.sweep,
            "ca-fingerprint" => saved.ca_fingerprint,
            _ => None,
        });
        if setting.value.is_some() {
            setting.source = "profile";
        }
    }
    if let Some(proxy) = settings.iter_mut().find(|it| it.name == "proxy") {
        // This leaves the password out.
        proxy.value = Proxy::current().map(|it| it.to_string()).or(proxy.value.take());
    }
    match global.json {
        true => serde_json::json!({ "kind": "config", "settings": settings }).to_string(),
        false => settings.iter().map(Setting::to_toml).collect::<Vec<_>>().join("\n"),
    }
}

/// Sets the proxy of this process. An error does not repeat the value, which may have a password.
pub(super) fn choose_proxy(global: &Global) -> Result<(), CommandError> {
    let is_on = |it: &&str| !it.is_empty() && !raft_core_base::input::is_word(it, "off");
    let proxy = global.proxy.as_deref().filter(is_on).map(str::parse).transpose();
    proxy.map(Proxy::choose).map_err(|_| CommandError::usage(phrase!("error-proxy")))
}

pub(super) fn options(global: &Global) -> Result<Options, CommandError> {
    let profile = global.profile.clone().unwrap_or_else(Options::default_profile);
    let unfit = |error: TrustError| ClientError::Options(error.into());
    let trust = match (&global.ca, &global.ca_fingerprint) {
        (Some(path), None) => {
            let pem = raft_core_base::disk::text::read_bytes(path).map_err(|why| {
                CommandError::usage(phrase!("error-ca", why, path = path.display()))
            })?;
            Some(Trust::of_file(path, pem).map_err(unfit)?)
        }
        (None, Some(hex)) => Some(Trust::parse_fingerprint(hex).map_err(unfit)?),
        (Some(_), Some(_)) => {
            return Err(CommandError::usage(phrase!(
                "error-conflict",
                flag = "ca",
                other = "ca-fingerprint"
            )));
        }
        (None, None) => None,
    };
    Ok(Options {
        managers: global.manager.clone(),
        trust,
        dns: global.dns.clone(),
        sweep: global.sweep.clone(),
        device_name: host_name(),
        refuse_strangers: global.strangers == Strangers::Refuse,
        hidden: global.hidden,
        read_receipts: global.receipts,
        typing: global.typing,
        timeout: Duration::from_secs(global.timeout),
        ..Options::new(profile)
    })
}

/// Returns the name of this machine for the list of sessions.
fn host_name() -> String {
    rustix::system::uname().nodename().to_string_lossy().into_owned()
}
