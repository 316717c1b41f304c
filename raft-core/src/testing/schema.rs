//! Catches an edit of stored types before it is deployed.

use std::path::Path;
use std::{fs, io};

use raft_core_wire::codec::REMEDY;
use raft_core_wire::schema::{Schema, Types, find_flaws, with_binding_names};

use crate::typed::protocol::types_of;
use crate::typed::state_machine::StateMachine;

/// Asserts that `M` reads all data of the types described in a file, which you commit. Creates the
/// file if it is missing, and updates it after a harmless edit.
///
/// Knowing no data, it is stricter than a node: it also panics if a last variant was removed or an
/// integer narrowed. To accept such an edit, delete the file. It also panics if
/// [a type](crate::guide::types) has values that cannot be stored.
#[track_caller]
pub fn assert_schema<M: StateMachine>(path: impl AsRef<Path>) {
    assert_types(&types_of::<M>(), path);
}

/// Works like [`assert_schema`], for the [`types`](crate::state_machine::Declaration::types) that
/// a machine on disk declares.
#[track_caller]
pub fn assert_types(types: &Types, path: impl AsRef<Path>) {
    if let Err(why) = update(types, path.as_ref()) {
        panic!("{}: {why}", path.as_ref().display());
    }
}

/// Fails with a message that names a type with values that cannot be stored, and the remedy.
pub(super) fn check_storable(types: &Types) -> Result<(), String> {
    let own = types.describe(None);
    let parts = own.unchecked().into_iter();
    let parts = parts.filter(|it| it.is_self_describing && it.version == own.version());
    let parts = parts.map(|it| format!("{} needs a self-describing format; {REMEDY}", it.path));
    parts.chain(find_flaws(types, false)).next().map_or(Ok(()), Err)
}

fn update(types: &Types, path: &Path) -> Result<(), Box<dyn std::error::Error>> {
    check_storable(types)?;
    let recorded = match fs::read(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => None,
        text => Some(Schema::parse(&text?).ok_or(
            "the file holds no description of types; check the path, or restore the file from \
             version control",
        )?),
    };
    let mut own = types.describe(&recorded);
    let version = own.version();
    if let Some(recorded) = &recorded {
        if recorded.version() > version {
            return Err(format!(
                "VERSION fell from {} to {version}; it must never decrease",
                recorded.version()
            )
            .into());
        }
        let changes = own.reads(&with_binding_names(recorded.of_data()))?;
        if let Some(change) = changes.narrowed.into_iter().next() {
            return Err(change.into());
        }
        own.keep(recorded, version);
    }
    if recorded.as_ref() != Some(&own) {
        path.parent().map_or(Ok(()), fs::create_dir_all)?;
        fs::write(path, own.to_string())?;
    }
    Ok(())
}
