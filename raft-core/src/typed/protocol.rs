//! The commands and replies of a typed service, wherever it keeps its state.

use std::error::Error;
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use raft_core_wire::codec::{self, Undecodable, Unencodable, Variants};
use raft_core_wire::command::Command;
use raft_core_wire::error::CommandError;
use raft_core_wire::flaws::flaws_of;
use raft_core_wire::schema::{Checksum, StoredForm, Types, with_flaws};
use raft_core_wire::typed_reply::{TypedReply, encode_with};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::runtime::applying::note_failure;
use crate::state_machine::{Declaration, Entry, MachineError};
use crate::typed::image;
use crate::typed::state_machine::StateMachine;
use crate::types::blocked_timers::{Blockage, BlockedTimers};
use crate::types::checked_types::CheckedTypes;
use crate::types::timers::WakeUp;
use crate::types::typed_support::TypedSupport;

/// The commands and replies of a service. Every [`StateMachine`] implements it, and so does the
/// `Store` of `raft-core-redb`. Use it as a bound, for code that works with both.
///
/// A store of your own can implement it too, to be called through a
/// [`Handle`](crate::command::Handle). It must then apply each entry with
/// [`Entry::apply_typed`], and return a [`Declaration`].
pub trait Protocol: 'static {
    /// Command that clients propose.
    type Command: Serialize + DeserializeOwned + Send + Sync + 'static;

    /// Reply that the proposer of a command receives.
    type Reply: Serialize + DeserializeOwned + Send + Sync + 'static;

    /// Returns the lowest version that a member must read to understand a command; by default 1.
    fn version_of(_command: &Self::Command) -> u32 {
        1
    }

    /// Decodes a command of a version. By default, all versions have the present type.
    fn decode_command(_version: u32, bytes: &[u8]) -> Result<Self::Command, Undecodable> {
        codec::decode(bytes)
    }

    /// Encodes a command with the type of an earlier version. `None` stands for the present type.
    fn encode_command(
        _version: u32,
        _command: &Self::Command,
    ) -> Result<Option<Vec<u8>>, Unencodable> {
        Ok(None)
    }

    /// Returns the types of the stored data, if they are known without an instance.
    #[doc(hidden)]
    #[must_use]
    fn stored_types() -> Option<Types> {
        None
    }

    /// Returns whether an encoded command needs a member's certificate. The bytes are untrusted.
    #[doc(hidden)]
    #[must_use]
    fn is_for_members(_bytes: &[u8]) -> bool {
        false
    }
}

impl<M: StateMachine> Protocol for M {
    type Command = M::Command;
    type Reply = M::Reply;

    fn version_of(command: &M::Command) -> u32 {
        <M as StateMachine>::version_of(command)
    }

    fn decode_command(version: u32, bytes: &[u8]) -> Result<M::Command, Undecodable> {
        <M as StateMachine>::decode_command(version, bytes)
    }

    fn encode_command(version: u32, command: &M::Command) -> Result<Option<Vec<u8>>, Unencodable> {
        <M as StateMachine>::encode_command(version, command)
    }

    fn stored_types() -> Option<Types> {
        M::CHECKS_TYPES.then(types_of::<M>)
    }
}

impl Entry {
    /// Decodes the command of `P`, runs `apply`, and encodes its reply as a
    /// [`Handle`](crate::command::Handle) and a typed client read it. A command that cannot be
    /// decoded is refused without a call of `apply`.
    ///
    /// # Errors
    /// If `apply` fails, or as [`Entry::decode`]. Return the error, which stops the node.
    pub fn apply_typed<P: Protocol, E: Into<Box<dyn Error + Send + Sync>>>(
        &self,
        apply: impl FnOnce(P::Command) -> Result<P::Reply, E>,
    ) -> Result<Bytes, MachineError> {
        let applied = self.applying(|| {
            let reply = match self.decode(P::decode_command)? {
                Ok(command) => TypedReply::Reply(apply(command).map_err(MachineError::new)?),
                Err(_) => TypedReply::Undecodable,
            };
            Ok(reply.encode())
        });
        applied.inspect_err(|_| note_failure(self.position))
    }
}

impl Declaration {
    /// Declares the commands and replies of `P`. `version` is the highest one that
    /// [`Protocol::version_of`] returns in this build, and begins at 1.
    #[must_use]
    pub fn of<P: Protocol>(version: u32) -> Declaration {
        let support = TypedSupport { is_own_store: true, ..TypedSupport::new::<P>(version, true) };
        let types = Types::new::<P::Command, P::Reply, _>(version, P::decode_command);
        Declaration { types, support: Arc::new(support) }
    }
}

impl TypedSupport {
    /// Describes a service. Its types are traced only if it `checks_types`.
    #[must_use]
    pub fn new<P: Protocol>(version: u32, checks_types: bool) -> TypedSupport {
        let reply_checksum = checks_types.then(Checksum::for_type::<P::Reply>);
        let portable_checksum = reply_checksum.clone().map(Checksum::without_json);
        TypedSupport {
            name: std::any::type_name::<P>(),
            version,
            reads_command: |version, bytes| P::decode_command(version, bytes).is_ok(),
            is_for_members: P::is_for_members,
            command_variants: variants::<P::Command>(checks_types),
            reply_variants: variants::<P::Reply>(checks_types),
            reply_checksum: reply_checksum.unwrap_or_else(Checksum::unchecked),
            portable_checksum: portable_checksum.filter(|it| it.form().is_some()),
            is_own_store: false,
            recode_reply: |reply| Some(TypedReply::<P::Reply>::decode(reply).ok()?.encode()),
            reply_form: checks_types.then_some(StoredForm::of::<P::Reply>),
            image_checksum: |_| None,
            has_strict_mode: false,
            is_strict: false.into(),
            has_room_to_sort: None,
            is_in_service: false.into(),
            queries: None,
            flaw: OnceLock::new(),
            bad_wake_up: Blockage::default(),
        }
    }

    /// Encodes the outcome of a command.
    pub fn encode_reply<R: Serialize + DeserializeOwned>(&self, reply: &TypedReply<R>) -> Bytes {
        encode_with(reply, |reply| self.reply_variants.encode(reply)).unwrap_or_else(|error| {
            let flaw = format!("the reply `{}`: {error}", std::any::type_name::<R>());
            if self.flaw.set(flaw).is_ok() {
                tracing::warn!(
                    %error,
                    "failed to encode a reply; its command was applied, so do not repeat it, and \
                     correct the reply's type"
                );
            }
            TypedReply::<R>::Unencodable.encode()
        })
    }

    /// Encodes the result of `next_wake_up`. A failure shows in `Node::blocked_timers` until the
    /// next call.
    pub fn wake_up<P: Protocol>(
        &self,
        next: Option<(u64, P::Command)>,
    ) -> Result<Option<WakeUp>, String> {
        let Some((due_unix_ms, command)) = next else {
            self.bad_wake_up.set(None);
            return Ok(None);
        };
        let encoded = self.encode_wake_up::<P>(&command);
        let blocked = |why: &String| BlockedTimers::new(due_unix_ms, why.clone());
        self.bad_wake_up.set(encoded.as_ref().err().map(blocked));
        Ok(Some(WakeUp::new(due_unix_ms, encoded?)))
    }

    /// Encodes the command of a wake-up, unless the decoder of its version would read another one.
    pub fn encode_wake_up<P: Protocol>(&self, command: &P::Command) -> Result<Command, String> {
        if let Some(earlier) = in_earlier_type::<P>(command).map_err(|it| it.to_string())? {
            return Ok(earlier);
        }
        let encoded =
            in_present_type::<P>(&self.command_variants, command).map_err(|it| it.to_string())?;
        let Command { payload, version } = &encoded;
        let read_back = || codec::encode(&P::decode_command(*version, payload).ok()?).ok();
        if *version != self.version && read_back().as_deref() != Some(payload) {
            return Err(format!(
                "`version_of` says {version}, but that version's decoder reads a different command"
            ));
        }
        Ok(encoded)
    }
}

/// Returns the types of a state machine.
#[must_use]
pub fn types_of<M: StateMachine>() -> Types {
    let types = Types::new::<_, M::Reply, _>(M::VERSION, M::decode_command)
        .with_state(M::decode_state, |from| image::read::<M>(from).is_ok())
        .accepting(M::ACCEPTED_CHANGES);
    with_flaws(types, |is_cautious| {
        let all = [flaws_of::<M::Command>, flaws_of::<M::Reply>, flaws_of::<M>];
        all.map(|find| find(is_cautious)).concat()
    })
}

/// Returns the enums within a type, if it may be traced.
pub(crate) fn variants<T: DeserializeOwned>(checks_types: bool) -> Variants {
    if checks_types { Variants::of::<T>() } else { Variants::default() }
}

/// Encodes a typed command for proposing.
#[cfg(feature = "testing")]
pub(crate) fn encode<P: Protocol>(
    variants: &Variants,
    command: &P::Command,
) -> Result<Command, Unencodable> {
    in_earlier_type::<P>(command)?.map_or_else(|| in_present_type::<P>(variants, command), Ok)
}

/// Encodes a command with the application's `encode_command`, if that handles it.
fn in_earlier_type<P: Protocol>(command: &P::Command) -> Result<Option<Command>, Unencodable> {
    let version = P::version_of(command);
    let Some(bytes) = P::encode_command(version, command)? else { return Ok(None) };
    let meant = codec::encode(command)?;
    // Equal hash maps are encoded in different orders.
    let is_same = |copy: P::Command| {
        let unordered = |bytes: &[u8]| Checksum::unchecked().of(bytes);
        codec::encodes_to(&copy, &meant)
            || (codec::have_same_outline(&copy, command)
                && codec::encode(&copy).is_ok_and(|it| unordered(&it) == unordered(&meant)))
    };
    // The leader decides about a command that is nested too deeply to be read here.
    match codec::within_limits(|| P::decode_command(version, &bytes).is_ok_and(is_same)) {
        Some(true) | None => Ok(Some(Command::new(bytes).with_version(version))),
        Some(false) => Err(Unencodable::new(format!(
            "`decode_command` does not return the command that `encode_command` wrote for version \
             {version}; `version_of` must return a version that has all its values"
        ))),
    }
}

fn in_present_type<P: Protocol>(
    variants: &Variants,
    command: &P::Command,
) -> Result<Command, Unencodable> {
    Ok(Command::new(variants.encode(command)?).with_version(P::version_of(command)))
}

/// Encodes a typed command, unless the decoder of its version would read it wrong.
pub(super) fn checked<P: Protocol>(
    types: Option<&CheckedTypes>,
    command: &P::Command,
) -> Result<Command, CommandError> {
    if let Some(earlier) = in_earlier_type::<P>(command)? {
        return Ok(earlier);
    }
    let version = P::version_of(command);
    match types {
        Some(types) if types.converted.contains(&version) => {
            types.own.check_command(version, command).map_err(Box::new)?;
        }
        Some(types) => return Ok(in_present_type::<P>(&types.variants, command)?),
        None => {}
    }
    Ok(in_present_type::<P>(&Variants::default(), command)?)
}
