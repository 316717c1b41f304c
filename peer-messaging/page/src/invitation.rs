//! Ways on which an invitation link reaches the page.

use std::path::Path;
use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use raft_core_base::disk::RealDisk;
use serde::Deserialize;
use telegraph_interface::CommandError;
use telegraph_interface::commands::invitation::{explain, parse};
use telegraph_sdk::client::invitation::ClusterLink;
use telegraph_sdk::internal::local_file::failed;
use telegraph_sdk::options::Options;

use crate::app::App;
use crate::failure::{Failure, Outcome};

/// File in which a second `telegraph web` leaves its link for the one that serves the page.
const HANDED_OVER: &str = "page-invitation";

#[derive(Deserialize)]
pub(super) struct Pasted {
    link: String,
}

pub(super) async fn locate(link: &ClusterLink, options: Options) -> Result<Options, CommandError> {
    link.locate(options).await.map_err(|error| explain(link, &error))
}

pub(super) async fn paste(State(app): State<Arc<App>>, Json(form): Json<Pasted>) -> Outcome {
    let (link, options) = (parse(&form.link).map_err(Failure)?, app.options.lock().await.clone());
    locate(&link, options).await.map_err(Failure)?;
    app.set_invitation(Some(link));
    app.reload();
    Ok(())
}

pub(super) fn hand_over(profile: &Path, link: &ClusterLink) -> Result<(), CommandError> {
    let file = profile.join(HANDED_OVER);
    let written =
        raft_core_base::disk::replace_unsynced(&RealDisk, &file, link.to_string().as_bytes());
    Ok(written.map_err(failed(&file))?)
}

pub(super) fn take_over(profile: &Path) -> Option<ClusterLink> {
    let file = profile.join(HANDED_OVER);
    let text = std::fs::read_to_string(&file).ok()?;
    let _ = std::fs::remove_file(file);
    text.parse().ok()
}
