//! Command line of the program.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::Context as _;
use clap::{Parser, ValueEnum};

/// Replays attacks by strangers on managers and users, on loopback, and prints their effect on
/// honest members, users and clients. Exits with code 1 if a target was missed or an error
/// occurred.
#[derive(Clone, Debug, Parser)]
#[command(name = "abuse")]
pub(crate) struct Options {
    /// Attacks to run, in this order [default: all but `presence`].
    #[arg(value_enum)]
    attacks: Vec<Attack>,
    /// Directory of `telegraph-manager` and `telegraph`, which may be of any version [default: that
    /// of this program].
    #[arg(long, value_name = "DIR")]
    bin: Option<PathBuf>,
    /// Duration of each attack, in seconds.
    #[arg(long, default_value_t = 60, value_parser = clap::value_parser!(u64).range(5..=600))]
    seconds: u64,
    /// Run each attack for only ten seconds. This shows that everything works; the figures must not
    /// be quoted.
    #[arg(long, conflicts_with = "seconds")]
    quick: bool,
    /// Number of users of `presence`.
    #[arg(long, default_value_t = 1_000_000)]
    #[arg(value_parser = clap::value_parser!(u64).range(10_000..=1_900_000))]
    pub(crate) users: u64,
    /// Directory for data during the run [default: in the build directory].
    #[arg(long, value_name = "DIR")]
    pub(crate) data: Option<PathBuf>,
    /// Be a bare server at this port, with the certificates in `--data`.
    #[arg(long, hide = true)]
    pub(crate) bare: Option<u16>,
}

/// An attack by strangers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Attack {
    /// Silent connections to the managers' internal ports, while managers are killed.
    RaftPort,
    /// Silent connections to a user's port, while a contact sends messages.
    PeerPort,
    /// Idle connections beyond the managers' limit of open files, while accounts change.
    Descriptors,
    /// Thousands of requests whose replies are never read.
    UnreadAnswers,
    /// Messages of 16 KiB from unregistered senders.
    StrangerFlood,
    /// Many logins with wrong passwords, and many with a right one.
    WrongLogins,
    /// 4,300 idle connections from one address.
    Connections,
    /// Name probes and registrations by one address.
    Registrations,
    /// Heartbeats that ask for 100 contacts, among 100,000 accounts and among 1,000.
    Contacts,
    /// All floods of requests and connections at once, at five managers.
    Floods,
    /// A million users online at five managers, with these floods. Takes 20 GB of disk.
    Presence,
}

impl Options {
    pub(crate) fn attacks(&self) -> &[Attack] {
        let all = Attack::value_variants();
        let usual = all.strip_suffix(&[Attack::Presence]).unwrap_or(all);
        if self.attacks.is_empty() { usual } else { &self.attacks }
    }

    pub(crate) fn window(&self) -> Duration {
        Duration::from_secs(if self.quick { 10 } else { self.seconds })
    }

    /// Returns the directory of the programs.
    pub(crate) fn programs(&self) -> anyhow::Result<PathBuf> {
        let programs = match &self.bin {
            Some(given) => given.clone(),
            None => {
                let this = std::env::current_exe()?;
                this.parent().context("this program lies in a folder")?.to_owned()
            }
        };
        let without_users = [Attack::Contacts, Attack::Floods, Attack::Presence];
        let has_users = self.attacks().iter().any(|it| !without_users.contains(it));
        for program in ["telegraph-manager"].into_iter().chain(has_users.then_some("telegraph")) {
            let path = programs.join(program);
            anyhow::ensure!(path.is_file(), "{} is missing: build it", path.display());
        }
        Ok(programs.canonicalize()?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::CommandFactory as _;

    #[test]
    fn without_a_name_there_are_all_attacks() {
        Options::command().debug_assert();
        let parse = |arguments: &[&str]| Options::try_parse_from(arguments).unwrap();
        let all = parse(&["abuse", "--quick"]);
        assert_eq!((all.attacks().len(), all.window().as_secs()), (10, 10));
        let one = parse(&["abuse", "peer-port", "--seconds", "90"]);
        assert_eq!((one.attacks(), one.window().as_secs()), (&[Attack::PeerPort][..], 90));
    }
}
