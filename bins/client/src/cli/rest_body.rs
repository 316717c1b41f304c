//! Arguments of `rest-body`.

use std::net::SocketAddr;

use clap::Subcommand;

use crate::cli::staying::address;

/// Call whose body needs the account's secrets.
#[derive(Debug, Clone, Copy, Subcommand)]
pub(crate) enum RestCall {
    /// For POST /login. It has a secret that opens sessions of your account.
    Login {
        /// Address to announce with the login.
        #[arg(value_name = "IP:PORT", value_parser = address)]
        address: Option<SocketAddr>,
    },
    /// For PUT /users/reconnect/IP/USERNAME.
    Reconnect {
        /// Address to announce.
        #[arg(value_name = "IP:PORT", value_parser = address)]
        address: SocketAddr,
    },
}
