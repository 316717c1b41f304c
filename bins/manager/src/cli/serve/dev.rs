//! `serve --dev`: a single manager for trying things out, which creates everything it needs.

use std::convert::Infallible;
use std::fs::DirBuilder;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use raft_core_ops::internal::exit::WrongSettings;
use telegraph_service::certs::{self, Authority, CertificateError, Files};
use telegraph_service::internal::operator::relay_key;
use telegraph_service::{Manager, RegistrationPolicy};

use crate::print;
use crate::settings::Settings;
use crate::settings::flags::DiscoveryListen;
use crate::settings::members::MemberFlag;
use crate::settings::relays::KEY_FILE;

const ROSTER_PAUSE: Duration = Duration::from_secs(5);

/// Directory of a development manager. Deleted with this value, unless the user chose it.
#[derive(Debug)]
pub(crate) struct Development {
    directory: PathBuf,
    is_temporary: bool,
    files: Files,
    /// `None` if its key was taken away.
    authority: Option<Authority>,
    fingerprint: String,
    rest_listen: SocketAddr,
}

impl Development {
    /// Creates the directory and the certificates, or uses those that exist.
    pub(crate) fn prepare(settings: &Settings) -> Result<Self, WrongSettings> {
        let (directory, is_temporary) = match &settings.node.data.data_dir {
            Some(directory) => (directory.clone(), false),
            None => (create_temporary_directory()?, true),
        };
        let certificates = directory.join("certs");
        if directory.join("identity").exists() && !certificates.exists() {
            return Err(WrongSettings::new(
                "--data-dir belongs to a manager that was started without --dev: choose another \
                 directory, or leave out --dev",
            ));
        }
        let files = Files::of(&certificates);
        match files.initialise(&[]) {
            Err(CertificateError::Exists(_)) => {}
            made => made.map_err(WrongSettings::new)?,
        }
        if !settings.relays.is_empty() {
            let key = certificates.join(KEY_FILE);
            relay_key::create_if_missing(&key).map_err(|source| read_error(&key, source))?;
        }
        let fingerprint = files.read().and_then(|tls| certs::fingerprint(&tls.ca_pem));
        let fingerprint = fingerprint.map_err(WrongSettings::new)?;
        let loopback = SocketAddr::from((Ipv4Addr::LOCALHOST, 8000));
        let rest_listen = with_known_port(settings.rest_listen.unwrap_or(loopback));
        let rest_listen = rest_listen.map_err(|source| read_error(&directory, source))?;
        let authority = Authority::read(&files).ok();
        Ok(Self { directory, is_temporary, files, authority, fingerprint, rest_listen })
    }

    /// Completes the given settings with those of a development manager.
    pub(crate) fn complete(&self, settings: &mut Settings) {
        // Two development clusters must not trust each other's statements. The cluster id is
        // derived only from the address of the single member, so the address contains the
        // authority's fingerprint.
        let address = format!("{}.dev:1", self.fingerprint.get(..16).unwrap_or_default());
        let service_address = self.rest_listen.to_string();
        let member = raft_core::membership::Member {
            id: 1,
            address,
            service_address,
            ..raft_core::membership::Member::default()
        };

        // Members and certificates of a real cluster may be named in the environment.
        let node = &mut settings.node;
        node.name = None;
        node.bootstrap_expect = None;
        node.advertise = None;
        node.discovery_dns = None;
        node.discovery_hosts.clear();
        node.discovery_scan = None;
        node.dead_after = None;
        node.ca = Some(self.files.ca.clone());
        node.cert = Some(self.files.cert.clone());
        node.key = Some(self.files.key.clone());
        settings.join_cluster = None;
        settings.node_id = Some(1);
        settings.members = vec![MemberFlag(member)];

        node.data.data_dir = Some(self.directory.clone());
        node.raft_listen.get_or_insert(SocketAddr::from((Ipv4Addr::LOCALHOST, 0)));
        settings.rest_listen = Some(self.rest_listen);
        settings.discovery_listen.get_or_insert(DiscoveryListen(None));

        let is_published = settings.client_addresses.iter().any(|it| !it.trim().is_empty());
        if self.rest_listen.ip().is_loopback() && !is_published {
            settings.registration.get_or_insert(RegistrationPolicy::Open);
        }
    }

    /// Prints the manager's address, and the next commands to type.
    pub(crate) fn print_instructions(&self, manager: &Manager) {
        let (ca, rest) = (self.files.ca.display(), manager.rest_addr());
        print::line(&format!("manager      https://{rest}"));
        print::line(&format!("data         {}", self.directory.display()));
        print::line(&format!("authority    {ca}"));
        print::line(&format!("fingerprint  {}", self.fingerprint));
        print::line("try in another terminal:");
        print::line(&format!("  telegraph --profile bob --manager {rest} --ca {ca} web"));
        print::line(&format!(
            "  telegraph --profile alice --manager {rest} --ca {ca} register alice"
        ));
        print::line(&format!(
            "  curl --cacert {ca} 'https://localhost:{}/readyz?verbose'",
            rest.port()
        ));
    }
}

impl Drop for Development {
    fn drop(&mut self) {
        if self.is_temporary
            && let Err(error) = std::fs::remove_dir_all(&self.directory)
        {
            tracing::warn!(
                %error,
                "failed to delete the temporary directory of --dev; it can be deleted by hand"
            );
        }
    }
}

/// Gives a development manager a roster. Older accounts delay that until the key log has them.
pub(super) async fn sign_roster(
    development: Option<&Development>,
    manager: &Manager,
) -> Infallible {
    if let Some(authority) = development.and_then(|it| it.authority.as_ref()) {
        manager.wait_until_ready().await;
        while let Err(error) = Box::pin(manager.renew_roster(authority)).await {
            tracing::debug!(%error, "failed to renew the roster; will retry");
            tokio::time::sleep(ROSTER_PAUSE).await;
        }
    }
    std::future::pending().await
}

fn create_temporary_directory() -> Result<PathBuf, WrongSettings> {
    let mut name = [0; 8];
    let base = std::env::temp_dir();
    getrandom::fill(&mut name)
        .map_err(|error| read_error(&base, std::io::Error::other(error.to_string())))?;
    let directory = base.join(format!("telegraph-dev-{}", hex::encode(name)));
    // The directory must be new, so that another user's files are never used.
    let made = DirBuilder::new().mode(0o700).create(&directory);
    made.map_err(|source| read_error(&directory, source))?;
    Ok(directory)
}

/// Replaces port 0 with a free port, because the member list must name it before the manager
/// listens.
fn with_known_port(address: SocketAddr) -> std::io::Result<SocketAddr> {
    if address.port() != 0 { Ok(address) } else { TcpListener::bind(address)?.local_addr() }
}

fn read_error(path: &Path, source: std::io::Error) -> WrongSettings {
    WrongSettings(format!("{}: {source}", path.display()))
}
