//! The settings of scheduled backups.

use std::path::PathBuf;
use std::time::Duration;

use raft_core_ops::backup::restore::reach::Locations;
use telegraph_service::BackupSchedule;

use crate::settings::Settings;
use crate::settings::flags::DurationFlag;

impl Settings {
    /// Compose passes a variable that is not set as an empty one, which must not override the file.
    pub(super) fn drop_empty_backup_settings(&mut self) {
        self.backup_url.take_if(|it| it.trim().is_empty());
        self.backup_recipients.retain(|it| !it.trim().is_empty());
    }

    pub(super) fn schedule(&self, directory: PathBuf) -> BackupSchedule {
        let every = self.backup_every.map_or(Duration::from_hours(24), |DurationFlag(time)| time);
        BackupSchedule { directory, every, keep: self.backup_keep.unwrap_or(7) }
    }

    pub(super) fn uploads(&self) -> Option<BackupSchedule> {
        let url = self.backup_url.as_deref()?.trim();
        (!url.is_empty()).then(|| self.schedule(url.into()))
    }

    pub(crate) fn locations(&self) -> Locations {
        Locations {
            backup_dir: self.backup_dir.clone(),
            backup_url: self.uploads().map(|schedule| schedule.directory),
            archives_log: self.backup_log_every.is_some(),
        }
    }

    pub(super) fn has_backups(&self) -> bool {
        self.backup_dir.is_some() || self.uploads().is_some()
    }
}
