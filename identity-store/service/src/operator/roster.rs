//! Renewal of the roster, and the end of an upgrade.
//!
//! - `draft.rs`: one manager's list of the voters, as text.
//! - `signer.rs`: the authority's decision about such lists.

pub mod draft;
pub mod signer;

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use futures_util::future::try_join_all;
use prost::Message as _;
use telegraph_proto::admin::trust_service_client::TrustServiceClient;
use telegraph_proto::admin::{
    DraftRosterRequest, FinishUpgradeRequest, RosterDraft, SetRosterRequest,
};
use telegraph_proto::identity::RosterBody;
use telegraph_proto::roster::Roster;
use tokio::time::sleep;

use crate::operator::overview::{asks_for, own_status};
use crate::operator::particulars::node_at;
use crate::operator::roster::draft::{Draft, agreed};
use crate::operator::roster::signer::Signer;

const PAUSE: Duration = Duration::from_millis(500);

/// Begins the key log, and waits until it has all accounts.
pub async fn finish_upgrade(data_dir: &Path, limit: Duration) -> Result<()> {
    let finish =
        async |to| TrustServiceClient::new(to).finish_upgrade(FinishUpgradeRequest {}).await;
    node_at(data_dir, limit).call(finish).await.map(drop)
}

/// Returns the voters as one manager names them.
pub async fn draft(data_dir: &Path, limit: Duration) -> Result<Draft> {
    let cluster = node_at(data_dir, limit).cluster().await?;
    ensure!(
        !cluster.cluster_id.is_empty(),
        "cannot draft a roster, because no cluster is formed yet: see `status` for what is \
         missing, then try again"
    );
    let mut all = cluster.members.iter().flat_map(|it| &it.status);
    ensure!(
        all.all(|it| !it.signing_key.is_empty()) && !asks_for(&cluster, "upgrade"),
        "no roster is made while the leader adds the accounts to the key log: try again once \
         `upgrade finish` has returned"
    );
    let own = own_status(&cluster)
        .context("this manager is not a member yet: try again once it has joined")?;
    let body = RosterBody::decode(&ask(data_dir, limit).await?.body[..])?;
    Ok(Draft::new(body, own.signing_key.clone()))
}

/// Returns the roster in force.
pub async fn current(data_dir: &Path, limit: Duration) -> Result<Roster> {
    let encoded = ask(data_dir, limit).await?.current;
    ensure!(!encoded.is_empty(), "there is no roster: run `roster renew`");
    Ok(Roster::verify(&encoded)?)
}

/// Fails if a roster is dated a day or more after both log time and the roster in force.
pub async fn check_date(data_dir: &Path, roster: &Roster, limit: Duration) -> Result<()> {
    // A manager that cannot draft may still take a roster, and `set` reports any other failure.
    signer::check_date(roster.body().version, &ask(data_dir, limit).await.unwrap_or_default())
}

/// Gives all managers a roster.
pub async fn set(data_dir: &Path, roster: &Roster, limit: Duration) -> Result<()> {
    let request = SetRosterRequest { roster: roster.as_bytes().into() };
    let set = async |to| TrustServiceClient::new(to).set_roster(request).await;
    node_at(data_dir, limit).call(set).await.map(drop)
}

/// Drafts, signs and sets a roster. Several managers must all be voters, and agree. Each answer may
/// take `limit`, and failed questions are repeated for `wait`.
pub async fn renew(
    data_dirs: &[PathBuf],
    signer: &Signer,
    limit: Duration,
    wait: Duration,
) -> Result<Roster> {
    let (first, began) = (data_dirs.first().context("no manager is named")?, Instant::now());
    let drafts = repeat(began, wait, async || {
        let drafts = try_join_all(data_dirs.iter().map(|it| draft(it, limit))).await?;
        for (draft, directory) in drafts.iter().zip(data_dirs) {
            let counts = drafts.len() == 1 || draft.is_of_voter();
            ensure!(
                counts,
                "cannot renew the roster: the manager of {} has no vote; name only the data \
                 directories of voters",
                directory.display()
            );
        }
        agreed(&drafts)?;
        Ok((drafts, ask(first, limit).await?))
    });
    let (drafts, cluster) = Box::pin(drafts).await?;
    let roster = signer.sign_for(&drafts, &cluster)?;
    if !current(first, limit).await.is_ok_and(|it| it == roster) {
        Box::pin(repeat(began, wait, async || set(first, &roster, limit).await)).await?;
    }
    signer.write_for_clients(&roster)?;
    Ok(roster)
}

async fn repeat<T>(began: Instant, wait: Duration, work: impl AsyncFn() -> Result<T>) -> Result<T> {
    loop {
        match work().await {
            Err(_) if began.elapsed() < wait => sleep(PAUSE).await,
            done => return done,
        }
    }
}

async fn ask(data_dir: &Path, limit: Duration) -> Result<RosterDraft> {
    let draft = async |to| TrustServiceClient::new(to).draft_roster(DraftRosterRequest {}).await;
    node_at(data_dir, limit).call(draft).await
}
