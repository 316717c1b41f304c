//! Announcement of this client's address, and its comparison with the address on record.

use std::net::SocketAddr;

use telegraph_proto::rest::{Base64, ReconnectRequest};
use tokio::time::{Instant, timeout};

use crate::account::SaveError;
use crate::directory::managers::error::ManagerError;
use crate::directory::person::Person;
use crate::event::ClientEvent;
use crate::presence::address::{advertised, towards_managers};
use crate::presence::heartbeat::{HeartbeatTask, LeaseError, PresenceContext, timed_out};
use crate::presence::second_program::SecondProgramAction;

/// Maximum number of attempts to announce an address. It is signed again if its sequence number was
/// used.
const SIGNING_ATTEMPTS: usize = 3;

impl HeartbeatTask {
    /// Returns the address that should be announced.
    pub(super) fn current_address(&self) -> Option<SocketAddr> {
        self.context.mapper.address().or(self.unmapped_address())
    }

    fn unmapped_address(&self) -> Option<SocketAddr> {
        if self.context.is_hidden {
            return None;
        }
        advertised(
            self.context.messenger.local_addr(),
            self.context.advertise,
            self.manager_address,
        )
    }

    /// Announces a new address if this machine's address has changed, for example with the network.
    /// The last address stays announced until a new one is known.
    pub(super) fn update_address(&mut self) -> Result<(), SaveError> {
        let found = self.current_address();
        let is_new =
            found != *self.announced.borrow() || self.local_address != self.unmapped_address();
        let Some(address) = found.filter(|_| is_new) else {
            return Ok(());
        };
        self.announce(address)
    }

    /// Updates the address of a manager, as the managers' names may resolve to other addresses now.
    pub(super) async fn locate_managers(&mut self) {
        let believed = self.context.managers.addresses();
        let found =
            timeout(self.request_timeout(), towards_managers(&believed)).await.ok().flatten();
        self.manager_address = found.or(self.manager_address);
    }

    /// Records that the managers have accepted the address. Notifies the user if the address is
    /// new.
    fn address_published(&mut self, address: SocketAddr) {
        self.published = true;
        if self.reported_address.replace(address) != Some(address) {
            self.context.events.send(ClientEvent::AddressChanged { address });
        }
    }

    /// Signs a statement that this client is at `address`, and sends it to contacts. The managers
    /// receive it with the next [`HeartbeatTask::publish`].
    pub(super) fn announce(&mut self, address: SocketAddr) -> Result<(), SaveError> {
        // Many routers forward a mapped port only for callers from outside.
        let local = self.unmapped_address();
        let addresses: Vec<_> =
            [address].into_iter().chain(local.filter(|it| *it != address)).collect();
        let statement = self.context.account.sign_address(&addresses)?;
        self.local_address = local;
        self.context.messenger.announce(statement.clone());
        self.statement = Some(statement);
        self.published = false;
        self.announced.send_replace(Some(address));
        Ok(())
    }

    /// Announces the address to the managers, if there is one. Signs it again if its sequence
    /// number was used in the meantime.
    pub(super) async fn publish(&mut self) -> Result<(), LeaseError> {
        if self.context.is_hidden {
            // A program that was killed may have left a lease.
            return Ok(self.context.managers.leave().await?);
        }
        let mut last = None;
        for _ in 0..SIGNING_ATTEMPTS {
            let address = *self.announced.borrow();
            let (Some(address), Some(statement)) = (address, &self.statement) else {
                return Ok(());
            };
            let PresenceContext { account, managers, .. } = &self.context;
            let address_statement = Base64::statement(statement);
            let request = ReconnectRequest { port: address.port(), address_statement };
            match managers.reconnect(&account.username, address.ip(), &request).await {
                Ok(()) => {
                    self.address_published(address);
                    return Ok(());
                }
                Err(error @ ManagerError::StaleSequence(_)) => {
                    let own = managers.account().await?;
                    if own.public.address_statement.as_ref() == Some(&request.address_statement) {
                        // This statement was accepted, and only the reply was lost.
                        self.address_published(address);
                        return Ok(());
                    }
                    account.raise_sequence(own.sequence);
                    self.announce(address)?;
                    last = Some(error);
                }
                Err(error) => return Err(error.into()),
            }
        }
        Err(last.unwrap_or(ManagerError::OutcomeUnknown).into())
    }

    /// Makes sure that our address is on record, unless another program has announced one since and
    /// answers there. `on_record` is the sequence number that the managers have reported.
    pub(super) async fn check_recorded_address(
        &mut self,
        on_record: Option<u64>,
    ) -> Result<(), LeaseError> {
        let own = self.statement.as_ref().map(|statement| statement.sequence);
        let (Some(address), Some(own)) = (*self.announced.borrow(), own) else { return Ok(()) };
        if on_record == Some(own) {
            self.second_program_answers = false;
            return Ok(());
        }
        let PresenceContext { account, managers, messenger, events, .. } = &self.context;
        let kept = timeout(self.request_timeout(), managers.account())
            .await
            .map_err(|_| timed_out())??;
        let person = Person::verify(&kept.public, &account.cluster_id)
            .map_err(|error| ManagerError::Malformed(error.to_string()))?;
        let number = person.address_sequence;
        if number == own {
            // The manager that was asked first lags behind.
            return Ok(());
        }
        let theirs = person.addresses.first().copied().filter(|_| number > own);
        if theirs == Some(address) {
            // At one address only one program can be reached, no matter which one announces it. A
            // statement that was not signed here was signed by another program.
            self.statement = kept.public.address_statement.and_then(|kept| kept.to_statement());
            events.send(ClientEvent::SecondProgram { address: theirs, is_newer: true });
            return Ok(());
        }
        if let Some(theirs) = theirs {
            let called = timeout(self.request_timeout(), messenger.has_duplicate_at(theirs)).await;
            self.second_program_answers = called == Ok(true);
            match self.second_program.next_action(
                number,
                self.second_program_answers,
                Instant::now(),
            ) {
                SecondProgramAction::Report => {
                    let address = Some(theirs);
                    events.send(ClientEvent::SecondProgram { address, is_newer: true });
                    return Ok(());
                }
                SecondProgramAction::Ignore => return Ok(()),
                SecondProgramAction::Replace => {}
            }
        }
        account.raise_sequence(kept.sequence);
        self.announce(address)?;
        self.publish().await?;
        if let Some(abandoned) = theirs {
            self.context.events.send(ClientEvent::AddressRestored { address, abandoned });
        }
        Ok(())
    }

    /// Notifies the user if another program with this profile has called.
    pub(super) fn report_second_program(&mut self) {
        let Some(addresses) = self.context.messenger.take_duplicate() else { return };
        let address = addresses.first().copied();
        if self.reported_caller != Some(address) {
            self.reported_caller = Some(address);
            self.context.events.send(ClientEvent::SecondProgram { address, is_newer: false });
        }
    }
}
