//! Alice's client with its remote web UI.

use std::net::{SocketAddr, TcpStream};

use telegraph_service::testing::{Process, free_address};
use telegraph_test_support::comes_true;

use crate::site::Site;

pub struct Host<'a> {
    pub site: &'a Site,
    pub program: Process,
    /// Address to which a proxy forwards.
    pub address: SocketAddr,
    arguments: Vec<String>,
}

impl<'a> Host<'a> {
    /// Starts with the password in a file.
    pub fn start(site: &'a Site, url: &str) -> Self {
        let address = free_address();
        let flags =
            ["web", "--no-open", "--remote-url", url, "--remote-listen", &address.to_string()];
        let arguments = site.arguments("alice", &flags);
        let program = site.launch("telegraph", "alice", arguments.clone());
        let mut host = Self { site, program, address, arguments };
        host.await_start();
        host
    }

    /// Starts the program again after a kill, without the password.
    pub fn restart(&mut self) {
        self.arguments.retain(|it| !it.starts_with("--password-file"));
        self.program = self.site.launch("telegraph", "alice", self.arguments.clone());
        self.await_start();
    }

    /// Returns a new pairing link.
    pub fn link(&self, name: &str) -> String {
        self.site.ok("alice", &["browsers", "pair", name])["link"].as_str().unwrap().into()
    }

    fn await_start(&mut self) {
        let local_link = self.site.system.profile("alice").join("page-link");
        assert!(comes_true(|| {
            self.program.assert_running();
            TcpStream::connect(self.address).is_ok() && local_link.exists()
        }));
    }
}
