//! Settings of the commands that stay online: `run`, `web` and `chat`.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use clap::builder::BoolishValueParser;
use clap::{ArgAction, Args};
use telegraph_interface::text::language::t;
use telegraph_interface::text::time::parse_duration;
use telegraph_screen::{Notify, Theme};

use crate::cli::remote::RemoteSettings;

#[derive(Debug, Clone, Copy, Args)]
pub(crate) struct OnlineSettings {
    /// Address at which to listen for other clients. Port 0 selects a free port; the default is
    /// every address, IPv4 and IPv6.
    #[arg(long, value_name = "IP:PORT", env = "TELEGRAPH_LISTEN", default_value = "[::]:0")]
    #[arg(value_parser = socket_address)]
    pub(crate) listen: SocketAddr,
    /// Address to announce to others, if it differs from the one that this machine sees.
    #[arg(long, value_name = "IP:PORT", env = "TELEGRAPH_ADVERTISE", value_parser = address)]
    pub(crate) advertise: Option<SocketAddr>,
    /// Asks the router to forward a port, by PCP, NAT-PMP or UPnP. `status` shows the result.
    #[arg(long, env = "TELEGRAPH_PORT_MAPPING", value_name = "on|off")]
    #[arg(value_parser = BoolishValueParser::new(), hide_possible_values = true)]
    #[arg(num_args = 0..=1, require_equals = true, default_missing_value = "on")]
    #[arg(action = ArgAction::Set, default_value = "off")]
    pub(crate) port_mapping: bool,
    /// Accepts every registered user who writes. For bots.
    #[arg(long, env = "TELEGRAPH_ACCEPT_ALL", value_name = "on|off")]
    #[arg(value_parser = BoolishValueParser::new(), hide_possible_values = true)]
    #[arg(num_args = 0..=1, require_equals = true, default_missing_value = "on")]
    #[arg(action = ArgAction::Set, default_value = "off")]
    pub(crate) accept_all: bool,
}

#[derive(Debug, Clone, Args)]
pub(crate) struct RunSettings {
    #[command(flatten)]
    pub(crate) online: OnlineSettings,
    /// Has the terminal ring, or show a notification with the sender's name, when a message
    /// arrives.
    #[arg(long, value_enum, default_value = "off", env = "TELEGRAPH_NOTIFY")]
    pub(crate) notify: Notify,
    /// Leaves the messages unread.
    #[arg(long, env = "TELEGRAPH_PEEK", value_parser = BoolishValueParser::new())]
    pub(crate) peek: bool,
}

#[derive(Debug, Clone, Args)]
pub(crate) struct PageSettings {
    /// Port of the web UI on 127.0.0.1; 0 for a new one each time [default: that of the last time]
    #[arg(long, value_name = "PORT", env = "TELEGRAPH_PAGE_PORT")]
    pub(crate) page_port: Option<u16>,
    /// Only prints the link, instead of opening the browser.
    #[arg(long, env = "TELEGRAPH_NO_OPEN", value_parser = BoolishValueParser::new())]
    pub(crate) no_open: bool,
    /// Time without input after which the web UI asks for the password, such as 5m, or off.
    #[arg(long, value_name = "DURATION", env = "TELEGRAPH_LOCK_AFTER")]
    #[arg(default_value = "15m", value_parser = parse_duration)]
    pub(crate) lock_after: u32,
    /// Whether the web UI accepts small pictures of contacts without asking, within a quota. With
    /// --remote-url, also other small files.
    #[arg(long, env = "TELEGRAPH_PICTURES", value_name = "on|off")]
    #[arg(value_parser = BoolishValueParser::new(), hide_possible_values = true)]
    #[arg(action = ArgAction::Set, default_value = "on")]
    pub(crate) pictures: bool,
    #[command(flatten)]
    pub(crate) remote: RemoteSettings,
}

#[derive(Debug, Clone, Copy, Args)]
pub(crate) struct ScreenSettings {
    /// Colours of the TUI. The variable NO_COLOR turns them off.
    #[arg(long, value_enum, default_value = "terminal", env = "TELEGRAPH_THEME")]
    pub(crate) theme: Theme,
}

fn socket_address(text: &str) -> Result<SocketAddr, String> {
    raft_core_base::input::socket_address(text, 0).ok_or_else(|| t!("not-an-address"))
}

/// Parses an address that belongs to one machine. For any other text, returns the reason why it is
/// refused.
pub(super) fn address(text: &str) -> Result<SocketAddr, String> {
    let address = socket_address(text)?;
    let ip = address.ip();
    let broadcast = ip == IpAddr::V4(Ipv4Addr::BROADCAST);
    if ip.is_unspecified() || ip.is_multicast() || broadcast {
        return Err(t!("not-one-machine", ip));
    }
    Ok(address)
}
