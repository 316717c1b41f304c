//! Tells a user who is online that the managers were restored, and whether that has undone a change
//! of the password or the recovery code.

use std::sync::Arc;

use crate::account::Account;
use crate::directory::managers::ManagerClient;
use crate::directory::managers::error::ManagerError;
use crate::directory::managers::owner::SessionOwner as _;
use crate::event::{ClientEvent, EventSender};

pub(super) struct RestoreWatch {
    account: Arc<Account>,
    managers: ManagerClient,
    events: EventSender,
    /// Instance of the managers whose copy of the account was last compared.
    compared: String,
}

impl RestoreWatch {
    pub(super) fn new(
        account: &Arc<Account>,
        managers: &ManagerClient,
        events: &EventSender,
    ) -> Self {
        let (account, managers, events) = (account.clone(), managers.clone(), events.clone());
        Self { account, managers, events, compared: String::new() }
    }

    /// Asks the managers who they are. A restore is reported once, and a lost change at each start
    /// until the user has acted. Cancel safe.
    pub(super) async fn check(&mut self) -> Result<(), ManagerError> {
        let cluster = self.managers.refresh_cluster().await?;
        if self.account.met_other_instance(&cluster) {
            self.events.send(ClientEvent::ManagersRestored);
        }
        if self.compared != cluster.instance_id && self.account.is_restored(&cluster) {
            let own = self.managers.account().await?;
            if !self.account.has_survived(&cluster, &own) {
                self.events.send(ClientEvent::SecretsRestored);
            }
        }
        self.compared = cluster.instance_id;
        Ok(())
    }
}
