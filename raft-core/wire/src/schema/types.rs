//! The types of a running state machine, with its decoders.

use std::any::type_name;
use std::collections::BTreeMap;
use std::fmt;
use std::io::Read;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use serde::de::DeserializeOwned;

use crate::schema::change::Subject;
use crate::schema::description::Schema;
use crate::schema::layout::Layout;
use crate::schema::trace::{layout_of, layout_read_by};

/// Number of earlier versions whose decoders are traced before a description names them. Where a
/// panic ends the process, a decoder that unwraps must not end a program that was never edited.
const EARLIER: u32 = if cfg!(panic = "unwind") { 8 } else { 0 };

/// Maximum size of a description, in bytes: a backup's header of 1 MiB holds two. The oldest
/// versions are left out first.
const BYTES_MAX: usize = 384 << 10;

/// Returns whether bytes of a version can be decoded.
type Decoder = Arc<dyn Fn(u32, &[u8]) -> bool + Send + Sync>;

/// The types of a state machine that encodes with `codec`, which a node checks against its data.
#[derive(Clone)]
pub struct Types {
    version: u32,
    accepted: &'static [&'static str],
    names: String,
    tracers: BTreeMap<Subject, fn() -> Layout>,
    decoders: BTreeMap<Subject, Decoder>,
    reads_image: fn(&mut dyn Read) -> bool,
    flaws: fn(bool) -> Vec<String>,
}

impl Types {
    /// Declares commands `C` and replies `R` of `version`. `decode` reads commands of all versions.
    #[must_use]
    pub fn new<C: DeserializeOwned + 'static, R: DeserializeOwned, E: 'static>(
        version: u32,
        decode: fn(u32, &[u8]) -> Result<C, E>,
    ) -> Types {
        let types = Types {
            version,
            accepted: &[],
            names: String::new(),
            tracers: BTreeMap::from([(Subject::Reply, layout_of::<R> as fn() -> Layout)]),
            decoders: BTreeMap::new(),
            reads_image: |_| true,
            flaws: |_| Vec::new(),
        };
        types.with(Subject::Command, decode)
    }

    /// Declares the state. For tables on disk, `S` can be a struct with one map for each table.
    /// `reads_image` returns whether the image in a snapshot can be decoded; it may be called
    /// at the first start of each build.
    #[must_use]
    pub fn with_state<S: DeserializeOwned + 'static, E: 'static>(
        self,
        decode: fn(u32, &[u8]) -> Result<S, E>,
        reads_image: fn(&mut dyn Read) -> bool,
    ) -> Types {
        Types { reads_image, ..self.with(Subject::State, decode) }
    }

    /// Overrides the refusals with these digests.
    #[must_use]
    pub fn accepting(self, accepted: &'static [&'static str]) -> Types {
        Types { accepted, ..self }
    }

    fn with<T: DeserializeOwned + 'static, E: 'static>(
        mut self,
        subject: Subject,
        decode: fn(u32, &[u8]) -> Result<T, E>,
    ) -> Types {
        self.names += type_name::<T>();
        self.tracers.insert(subject, layout_of::<T>);
        self.decoders.insert(subject, Arc::new(move |version, it| decode(version, it).is_ok()));
        self
    }

    /// Traces the types. For an earlier version, that is the type which its decoder passes to
    /// `codec::decode`. Covers the last few versions, and the earlier ones in `others`.
    #[must_use]
    pub fn describe<'a>(&self, others: impl IntoIterator<Item = &'a Schema>) -> Schema {
        let version = self.version;
        let current = self.tracers.iter().map(|(subject, trace)| ((version, *subject), trace()));
        let mut layouts: BTreeMap<_, _> = current.collect();
        let named = others.into_iter().flat_map(|other| other.layouts.keys().map(|key| key.0));
        let recent = version.saturating_sub(EARLIER).max(1)..version;
        for earlier in named.filter(|named| *named < version).chain(recent) {
            for (subject, decodes) in &self.decoders {
                let trace = || layout_read_by(|bytes| decodes(earlier, bytes));
                layouts.entry((earlier, *subject)).or_insert_with(trace);
            }
        }
        let accepted = self.accepted.iter().map(|digest| (*digest).to_owned()).collect();
        let mut schema = Schema { accepted, ..Schema::new(version, layouts) };
        for key in schema.layouts.keys().copied().collect::<Vec<_>>() {
            if schema.to_string().len() <= BYTES_MAX {
                break;
            }
            schema.layouts.insert(key, Layout::unchecked());
        }
        schema
    }

    /// Returns whether a command can be decoded, without a panic.
    #[must_use]
    pub fn reads_command(&self, version: u32, payload: &[u8]) -> bool {
        let decodes = || self.decoders[&Subject::Command](version, payload);
        catch_unwind(AssertUnwindSafe(decodes)).unwrap_or(false)
    }

    /// Returns whether the image in a snapshot can be decoded.
    pub fn reads_image(&self, image: &mut dyn Read) -> bool {
        (self.reads_image)(image)
    }

    /// Rust names of the types, which distinguish the state machines of one program.
    #[must_use]
    pub fn names(&self) -> &str {
        &self.names
    }
}

/// Returns the digests of [`Types::accepting`].
#[must_use]
pub fn accepted_digests(types: &Types) -> &'static [&'static str] {
    types.accepted
}

/// Sets the search for values that would not be read as they were written.
#[must_use]
pub fn with_flaws(types: Types, flaws: fn(bool) -> Vec<String>) -> Types {
    Types { flaws, ..types }
}

/// Runs that search.
#[must_use]
pub fn find_flaws(types: &Types, is_cautious: bool) -> Vec<String> {
    (types.flaws)(is_cautious)
}

impl fmt::Debug for Types {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Types").field("version", &self.version).finish_non_exhaustive()
    }
}
