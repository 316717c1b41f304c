//! The layouts of all types of a service, by version.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use crate::schema::change::{SchemaChange, Subject};
use crate::schema::compare::{Effect, compare};
use crate::schema::layout::{Kind, Layout};
use crate::schema::{ordered, payload, text, trace, value};

/// Maximum number of differences in one error, which must fit into a gRPC status.
const NAMED_MAX: usize = 5;

/// Line of a description whose names are binding.
const BINDING_NAMES: &str = "names binding";

/// Description of the commands, replies and state of one build. It is stored as it is displayed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Schema {
    pub(super) version: u32,
    pub(super) accepted: BTreeSet<String>,
    pub(super) layouts: BTreeMap<(u32, Subject), Layout>,
    /// Whether a reader must have the same names. Releases up to 0.1.4 accepted others, so their
    /// snapshots and backups may have names that the service has long given up.
    pub(super) binds_names: bool,
}

/// Differences with which no data is read wrong.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Comparison {
    /// Fields and variants that have another name than in data whose names are not binding.
    pub renamed: Vec<String>,
    /// Changes after which some values fail to decode, such as a removed last variant.
    pub narrowed: Vec<SchemaChange>,
}

/// Part of a type in which an edit goes unnoticed.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Unchecked {
    /// Type that has the part.
    pub subject: Subject,
    /// Version of the type.
    pub version: u32,
    /// Path of the part, such as `State.settings`.
    pub path: String,
    /// Whether the part needs a self-describing format, so that it cannot be decoded at all.
    pub is_self_describing: bool,
}

impl Schema {
    pub(super) fn new(version: u32, layouts: BTreeMap<(u32, Subject), Layout>) -> Schema {
        Schema { version, accepted: BTreeSet::new(), layouts, binds_names: false }
    }

    /// Reads a description; `None` if the text is none. Skips lines of later releases.
    #[must_use]
    pub fn parse(text: &[u8]) -> Option<Schema> {
        let mut lines = str::from_utf8(text).ok()?.lines().peekable();
        let version = lines.next()?.strip_prefix("version ")?.parse().ok()?;
        let mut schema = Schema::new(version, BTreeMap::new());
        while let Some(line) = lines.next() {
            let (word, rest) = line.split_once(' ').unwrap_or_default();
            let subjects = [Subject::Command, Subject::Reply, Subject::State];
            if let Some(subject) = subjects.into_iter().find(|it| it.to_string() == word) {
                let body = std::iter::from_fn(|| lines.next_if(|line| line.starts_with(' ')));
                schema.layouts.insert((rest.parse().ok()?, subject), text::read(body)?);
            } else if word == "accepted" {
                schema.accepted.insert(rest.to_owned());
            } else if line == BINDING_NAMES {
                schema.binds_names = true;
            }
        }
        Some(schema)
    }

    /// Describes a client that reads replies as `R`; see [`Schema::check_replies`].
    #[must_use]
    pub fn of_replies<'de, R: Deserialize<'de>>() -> Schema {
        Schema::new(0, BTreeMap::from([((0, Subject::Reply), trace::layout_of::<R>())]))
    }

    /// Returns the description of this build's data. It lacks the accepted changes, which would
    /// also let the old build read what this one writes.
    #[must_use]
    pub fn of_data(&self) -> Schema {
        Schema { accepted: BTreeSet::new(), ..self.clone() }
    }

    /// Returns the part that describes a snapshot of this build: its state, and stored replies.
    #[must_use]
    pub fn of_snapshots(&self) -> Schema {
        let mut part = self.of_data();
        part.layouts.retain(|key, _| key.0 == self.version && key.1 != Subject::Command);
        part
    }

    /// Returns the earlier versions whose commands are read in a layout that misreads new ones.
    #[must_use]
    pub fn converted_versions(&self) -> Vec<u32> {
        let own = self.layouts.get(&(self.version, Subject::Command));
        let misreads = |layout| {
            own.is_some_and(|own| compare(own, layout, "").iter().any(|it| it.0 == Effect::Misread))
        };
        let commands = self.layouts.iter().filter(|(key, _)| key.1 == Subject::Command);
        commands.filter(|(_, layout)| misreads(layout)).map(|(key, _)| key.0).collect()
    }

    /// Newest version that the build reads.
    #[must_use]
    pub fn version(&self) -> u32 {
        self.version
    }

    /// Returns whether all versions of `other` that this build reads are described here.
    #[must_use]
    pub fn covers(&self, other: &Schema) -> bool {
        let mut earlier = other.layouts.keys().filter(|key| key.0 < self.version);
        earlier.all(|key| self.layouts.contains_key(&(key.0, Subject::Command)))
    }

    /// Returns the parts that could not be traced, and the newest version that is not described.
    #[must_use]
    pub fn unchecked(&self) -> Vec<Unchecked> {
        let mut all = Vec::new();
        for (&(version, subject), layout) in &self.layouts {
            all.extend(layout.gaps(subject.to_string()).into_iter().map(|(path, kind)| {
                Unchecked { subject, version, path, is_self_describing: kind == Kind::Any }
            }));
        }
        let subject = Subject::Command;
        let missing = (1..self.version).rfind(|it| !self.layouts.contains_key(&(*it, subject)));
        all.extend(missing.map(|version| Unchecked {
            subject,
            version,
            path: subject.to_string(),
            is_self_describing: false,
        }));
        all
    }

    /// Checks that this build reads no data of another one wrong, in the versions that both
    /// describe. Either of them may have accepted a change.
    pub fn reads(&self, written: &Schema) -> Result<Comparison, SchemaChange> {
        let mut comparison = Comparison::default();
        for (&(version, subject), old) in written.layouts.iter().rev() {
            let is_reply = subject == Subject::Reply;
            let key = (if is_reply { self.version } else { version }, subject);
            let Some(new) = self.layouts.get(&key).filter(|new| *new != old) else { continue };
            let digest = digest(old, new);
            if self.accepted.contains(&digest) || written.accepted.contains(&digest) {
                continue;
            }
            let mut misread = Vec::new();
            let mut renamed = Vec::new();
            for (effect, what) in compare(old, new, &subject.to_string()) {
                match effect {
                    Effect::Renamed if written.binds_names => renamed.push(what),
                    Effect::Renamed => comparison.renamed.push(what),
                    Effect::Narrowed => {
                        comparison.narrowed.push(SchemaChange::new(subject, version, what));
                    }
                    Effect::Regrouped if is_reply => {}
                    Effect::Regrouped | Effect::Misread => misread.push(what),
                }
            }
            if !misread.is_empty() || !renamed.is_empty() {
                return Err(refusal(subject, version, misread, renamed, digest));
            }
        }
        Ok(comparison)
    }

    /// Checks that this client reads no reply of a service wrong.
    pub fn check_replies(&self, service: &Schema) -> Result<(), SchemaChange> {
        // A client may declare the types for itself, with names of its own.
        let service = Schema { binds_names: false, ..service.of_data() };
        let remedy = "Use the members' type of reply".to_owned();
        self.reads(&service).map(drop).map_err(|it| SchemaChange { remedy, digest: None, ..it })
    }

    /// Checks that this build does not read a command wrong that is proposed under `version`.
    pub fn check_command<C: Serialize>(
        &self,
        version: u32,
        command: &C,
    ) -> Result<(), SchemaChange> {
        let subject = Subject::Command;
        let layout = self.layouts.get(&(version, subject));
        let Some(rest) = layout.and_then(|layout| value::difference(layout, command)) else {
            return Ok(());
        };
        let remedy = "Use the members' type of that version, or correct version_of".to_owned();
        let what = format!("{subject}{rest}");
        Err(SchemaChange { subject, version, what, remedy, digest: None })
    }

    /// Returns the layout of the commands of a version.
    pub(crate) fn commands(&self, version: u32) -> Option<&Layout> {
        self.layouts.get(&(version, Subject::Command))
    }

    /// Returns bytes that are equal for equal commands; `None` if this one is not described.
    pub(crate) fn ordered(&self, version: u32, payload: &[u8]) -> Option<Vec<u8>> {
        let layout = self.commands(version).filter(|it| it.nodes[0].kind != Kind::Unchecked)?;
        ordered::ordered(layout, payload)
    }

    /// Returns `true` if this build certainly has no command for a payload.
    #[must_use]
    pub fn rejects(&self, version: u32, payload: &[u8]) -> bool {
        let layout = self.layouts.get(&(version, Subject::Command));
        layout.is_some_and(|layout| payload::rejects(layout, payload))
    }

    /// Adds the earlier layouts, up to a version, for which this description has none.
    pub fn keep(&mut self, earlier: &Schema, upto: u32) {
        for (&key, layout) in &earlier.layouts {
            let lacks = self.layouts.get(&key).is_none_or(|own| *own == Layout::unchecked());
            if lacks && key.0 <= upto && key.1 != Subject::Reply {
                self.layouts.insert(key, layout.clone());
            }
        }
    }
}

/// Makes [`Schema::reads`] refuse a build that has another name for a field or variant of this
/// description.
#[must_use]
pub fn with_binding_names(schema: Schema) -> Schema {
    Schema { binds_names: true, ..schema }
}

impl fmt::Display for Schema {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "version {}", self.version)?;
        if self.binds_names {
            writeln!(f, "{BINDING_NAMES}")?;
        }
        for digest in &self.accepted {
            writeln!(f, "accepted {}", digest.escape_default())?;
        }
        for ((version, subject), layout) in &self.layouts {
            writeln!(f, "{subject} {version}")?;
            text::write(layout, f)?;
        }
        Ok(())
    }
}

/// Returns the error for the differences between two layouts, with their remedies.
fn refusal(
    subject: Subject,
    version: u32,
    misread: Vec<String>,
    renamed: Vec<String>,
    digest: String,
) -> SchemaChange {
    let alias = match renamed.is_empty() {
        true => "",
        false => "If the meaning is the same, keep the old name with #[serde(alias)]. Otherwise: ",
    };

    let mut all = [misread, renamed].concat();
    let more = if all.len() > NAMED_MAX { "; and more" } else { "" };
    all.truncate(NAMED_MAX);

    let change = SchemaChange::new(subject, version, all.join("; ") + more);
    let remedy = format!(
        "{alias}{}. Only if no data is affected, add \"{digest}\" to ACCEPTED_CHANGES",
        change.remedy
    );
    SchemaChange { remedy, digest: Some(digest), ..change }
}

/// Names a pair of layouts, in either order.
fn digest(one: &Layout, other: &Layout) -> String {
    let mut texts = [one, other].map(|layout| {
        let mut text = String::new();
        text::write(layout, &mut text).map(|()| text).unwrap_or_default()
    });
    texts.sort();
    hex::encode(&Sha256::digest(texts.concat())[..6])
}
