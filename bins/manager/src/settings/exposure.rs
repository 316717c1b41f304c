//! The settings by which a manager faces people outside.

use raft_core_ops::backup::scheduler::{BackupPlan, WrongPlan};
use telegraph_service::ConfigError;
use telegraph_service::exposure::Exposure;

use crate::settings::Settings;

impl Settings {
    pub(crate) fn exposure(&self) -> Result<Exposure, ConfigError> {
        let mut exposure = Exposure::default();
        exposure.client_addresses.clone_from(&self.client_addresses);
        exposure.no_fence = self.no_fence.unwrap_or(false);
        exposure.never_votes = self.never_votes.unwrap_or(false);
        exposure.needs_discovery = self.discovery_listen.is_some();
        exposure
            .checked_addresses()
            .map_err(|why| ConfigError { field: "client-addresses", why })?;
        if exposure.never_votes && !self.members.is_empty() && self.join_cluster.is_none() {
            let why = "needs --join-cluster, because all first members of a list vote".into();
            return Err(ConfigError { field: "never-votes", why });
        }
        exposure.forms_beside_backups = self.wait_for_restore == Some(false);
        if self.wait_for_restore == Some(true) && !self.has_backups() {
            let why = "needs --backup-dir or --backup-url".into();
            return Err(ConfigError { field: "wait-for-restore", why });
        }
        exposure.uploads = self.uploads();
        exposure.backup_recipients.clone_from(&self.backup_recipients);
        exposure.backup_log_every = self.backup_log_every.map(|it| it.0);
        let local = self.backup_dir.clone().map(|directory| self.schedule(directory));
        BackupPlan::new(local, self.uploads(), &self.backup_recipients, exposure.backup_log_every)
            .map_err(|WrongPlan { flag, why }| ConfigError { field: flag, why })?;
        Ok(exposure)
    }
}
