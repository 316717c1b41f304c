//! Flags of the remote web UI, and the commands for its browsers.

use std::net::SocketAddr;

use clap::builder::BoolishValueParser;
use clap::{Args, Subcommand};
use telegraph_interface::config::Setting;
use telegraph_interface::text::language::t;
use telegraph_page::{PushServices, Remote, RemoteUrl};

/// Only argument of the process that `web` starts for the preview of a picture. It is no part of
/// the command line, and reads no settings.
pub(crate) const PREVIEW_ARGUMENT: &str = "internal-preview";

#[derive(Debug, Clone, Args)]
pub(crate) struct RemoteSettings {
    /// Also serves paired browsers on other machines, through your HTTPS proxy at this address.
    #[arg(long, value_name = "URL", env = "TELEGRAPH_REMOTE_URL", value_parser = url)]
    remote_url: Option<RemoteUrl>,
    /// Address at which to listen for that proxy. It is opened only with --remote-url.
    #[arg(long, value_name = "IP:PORT", env = "TELEGRAPH_REMOTE_LISTEN")]
    #[arg(default_value = "127.0.0.1:8200", value_parser = address)]
    remote_listen: SocketAddr,
    /// Allows a --remote-listen beyond loopback. It has no TLS, so only the proxy may reach it.
    #[arg(long, env = "TELEGRAPH_BEHIND_PROXY", value_parser = BoolishValueParser::new())]
    behind_proxy: bool,
    /// Push services through which a paired browser may ask to be notified, or off.
    #[arg(long, value_name = "HOSTS", env = "TELEGRAPH_PUSH_SERVICES")]
    #[arg(default_value = PushServices::DEFAULT, value_parser = push_services)]
    push_services: PushServices,
}

#[derive(Debug, Clone, Subcommand)]
pub(crate) enum BrowsersAction {
    /// Prints a link, and its QR code, that pairs one browser within ten minutes.
    Pair {
        /// Name for the list, such as phone.
        name: String,
        /// Address of the remote web UI [default: the one that `web` has served last]
        #[arg(long, value_name = "URL", env = "TELEGRAPH_REMOTE_URL", value_parser = url)]
        remote_url: Option<RemoteUrl>,
    },
    /// Prints a link with which one browser creates the account of an empty profile within a day.
    Invite {
        /// Username to suggest.
        username: String,
        /// Invitation link from a friend, or from the server's operator.
        #[arg(long, value_name = "LINK")]
        invitation: String,
        /// Address of the remote web UI [default: the one that `web` has served last]
        #[arg(long, value_name = "URL", env = "TELEGRAPH_REMOTE_URL", value_parser = url)]
        remote_url: Option<RemoteUrl>,
    },
    /// Lists the paired browsers and the unused links.
    List,
    /// Shuts a browser out at once, or cancels its link.
    Revoke {
        /// Name of the browser, as shown in the list.
        #[arg(required_unless_present = "all")]
        name: Option<String>,
        /// Revokes every browser and link.
        #[arg(long, conflicts_with = "name")]
        all: bool,
        /// Also revokes the browsers that it has paired, directly or through others.
        #[arg(long, conflicts_with = "all")]
        with_paired: bool,
    },
}

impl RemoteSettings {
    pub(crate) fn wanted(self) -> Option<Remote> {
        let mut remote = Remote::new(self.remote_url?);
        (remote.listen, remote.is_behind_proxy) = (self.remote_listen, self.behind_proxy);
        remote.push_services = self.push_services;
        if let Ok(program) = std::env::current_exe() {
            remote.preview_command = vec![program.into(), PREVIEW_ARGUMENT.into()];
        }
        Some(remote)
    }

    /// Returns the flags that are given, but have no effect without a URL.
    pub(crate) fn ignored<'a>(&self, settings: &'a [Setting]) -> Vec<&'a str> {
        let given =
            settings.iter().filter(|it| it.source != "default" && self.remote_url.is_none());
        let names = given.map(|it| it.name.as_str());
        names.filter(|it| ["remote-listen", "behind-proxy", "push-services"].contains(it)).collect()
    }
}

fn url(text: &str) -> Result<RemoteUrl, String> {
    text.parse().map_err(|_| t!("not-a-remote-url"))
}

fn push_services(text: &str) -> Result<PushServices, String> {
    text.parse().map_err(|_| t!("not-push-services"))
}

fn address(text: &str) -> Result<SocketAddr, String> {
    raft_core_base::input::socket_address(text, 8200).ok_or_else(|| t!("not-an-address"))
}
