//! `backups --try-restore`: proves that a backup restores, without touching the cluster.

use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use clap::Args;

use crate::backup::restore::contents::{Backup, Content};
use crate::backup::restore::moment::{MOMENT, MomentFlags, PAST};
use crate::backup::restore::point_in_time::Rewound;
use crate::backup::restore::trial::{self, Load};
use crate::backup::store::encryption::Identity;
use crate::backup::store::input::room_for_copy;
use crate::cli::duration;
use crate::cli::output::result;
use crate::clock::{stamp, unix_ms};
use crate::commands::backup::describe;
use crate::commands::particulars::Particulars;

const TRY_RESTORE: &str = "action:try-restore";

#[derive(Debug, Args)]
#[command(mut_group(MOMENT, |it| it.requires(TRY_RESTORE)))]
#[command(mut_arg(PAST, |it| it.requires(TRY_RESTORE)))]
pub struct TrialFlags {
    /// Instead of listing, restore the newest backup and its archived log in TMPDIR, and load the
    /// result. Exits with 0 only if that works and gives data of this service.
    #[arg(id = TRY_RESTORE, long = "try-restore")]
    pub(super) try_restore: bool,
    /// Let --try-restore fail if the backup is older than this, such as 26h.
    #[arg(long, value_name = "BACKUP_AGE", requires = TRY_RESTORE, value_parser = duration)]
    max_age: Option<Duration>,
    /// Let --try-restore fail if the last archived entry is older than this, such as 2h.
    #[arg(long, value_name = "BACKUP_AGE", requires = TRY_RESTORE, value_parser = duration)]
    max_log_age: Option<Duration>,
    #[command(flatten)]
    moment: MomentFlags,
}

impl TrialFlags {
    pub(super) async fn run(
        &self,
        of: &Particulars,
        load: Load<'_>,
        path: &Path,
        identity: Option<Identity>,
        as_json: bool,
    ) -> Result<ExitCode> {
        let room = room_for_copy(path);
        let rewound = Rewound::of(path, self.moment, identity, &room).await?;

        let file = &rewound.plain.path;
        let mut backup = Backup::read(file, of.content)?.named(&rewound.base);
        if matches!(backup.content, Content::Foreign(_) | Content::Fenced(_)) {
            bail!("{backup} is not fit for a restore");
        }

        let loaded = trial::run(of.program, file, &room, load).await;
        if let Some(content) = loaded.with_context(|| format!("failed to load {backup}"))? {
            backup.content = content;
        }
        ensure!(backup.content.is_data(), "{backup} restores, but has no data of this service");

        let made = rewound.made_unix_ms().unwrap_or(backup.summary.time_unix_ms);
        ensure!(
            self.max_log_age.is_none() || rewound.archived_unix_ms.is_some(),
            "{backup} restores, but without an archived log, which --max-log-age asks for"
        );
        let logged = rewound.archived_unix_ms.unwrap_or(made);
        for (flag, limit, time) in
            [("--max-age", self.max_age, made), ("--max-log-age", self.max_log_age, logged)]
        {
            let age = Duration::from_millis(unix_ms().abs_diff(time));
            ensure!(
                limit.is_none_or(|limit| age <= limit),
                "{backup} restores, but {} is outside {flag}; check `status`",
                stamp(time)
            );
        }

        let mut json = describe(&backup.file, &backup.summary);
        json["content"] = backup.content.to_string().into();
        let unchecked = rewound.reached.and_then(|it| it.unchecked);
        json["replies_unchecked_until"] = unchecked.map(|it| it.to_string()).into();
        let ending =
            rewound.ending().unwrap_or(format!("The state ends at {}.", backup.summary.last));
        result(as_json, &json, &format!("{backup} restores. {ending}"));
        Ok(ExitCode::SUCCESS)
    }
}
