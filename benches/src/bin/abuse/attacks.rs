//! The attacks, one file for each, and their shared code.

mod connections;
mod contacts;
mod descriptors;
mod floods;
mod peer_port;
mod presence;
mod raft_port;
mod registrations;
mod stranger_flood;
mod unread_answers;
mod wrong_logins;

use crate::options::Attack;
use crate::system::Setup;
use crate::table::Table;

/// Runs an attack on a separate system.
pub(crate) async fn run(attack: Attack, setup: &Setup, table: &mut Table) -> anyhow::Result<()> {
    match attack {
        Attack::RaftPort => raft_port::run(setup, table).await,
        Attack::PeerPort => peer_port::run(setup, table).await,
        Attack::Descriptors => descriptors::run(setup, table).await,
        Attack::UnreadAnswers => unread_answers::run(setup, table).await,
        Attack::StrangerFlood => stranger_flood::run(setup, table).await,
        Attack::WrongLogins => wrong_logins::run(setup, table).await,
        Attack::Connections => connections::run(setup, table).await,
        Attack::Contacts => contacts::run(setup, table).await,
        Attack::Floods => floods::run(setup, table).await,
        Attack::Presence => presence::run(setup, table).await,
        Attack::Registrations => registrations::run(setup, table).await,
    }
}
