//! One manager's list of the voters, as text that people can compare.

use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

use anyhow::{Context as _, Result, bail, ensure};
use raft_core_base::input::pasted::unquote;
use telegraph_proto::identity::{RosterBody, RosterEntry};

/// Claim of one manager. None of it is proven.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Draft {
    body: RosterBody,
    /// Key that the manager calls its own.
    pub(super) author: Vec<u8>,
}

impl Draft {
    pub(super) fn new(mut body: RosterBody, author: Vec<u8>) -> Self {
        body.managers.sort_by(|one, other| one.name.cmp(&other.name));
        Self { body, author }
    }

    pub(super) fn is_of_voter(&self) -> bool {
        keys(&self.body).contains(&self.author)
    }

    fn read_line(&mut self, words: &[&str]) -> Result<()> {
        let bytes = |text: &str, count: usize| {
            let decoded = hex::decode(text).ok().filter(|it| it.len() == count);
            decoded.with_context(|| format!("expected {} hexadecimal digits", 2 * count))
        };
        match *words {
            [] => {}
            ["cluster", id] => self.body.cluster_id = bytes(id, 16)?,
            ["instance", id] => self.body.instance_id = bytes(id, 16)?,
            ["version", number] => self.body.version = number.parse()?,
            ["strict", state @ ("on" | "off")] => self.body.is_strict = state == "on",
            ["manager", key, name] => {
                let entry = RosterEntry { name: name.into(), public_key: bytes(key, 32)? };
                self.body.managers.push(entry);
            }
            ["author", key] if self.author.is_empty() => self.author = bytes(key, 32)?,
            _ => bail!("unrecognized line: expected the output of `roster draft`, unedited"),
        }
        Ok(())
    }
}

impl fmt::Display for Draft {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}\nauthor    {}", describe(&self.body), hex::encode(&self.author))
    }
}

impl FromStr for Draft {
    type Err = anyhow::Error;

    fn from_str(text: &str) -> Result<Self> {
        let mut draft = Self::default();
        for (number, line) in (1..).zip(text.lines()) {
            let read = draft.read_line(&Vec::from_iter(unquote(line).split_whitespace()));
            read.with_context(|| format!("line {number} of the draft"))?;
        }
        ensure!(
            !draft.author.is_empty(),
            "the draft is empty or cut short: make it again with `roster draft`"
        );
        Ok(draft)
    }
}

/// Returns the lines that a draft and a roster have in common.
pub fn describe(body: &RosterBody) -> String {
    let mut lines = vec![
        format!("cluster   {}", hex::encode(&body.cluster_id)),
        format!("instance  {}", hex::encode(&body.instance_id)),
        format!("version   {}", body.version),
        format!("strict    {}", if body.is_strict { "on" } else { "off" }),
    ];
    for RosterEntry { name, public_key } in &body.managers {
        // A name must not hide other lines in a terminal.
        lines.push(format!("manager   {}  {}", hex::encode(public_key), name.escape_default()));
    }
    lines.join("\n")
}

/// Returns the content of drafts that all name the same cluster and keys.
pub(super) fn agreed(drafts: &[Draft]) -> Result<&RosterBody> {
    let first = &drafts.first().context("there is no draft")?.body;
    ensure!(
        drafts.iter().all(|it| has_same_managers(&it.body, first)),
        "the managers name different voters: try again, then compare `roster draft` of each"
    );
    Ok(first)
}

pub(super) fn has_same_managers(one: &RosterBody, other: &RosterBody) -> bool {
    is_same_log(one, other) && keys(one) == keys(other)
}

pub(super) fn is_same_log(one: &RosterBody, other: &RosterBody) -> bool {
    one.cluster_id == other.cluster_id && one.instance_id == other.instance_id
}

pub(super) fn keys(body: &RosterBody) -> BTreeSet<&Vec<u8>> {
    body.managers.iter().map(|it| &it.public_key).collect()
}
