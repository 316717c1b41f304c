//! Relays, and the paths to people.

use telegraph_circuit::{Access, Client};
use telegraph_proto::account::{AccountId, Username};

use crate::messenger::Messenger;
use crate::messenger::error::MessengerError;
use crate::model::reach::{Home, Obstacle, Path};

impl Messenger {
    /// Sets the relays for people who are not reached directly. After [`Messenger::announce`],
    /// others can also call through them. `None` closes the lines; open circuits stay.
    ///
    /// Must be called within a Tokio runtime. Fails if the pass is for another account.
    pub fn set_relays(&self, access: Option<Access>) -> Result<(), MessengerError> {
        if access.as_ref().is_some_and(|it| it.account_id() != self.account_id()) {
            return Err(MessengerError::Config("the relay pass must be for this account".into()));
        }
        let context = &self.inner.context;
        let client = access.map(|it| Client::new(&context.identity.shared, it)).transpose();
        let client = client.map_err(|error| MessengerError::Config(error.to_string()))?;
        context.paths.relays.send_replace(client);
        self.inner.delivery.retry_relayed();
        Ok(())
    }

    /// Returns the relays at which this messenger waits for callers: at most two.
    pub fn homes(&self) -> Vec<Home> {
        self.inner.context.paths.homes.borrow().clone()
    }

    /// Returns the path that was last used with a user, in either direction. `None` if there was
    /// none since the start, or an attempt has failed since.
    pub fn path(&self, with: &AccountId) -> Option<Path> {
        self.inner.context.paths.outcome(with)?.ok()
    }

    /// Returns why the last attempt to reach a user has failed, if it has.
    pub fn obstacle(&self, to: &AccountId) -> Option<Obstacle> {
        self.inner.context.paths.outcome(to)?.err()
    }

    /// Returns the contacts who cannot call this messenger, so that it connects to them. Like those
    /// of [`Messenger::waiting_for`], the program should report when they come online.
    pub fn ways_back(&self) -> Vec<Username> {
        let context = &self.inner.context;
        let ways = context.ways_back.subscribe().borrow().clone();
        let peers = ways.iter().flat_map(|way| context.store.read_now(|view| view.peer(way.peer)));
        let needed = peers.filter(|it| it.state.way_back_unix_ms > 0 && context.needs_way_back(it));
        needed.filter_map(|peer| peer.username).collect()
    }
}
