//! Where backups may be stored without encryption. A setting that was lost or forgotten must not
//! put readable data where the operator expects none.

use std::path::Path;

use anyhow::{Result, ensure};

use crate::backup::layout::listing::{Depth, outline};
use crate::backup::layout::names::Inventory;
use crate::backup::store::Store;
use crate::backup::store::directory::{backups_beside, is_backup};
use crate::backup::store::encryption::Recipients;
use crate::backup::store::input::is_encrypted_file;

const BESIDE_ENCRYPTED: &str = "it holds encrypted backups, so nothing plain is stored there. Give \
    all members --backup-recipients with a public key. If you want plain backups, choose another \
    location, or move the encrypted ones out of this one";

const FIRST_UPLOAD: &str = "the first upload to a bucket needs --backup-recipients. Give all \
    members a public key from `age-keygen`, or `none` for plain backups";

/// Returns why a schedule may store nothing in a location that has this content.
pub(in crate::backup) fn refusal(
    recipients: &Recipients,
    content: &Inventory,
    is_bucket: bool,
) -> Option<&'static str> {
    if recipients.is_empty() && has_encrypted(content) {
        return Some(BESIDE_ENCRYPTED);
    }
    let is_first_upload = is_bucket && backups(content).next().is_none();
    (is_first_upload && recipients.is_unset()).then_some(FIRST_UPLOAD)
}

/// Fails unless a schedule without keys may use a directory.
pub(in crate::backup) async fn check_directory(directory: &Path) -> Result<()> {
    ensure!(!has_encrypted(&list(directory).await?), BESIDE_ENCRYPTED);
    Ok(())
}

/// Fails if a file would lie beside encrypted backups. An operator may write to a directory that
/// cannot be listed.
pub(crate) async fn check_file(file: &Path) -> Result<()> {
    let content = list(&file.with_file_name(".")).await.unwrap_or_default();
    // An operator may have given an encrypted one any ending.
    let is_beside_encrypted = backups_beside(file).iter().any(|it| is_encrypted_file(it));
    ensure!(
        !has_encrypted(&content) && !is_beside_encrypted,
        "{} would be a plain backup beside encrypted ones. Give --backup-recipients with a public \
         key, or `none` if you want that",
        file.display()
    );
    Ok(())
}

async fn list(directory: &Path) -> Result<Inventory> {
    let store = Store::Local(directory.into());
    Ok(Box::pin(outline(&store, "", Depth::Histories)).await?.inventory)
}

fn has_encrypted(content: &Inventory) -> bool {
    backups(content).any(|name| name.ends_with(".age"))
}

fn backups(content: &Inventory) -> impl Iterator<Item = &String> {
    content.0.keys().filter(|name| is_backup(Path::new(name)))
}
