//! A user with the program `telegraph`.

use std::ffi::OsString;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io};

use anyhow::{Context as _, bail};
use telegraph_benches::{Process, Usage};
use telegraph_proto::account::{PublicKey, Username};
use telegraph_proto::rest::Peer;
use tokio::time::{Instant, sleep};

use crate::account::Account;
use crate::system::{Setup, System, run};

/// Maximum time until the program is online.
const ONLINE_TIMEOUT: Duration = Duration::from_secs(60);

/// A user with a profile, whose program may be running. Dropping it kills the program.
pub(crate) struct Person {
    name: &'static str,
    program: PathBuf,
    directory: PathBuf,
    /// Arguments that precede every command.
    flags: Vec<OsString>,
    online: Process,
}

/// Address and key of a user who is online.
#[derive(Clone, Debug)]
pub(crate) struct Whereabouts {
    pub(crate) name: Username,
    pub(crate) public_key: PublicKey,
    pub(crate) address: SocketAddr,
}

impl Person {
    /// Registers a user.
    pub(crate) async fn register(
        setup: &Setup,
        system: &System,
        name: &'static str,
    ) -> anyhow::Result<Person> {
        let directory = system.directory().join(name);
        fs::create_dir(&directory)?;
        let password = directory.join("password");
        fs::write(&password, format!("the password of {name}\n"))?;
        let mut flags: Vec<OsString> = vec!["--json".into()];
        let mut flag = |name: &str, value: OsString| flags.extend([name.into(), value]);
        flag("--profile", directory.join("profile").into());
        for address in &system.addresses {
            flag("--manager", address.rest.to_string().into());
        }
        flag("--ca", system.directory().join("certs/ca.pem").into());
        flag("--password-file", password.into());
        let program = setup.programs.join("telegraph");
        // The program prints for a user, so that messages from strangers have their normal effect.
        let mut arguments = flags[1..].to_vec();
        arguments.extend(["run", "--listen", "127.0.0.1:0"].map(OsString::from));
        let online = Process::unattended(&program, arguments, directory.join("screen"));
        let person = Person { name, program, directory, flags, online };
        person.command(&["register", name]).await?;
        Ok(person)
    }

    /// Starts `telegraph run` and waits until others can reach it.
    pub(crate) async fn go_online(&mut self) -> anyhow::Result<SocketAddr> {
        self.online.try_start()?;
        let deadline = Instant::now() + ONLINE_TIMEOUT;
        loop {
            self.online.check()?;
            // If the program is not running, a command opens the profile itself. This fails while
            // the starting program holds it.
            let said = self.command(&["whoami"]).await.unwrap_or_default();
            let said: serde_json::Value = serde_json::from_str(&said).unwrap_or_default();
            if let Some(address) = said["address"].as_str() {
                return Ok(address.parse()?);
            }
            if Instant::now() > deadline {
                bail!("{} is not online after {ONLINE_TIMEOUT:?}", self.name);
            }
            sleep(Duration::from_millis(50)).await;
        }
    }

    /// Sends a message and waits until it is on the recipient's disk.
    ///
    /// If the user is not online, the program is started for this message only, and therefore needs
    /// a new connection to the recipient.
    pub(crate) async fn write(&self, to: &str, timeout: Duration) -> anyhow::Result<()> {
        let timeout = timeout.as_secs().to_string();
        self.command(&["send", to, "hello", "--timeout", &timeout]).await?;
        Ok(())
    }

    /// Sends a message without waiting for the recipient.
    pub(crate) async fn leave(&self, to: &str) -> anyhow::Result<()> {
        self.command(&["send", to, "hello", "--wait", "pending"]).await?;
        Ok(())
    }

    async fn command(&self, arguments: &[&str]) -> anyhow::Result<String> {
        let all: Vec<OsString> =
            self.flags.iter().cloned().chain(arguments.iter().map(OsString::from)).collect();
        let log = self.directory.join("command");
        if let Err(error) = fs::remove_file(&log) {
            anyhow::ensure!(error.kind() == io::ErrorKind::NotFound, error);
        }
        run(&self.program, &all, &log).await.with_context(|| format!("{}'s program", self.name))
    }

    /// Returns the resident memory of the running program, in bytes.
    pub(crate) fn memory(&self) -> anyhow::Result<u64> {
        let process = self.online.id().context("the person is online")?;
        Ok(Usage::of(&[process])?.resident_bytes)
    }

    /// Returns the disk space of the profile, in bytes.
    pub(crate) fn disk(&self) -> anyhow::Result<u64> {
        bytes_below(&self.directory.join("profile"))
    }

    /// Returns the number of bytes that the running program has printed.
    pub(crate) fn printed(&self) -> anyhow::Result<u64> {
        Ok(fs::metadata(self.directory.join("screen"))?.len())
    }
}

/// Returns what the managers report about an online user to `asker`, or to any other account.
pub(crate) async fn find(
    system: &System,
    asker: &Account,
    name: &str,
    address: SocketAddr,
) -> anyhow::Result<Whereabouts> {
    let connection = system.caller.connect(system.addresses[0].rest).await?;
    let peer: Peer = connection.get_as(asker.token(), &format!("/users/{name}")).await?;
    let public_key = PublicKey::from_slice(&peer.public_key.0)?;
    Ok(Whereabouts { name: Username::parse(name)?, public_key, address })
}

/// Returns the disk space of all files below a folder, in bytes.
fn bytes_below(folder: &Path) -> anyhow::Result<u64> {
    use std::os::unix::fs::MetadataExt as _;
    let mut sum = 0;
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        // The file may have been removed in the meantime.
        let Ok(about) = entry.metadata() else { continue };
        sum += if about.is_dir() { bytes_below(&entry.path())? } else { about.blocks() * 512 };
    }
    Ok(sum)
}
