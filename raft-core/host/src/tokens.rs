//! The callers' bearer tokens.
//!
//! Their file has a line for each: a name, its scopes separated by commas, and the SHA-256 of the
//! token. A token has 256 random bits, so a plain hash is enough to keep it secret.

use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, PoisonError, RwLock};
use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use raft_core::metric::TaskErrors;
use raft_core_base::disk::{Disk as _, RealDisk, replace, text};
use sha2::{Digest as _, Sha256};
use tokio::task::spawn_blocking;

/// The host's scopes, each of which opens one route.
pub(crate) const SCOPES: [&str; 4] = ["commands", "queries", "changes", "metrics"];

/// Longest time for which a change of the file goes unnoticed.
const RELOAD_PAUSE: Duration = Duration::from_secs(1);

type Hash = [u8; 32];

/// Who has sent a request. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Caller(Arc<Grant>);

#[derive(Debug)]
struct Grant {
    name: String,
    scopes: String,
    hash: Hash,
}

impl Caller {
    /// Returns the name of the caller's token. It is empty on a node that asks for no tokens.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.0.name
    }

    /// Returns whether the token has a scope: `commands`, `queries`, `changes`, `metrics` or one of
    /// [your own](crate::HostBuilder::scopes).
    #[must_use]
    pub fn has_scope(&self, scope: &str) -> bool {
        self.scopes().split(',').any(|own| own == scope)
    }

    /// Returns whether `metrics` is the token's only scope.
    pub(crate) fn is_only_for_metrics(&self) -> bool {
        self.has_scope("metrics") && words(self.scopes()).all(|scope| scope == "metrics")
    }

    /// Returns whether this caller has the name and all scopes of another.
    pub(crate) fn covers(&self, other: &Caller) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
            || (self.name() == other.name() && words(other.scopes()).all(|it| self.has_scope(it)))
    }

    pub(crate) fn scopes(&self) -> &str {
        &self.0.scopes
    }
}

pub(crate) struct NewToken {
    pub(crate) token: String,
    pub(crate) scopes: String,
}

/// The tokens that a node accepts.
pub(crate) enum Tokens {
    /// None is needed, and everybody is this caller.
    Open(Caller),
    File {
        path: PathBuf,
        scopes: Vec<&'static str>,
        known: RwLock<HashMap<Hash, Caller>>,
    },
}

impl Tokens {
    /// Reads a file, or without one lets everybody in.
    pub(crate) fn open(file: Option<PathBuf>, scopes: &[&'static str]) -> anyhow::Result<Tokens> {
        let Some(file) = file else {
            let all = Grant { name: String::new(), scopes: scopes.join(","), hash: [0; 32] };
            return Ok(Tokens::Open(Caller(all.into())));
        };
        let known = by_hash(list(&file, scopes)?);
        Ok(Tokens::File { path: file, scopes: scopes.into(), known: known.into() })
    }

    pub(crate) fn find(&self, token: &str) -> Option<Caller> {
        self.with_hash(&Sha256::digest(token).into())
    }

    /// Returns whether the file has this text where a hash belongs. Both have 64 hex digits.
    pub(crate) fn lists_as_hash(&self, token: &str) -> bool {
        raft_core_base::input::fingerprint(token)
            .is_some_and(|hash| self.with_hash(&hash).is_some())
    }

    /// Returns what the token of an earlier request grants now.
    pub(crate) fn renew(&self, caller: &Caller) -> Option<Caller> {
        self.with_hash(&caller.0.hash)
    }

    /// Reads the file again, and returns its first error. A line that cannot be read, or a missing
    /// file, grants nothing.
    pub(crate) fn reload(&self) -> Option<String> {
        let Tokens::File { path, scopes, known } = self else { return None };
        let lines = read(path, scopes);
        let error = lines.iter().find_map(|it| it.as_ref().err()).map(|it| format!("{it:#}"));
        let now = by_hash(lines.into_iter().flatten());
        *known.write().unwrap_or_else(PoisonError::into_inner) = now;
        error
    }

    /// Follows the file for ever.
    pub(crate) async fn follow(self: Arc<Self>, errors: TaskErrors) {
        while let Tokens::File { .. } = *self {
            tokio::time::sleep(RELOAD_PAUSE).await;
            let tokens = Arc::clone(&self);
            let Ok(error) = spawn_blocking(move || tokens.reload()).await else { return };
            let reloaded = error.map_or(Ok(()), Err);
            if let Some(error) = errors.record("tokens", "reload some tokens", &reloaded) {
                tracing::error!(
                    error,
                    "failed to reload some tokens, so their callers are refused; correct the \
                     token file"
                );
            }
        }
        std::future::pending().await
    }

    fn with_hash(&self, hash: &Hash) -> Option<Caller> {
        match self {
            Tokens::Open(everybody) => Some(everybody.clone()),
            Tokens::File { known, .. } => known.read().ok()?.get(hash).cloned(),
        }
    }
}

/// Returns the callers in a file. Fails with the first line that cannot be read.
pub(crate) fn list(file: &Path, scopes: &[&str]) -> anyhow::Result<Vec<Caller>> {
    read(file, scopes).into_iter().collect()
}

/// Adds a caller to a file, which is created if it is missing, and returns the new token and its
/// scopes. Without any, a further token gets those of the newest one of that name.
pub(crate) fn add(
    file: &Path,
    name: &str,
    scopes: &[String],
    may_exist: bool,
) -> anyhow::Result<NewToken> {
    let is_plain = name.chars().all(|it| it.is_alphanumeric() || "-_.@".contains(it));
    let is_valid = is_plain && (1..=64).contains(&name.chars().count());
    ensure!(
        is_valid,
        "invalid token name: it must have 1 to 64 letters, digits or the characters - _ . @"
    );
    let mut secret = [0; 32];
    getrandom::fill(&mut secret).map_err(anyhow::Error::msg)?;
    let token = hex::encode(secret);
    let hash = hex::encode(Sha256::digest(&token));

    let keeps_scopes = scopes.is_empty();
    let mut scopes = scopes.join(",").to_lowercase();
    edit(file, |lines| {
        let newest = lines.iter().rfind(|line| is_named(line, name));
        ensure!(
            may_exist || newest.is_none(),
            "`{name}` already has a token; add --another to create a second one. The old one stays \
             valid until you run `token revoke {name} --older`"
        );
        if keeps_scopes
            && let Some(line) = newest
            && let [_, granted @ .., _] = &Vec::from_iter(words(without_comment(line)))[..]
        {
            scopes = granted.join(",");
        }
        lines.push(format!("{name} {scopes} {hash}"));
        Ok(())
    })?;
    Ok(NewToken { token, scopes })
}

pub(crate) fn revoke(file: &Path, name: &str, keeps_newest: bool) -> anyhow::Result<()> {
    edit(file, |lines| {
        let newest = lines.iter().rfind(|line| is_named(line, name)).cloned();
        let newest = newest.with_context(|| format!("there is no token named `{name}`"))?;
        lines.retain(|line| !is_named(line, name) || (keeps_newest && *line == newest));
        Ok(())
    })
}

fn edit(
    file: &Path,
    change: impl FnOnce(&mut Vec<String>) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    let attempt = || {
        // Otherwise an addition could bring back a token that is revoked at the same moment.
        let lock = RealDisk.lock(&file.with_added_extension("lock"))?;
        let _lock = lock.context("another command is changing it; try again")?;
        let content = if file.try_exists()? { text::read(file)? } else { String::new() };
        let mut lines = Vec::from_iter(content.lines().map(String::from));
        change(&mut lines)?;
        lines.push(String::new());
        anyhow::Ok(replace(&RealDisk, file, lines.join("\n").as_bytes())?)
    };
    attempt().with_context(|| format!("failed to change {}", file.display()))
}

fn is_named(line: &str, name: &str) -> bool {
    words(line).next() == Some(name)
}

fn without_comment(line: &str) -> &str {
    line.split('#').next().unwrap_or_default().trim()
}

fn words(line: &str) -> impl Iterator<Item = &str> {
    line.split(|it: char| it == ',' || it.is_whitespace()).filter(|word| !word.is_empty())
}

fn by_hash(callers: impl IntoIterator<Item = Caller>) -> HashMap<Hash, Caller> {
    callers.into_iter().map(|caller| (caller.0.hash, caller)).collect()
}

fn read(file: &Path, scopes: &[&str]) -> Vec<anyhow::Result<Caller>> {
    let failed = || format!("failed to read the tokens in {}", file.display());
    let content = match text::read(file).with_context(failed) {
        Ok(content) => content,
        Err(error) => return vec![Err(error)],
    };
    let lines = content.lines().map(without_comment);
    let lines = lines.zip(1..).filter(|(line, _)| !line.is_empty());
    lines
        .map(|(line, nth)| parse(line, scopes).with_context(|| format!("{}, line {nth}", failed())))
        .collect()
}

fn parse(line: &str, known: &[&str]) -> anyhow::Result<Caller> {
    let words = Vec::from_iter(words(line));
    let [name, scopes @ .., digits] = &words[..] else {
        bail!("invalid line in the token file: expected NAME SCOPES HASH")
    };
    if let Some(other) = scopes.iter().find(|scope| !known.contains(scope)) {
        bail!("unknown token scope `{other}`; use one of {}", known.join(", "));
    }
    let hash = raft_core_base::input::fingerprint(digits)
        .context("the line must end with the token's hash, as `token add` writes it")?;
    Ok(Caller(Grant { name: (*name).into(), scopes: scopes.join(","), hash }.into()))
}
