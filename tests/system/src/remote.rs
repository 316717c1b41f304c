//! Alice's client with its remote web UI.

use std::net::{SocketAddr, TcpStream};
use std::path::Path;

use telegraph_service::testing::{Process, free_address};
use telegraph_test_support::{built, clean_command, comes_true};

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
        Self::start_with(site, url, &["--push-services=off"])
    }

    /// Starts with further flags. These name the push services, so that no test calls a real one.
    pub fn start_with(site: &'a Site, url: &str, further: &[&str]) -> Self {
        assert!(further.iter().any(|it| it.starts_with("--push-services=")));
        let address = free_address();
        let flags =
            ["web", "--no-open", "--remote-url", url, "--remote-listen", &address.to_string()];
        let mut arguments = site.arguments("alice", &flags);
        for flag in further {
            arguments.retain(|it| it.split('=').next() != flag.split('=').next());
            arguments.push(flag.to_string());
        }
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

    /// Sets the time limit for the managers from the next start on.
    pub fn set_timeout(&mut self, seconds: u32) {
        self.arguments.retain(|it| !it.starts_with("--timeout"));
        self.arguments.push(format!("--timeout={seconds}"));
    }

    /// Starts the program again, with the root certificates of a file instead of the system's.
    pub fn restart_trusting(&mut self, roots: &Path) {
        self.program.terminate();
        let mut command = clean_command(built("telegraph"));
        command.args(&self.arguments).env("SSL_CERT_FILE", roots);
        self.program = Process::of(command, self.site.system.log("alice"));
        self.program.start();
        self.await_start();
    }

    /// Returns a link that creates alice's account, on an invitation from bob.
    pub fn enrolment_link(&self) -> String {
        let invitation = self.site.ok("bob", &["invite"]);
        let flag = format!("--invitation={}", invitation["link"].as_str().unwrap());
        let invited = self.site.ok("alice", &["browsers", "invite", "alice", &flag]);
        invited["link"].as_str().unwrap().into()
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
