//! Writes and reads the image of a typed state, its part of a snapshot.

use std::fmt::Display;
use std::io::{self, BufWriter, Read, Write};
use std::panic::catch_unwind;
use std::sync::Arc;

use raft_core_wire::codec::{self, Outline};
use raft_core_wire::schema::Checksum;

use crate::state_machine::{MachineError, UnreadableImage};
use crate::typed::state_machine::StateMachine;

/// First byte of an image. It is followed by the state machine's version in 4 bytes, big-endian,
/// and the encoded state.
const FORMAT: u8 = 1;

/// Size of the header, in bytes.
const HEAD_BYTES: usize = 5;

/// Size of the write buffer, in bytes.
const BUFFER_BYTES: usize = 64 << 10;

/// Advice for a state that decodes to an error or to another value.
const ADVICE: &str = "`decode_state` must read exactly what `Serialize` writes, so no field may \
                      have `skip_serializing_if`, `skip_serializing` or `skip_deserializing`, \
                      and variants with `skip` must come last";

/// Writes an image, and returns the outline by which it can be [checked](check).
pub(super) fn write<M: StateMachine>(
    state: &M,
    to: &mut dyn Write,
) -> Result<Outline, MachineError> {
    let mut to = BufWriter::with_capacity(BUFFER_BYTES, to);
    to.write_all(&[FORMAT])?;
    to.write_all(&M::VERSION.to_be_bytes())?;
    let written = codec::encode_outlined(state, &mut to).map_err(unreadable::<M>)?;
    to.flush()?;
    Ok(written)
}

/// Writes an image that cannot be read again, and checks a second one in memory.
pub(super) fn write_and_check<M: StateMachine>(
    state: Arc<M>,
    to: &mut dyn Write,
) -> Result<(), MachineError> {
    let written = write(&*state, to)?;
    if !M::READS_SNAPSHOTS_BACK {
        return Ok(());
    }

    // A buffer that grows needs up to twice as much.
    let mut image = Vec::with_capacity(HEAD_BYTES + written.bytes as usize);
    write(&*state, &mut image)?;
    drop(state);
    check::<M>(&image, &written)
}

/// Decodes an image. Fails with an [`UnreadableImage`] unless that gives what was `written`.
pub(super) fn check<M: StateMachine>(image: &[u8], written: &Outline) -> Result<(), MachineError> {
    let body = image.get(HEAD_BYTES..).unwrap_or_default();
    let copy = catch_unwind(|| M::decode_state(M::VERSION, body))
        .map_err(|_| unreadable::<M>("decoding it panics"))?
        .map_err(|error| match error.to_string() {
            why if why.ends_with(codec::REMEDY) => unreadable::<M>(why),
            why => unreadable::<M>(format!("{why}; {ADVICE}")),
        })?;
    match codec::encode_outlined(&copy, io::sink()) {
        Ok(read) if read.sum == written.sum => Ok(()),
        _ => Err(unreadable::<M>(format!("it decodes to another value; {ADVICE}"))),
    }
}

/// Reads an image.
pub(super) fn read<M: StateMachine>(from: &mut dyn Read) -> Result<M, MachineError> {
    let mut head = [0; HEAD_BYTES];
    from.read_exact(&mut head)?;
    let [format, version @ ..] = head;
    if format != FORMAT {
        return Err(MachineError::new(format!("unsupported snapshot format {format}")));
    }
    let version = readable::<M>(u32::from_be_bytes(version), "snapshot")?;
    let mut body = Vec::new();
    from.read_to_end(&mut body)?;
    M::decode_state(version, &body).map_err(unreadable::<M>)
}

/// Returns a checksum of the state in an image of this build, whatever the order of its maps.
pub(super) fn checksum<M: StateMachine>(image: &[u8]) -> Option<u64> {
    Some(M::CHECKS_TYPES.then(Checksum::for_type::<M>)?.of(image.get(HEAD_BYTES..)?))
}

/// Returns the version of a command or snapshot, unless it is too new for this build.
pub(super) fn readable<M: StateMachine>(version: u32, what: &str) -> Result<u32, MachineError> {
    if version <= M::VERSION {
        return Ok(version);
    }
    let newest = M::VERSION;
    let why = format!(
        "cannot read a {what} of version {version}; this build reads up to version {newest}, so \
         start a newer build"
    );
    Err(MachineError::new(why))
}

fn unreadable<M: StateMachine>(why: impl Display) -> MachineError {
    MachineError::new(UnreadableImage {
        why: format!("the state `{}`: {why}", std::any::type_name::<M>()),
        reads_command: |version, bytes| {
            version <= M::VERSION && M::decode_command(version, bytes).is_ok()
        },
    })
}
