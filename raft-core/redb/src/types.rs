//! Describes the types of a state machine to the engine, and refuses those that cannot work.

use std::io::Read;
use std::sync::{Arc, Weak};

use raft_core::Command;
use raft_core::command::codec::{self, Unencodable};
use raft_core::command::schema::{Schema, Subject, Types};
use raft_core::error::MachineError;

use crate::binding::{bind, misfit, numbers_of, row_types};
use crate::image::Image;
use crate::machine::RedbMachine;
use crate::stored::Stored;
use crate::transaction::{Access, Transaction};

pub(crate) fn types_of<M: RedbMachine>() -> Types {
    let trace = |version, bytes: &[u8]| M::decode_state(version, &mut Stored::of_tracer(bytes));
    Types::new::<_, M::Reply, _>(M::VERSION, M::decode_command)
        .with_state(trace, reads_image::<M>)
        .accepting(M::ACCEPTED_CHANGES)
}

/// Returns the description of the types, unless their tables could not be stored or sorted.
pub(crate) fn checked_schema<M: RedbMachine>() -> Result<Schema, MachineError> {
    let types = row_types::<M>()?;
    let (numbers, empty) = (Vec::from_iter(0..types.len() as u32), Transaction::new(Access::Empty));
    if numbers_of(&bind::<M>(Arc::downgrade(&empty), &numbers)?)? != numbers {
        return Err(misfit::<M>());
    }
    if let Some(reversed) = types.iter().find(|it| it.key_name.contains("::cmp::Reverse<")) {
        return Err(MachineError::new(format!(
            "the key `{}` would not sort in reverse; use `iter().rev()`, or store `MAX - value`",
            reversed.key_name
        )));
    }
    let schema = types_of::<M>().describe(None);
    let mut unchecked = schema.of_snapshots().unchecked().into_iter();
    match unchecked.find(|it| it.subject == Subject::State && it.is_self_describing) {
        Some(part) => Err(MachineError::new(format!(
            "{} needs a self-describing format; {}",
            part.path,
            codec::REMEDY
        ))),
        None => Ok(schema),
    }
}

pub(crate) fn encode<M: RedbMachine>(command: &M::Command) -> Result<Command, Unencodable> {
    Ok(Command::new(codec::encode(command)?).with_version(M::version_of(command)))
}

/// Encodes the command of a wake-up, unless the decoder of its version would read another one.
pub(crate) fn encode_wake_up<M: RedbMachine>(command: &M::Command) -> Result<Command, String> {
    let encoded = encode::<M>(command).map_err(|error| error.to_string())?;
    let is_same = |read: M::Command| codec::encode(&read).is_ok_and(|it| encoded.payload == it);
    let version = encoded.version;
    if version == M::VERSION || M::decode_command(version, &encoded.payload).is_ok_and(is_same) {
        return Ok(encoded);
    }
    Err(format!("version {version} would misread it; correct `version_of`"))
}

/// Reads the tables of a snapshot, and converts those of an earlier version.
pub(crate) fn decode_state<M: RedbMachine>(
    version: u32,
    stored: &mut Stored<'_>,
) -> Result<M, MachineError> {
    check_version::<M>(version, "snapshot")?;
    let tables =
        if version == M::VERSION { stored.tables()? } else { M::decode_state(version, stored)? };
    match stored.is_whole {
        Some(false) => Err(MachineError::new("decode_state must return the error of `tables`")),
        _ => Ok(tables),
    }
}

pub(crate) fn check_version<M: RedbMachine>(version: u32, of: &str) -> Result<(), MachineError> {
    let why = || format!("a {of} of version {version}; start a build with at least that VERSION");
    (version <= M::VERSION).then_some(()).ok_or_else(|| MachineError::new(why()))
}

fn reads_image<M: RedbMachine>(from: &mut dyn Read) -> bool {
    Image::open(from).is_ok_and(|image| {
        let (version, mut stored) = (image.version, Stored::of_image(image, Weak::new()));
        decode_state::<M>(version, &mut stored).is_ok() || stored.is_whole == Some(true)
    })
}
