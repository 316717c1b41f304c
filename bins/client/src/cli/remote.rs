//! Flags of the remote web UI, and the commands for its browsers.

use std::net::SocketAddr;

use clap::builder::BoolishValueParser;
use clap::{Args, Subcommand};
use telegraph_interface::text::language::t;
use telegraph_page::{Remote, RemoteUrl};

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
    },
}

impl RemoteSettings {
    pub(crate) fn wanted(self) -> Option<Remote> {
        let mut remote = Remote::new(self.remote_url?);
        (remote.listen, remote.is_behind_proxy) = (self.remote_listen, self.behind_proxy);
        Some(remote)
    }
}

fn url(text: &str) -> Result<RemoteUrl, String> {
    text.parse().map_err(|_| t!("not-a-remote-url"))
}

fn address(text: &str) -> Result<SocketAddr, String> {
    telegraph_input::socket_address(text, 8200).ok_or_else(|| t!("not-an-address"))
}
