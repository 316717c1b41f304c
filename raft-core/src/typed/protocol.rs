//! The commands and replies of a typed service, wherever it keeps its state.

use std::sync::OnceLock;

use bytes::Bytes;
use raft_core_types::codec::{self, Undecodable, Unencodable, Variants};
use raft_core_types::command::Command;
use raft_core_types::error::CommandError;
use raft_core_types::schema::Checksum;
use raft_core_types::typed_reply::TypedReply;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::typed::state_machine::StateMachine;
use crate::types::checked_types::CheckedTypes;
use crate::types::typed_support::TypedSupport;

/// The commands and replies of a service. Every [`StateMachine`] implements it, and so does the
/// `Store` of `raft-core-redb`. Use it as a bound, for code that works with both.
pub trait Protocol: 'static {
    /// Command that clients propose.
    type Command: Serialize + DeserializeOwned + Send + Sync + 'static;

    /// Reply that the proposer of a command receives.
    type Reply: Serialize + DeserializeOwned + Send + Sync + 'static;

    /// Returns the lowest version that a member must read to understand a command.
    fn command_version(command: &Self::Command) -> u32;

    /// Decodes a command of a version.
    fn read_command(version: u32, bytes: &[u8]) -> Result<Self::Command, Undecodable>;
}

impl<M: StateMachine> Protocol for M {
    type Command = M::Command;
    type Reply = M::Reply;

    fn command_version(command: &M::Command) -> u32 {
        M::version_of(command)
    }

    fn read_command(version: u32, bytes: &[u8]) -> Result<M::Command, Undecodable> {
        M::decode_command(version, bytes)
    }
}

impl TypedSupport {
    /// Describes a service. Its types are traced only if it `checks_types`.
    #[must_use]
    pub fn new<P: Protocol>(version: u32, checks_types: bool) -> TypedSupport {
        let reply_checksum = checks_types.then(Checksum::for_type::<P::Reply>);
        TypedSupport {
            version,
            reads_command: |version, bytes| P::read_command(version, bytes).is_ok(),
            command_variants: variants::<P::Command>(checks_types),
            reply_variants: variants::<P::Reply>(checks_types),
            reply_checksum: reply_checksum.unwrap_or_else(Checksum::unchecked),
            image_checksum: |_| None,
            has_strict_mode: false,
            is_strict: false.into(),
            queries: None,
            flaw: OnceLock::new(),
        }
    }

    /// Encodes the outcome of a command.
    pub fn encode_reply<R: Serialize + DeserializeOwned>(&self, reply: &TypedReply<R>) -> Bytes {
        reply.encode_with(|reply| self.reply_variants.encode(reply)).unwrap_or_else(|error| {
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

    /// Encodes the command of a wake-up, unless the decoder of its version would read another one.
    pub fn encode_wake_up<P: Protocol>(&self, command: &P::Command) -> Result<Command, String> {
        let encoded = encode::<P>(&self.command_variants, command).map_err(|it| it.to_string())?;
        let Command { payload, version } = &encoded;
        let read_back = || codec::encode(&P::read_command(*version, payload).ok()?).ok();
        if *version != self.version && read_back().as_deref() != Some(payload) {
            return Err(format!(
                "`version_of` says {version}, but that version's decoder reads a different command"
            ));
        }
        Ok(encoded)
    }
}

/// Returns the enums within a type, if it may be traced.
pub(crate) fn variants<T: DeserializeOwned>(checks_types: bool) -> Variants {
    if checks_types { Variants::of::<T>() } else { Variants::default() }
}

/// Encodes a typed command for proposing.
pub(crate) fn encode<P: Protocol>(
    variants: &Variants,
    command: &P::Command,
) -> Result<Command, Unencodable> {
    Ok(Command::new(variants.encode(command)?).with_version(P::command_version(command)))
}

/// Encodes a typed command, unless the decoder of its version would read it wrong.
pub(super) fn checked<P: Protocol>(
    types: Option<&CheckedTypes>,
    command: &P::Command,
) -> Result<Command, CommandError> {
    let version = P::command_version(command);
    match types {
        Some(types) if types.converted.contains(&version) => {
            types.own.check_command(version, command).map_err(Box::new)?;
        }
        Some(types) => return Ok(encode::<P>(&types.variants, command)?),
        None => {}
    }
    Ok(encode::<P>(&Variants::default(), command)?)
}
