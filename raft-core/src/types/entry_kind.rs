//! What a `Command` in the log stands for.
//!
//! The log has one message for the commands of the service and for the engine's own entries. Only
//! this file knows the fields that tell them apart.

use bytes::Bytes;
use prost::Message as _;
use raft_core_wire::command::Command;
use raft_core_wire::member::ClusterId;
use raft_core_wire::position::Position;
use raft_core_wire::rpc::propose::wire_command;
use telegraph_proto::raft as proto;
use telegraph_proto::raft::command::EngineEntry as WireEntry;

use crate::types::level::Level;
use crate::types::release::RULES;

/// Session id in the engine's own entries. No session is opened under it.
const ENGINE_ID: [u8; 16] = [0; 16];

/// Meaning of a `proto::Command`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum EntryKind {
    /// A command of the service, whose repetition would be applied again.
    Plain,
    /// A command of the service in a session.
    InSession(SessionStamp),
    /// A command of the service under an idempotency key.
    Keyed { stamp: SessionStamp, request_hash: Option<u64>, supersedes: Option<Position> },
    /// The opening of a session.
    Opening(SessionStamp),
    /// The opening of a key's session, which only a cluster without a table of keys needs.
    KeyOpening(SessionStamp),
    /// An entry that only advances log time. Its session has no valid id.
    Tick,
    /// A change of the engine's own state, which only members may propose.
    Engine(EngineEntry),
}

/// Change of the engine's own replicated state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum EngineEntry {
    /// Sets the limits of the table of idempotency keys.
    KeyLimits(proto::KeyLimits),
    /// Moves log time to the entry's time, however far ahead that is.
    AcceptClock,
    /// Switches the tables of the state machine to strict mode.
    StrictMode,
    /// Switches to the rules of 0.1.2 for idempotency keys.
    NewRules,
    /// Lets entries of this level follow.
    BeginLevel(Level),
    /// Lets each member of this cluster sum all its rows.
    CompareRows(ClusterId),
    /// Tells of one member's sums, which [`row_sums`] reads.
    RowSums,
}

/// Identifies a command within a session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct SessionStamp {
    /// Client that owns the session.
    pub(crate) client: [u8; 16],
    /// Number of the command in the session; 0 opens the session.
    pub(crate) sequence: u64,
    /// Lowest sequence number whose reply the client has not yet acknowledged.
    pub(crate) lowest_unacknowledged: u64,
}

impl EntryKind {
    pub(crate) fn of(command: &proto::Command) -> EntryKind {
        if let Some(entry) = &command.engine_entry {
            return EntryKind::Engine(match entry {
                WireEntry::BeginsLevel(level) => EngineEntry::BeginLevel(Level(*level)),
                WireEntry::ComparesRows(cluster) => {
                    let id: [u8; 16] = cluster.as_ref().try_into().unwrap_or_default();
                    EngineEntry::CompareRows(id.into())
                }
                WireEntry::RowSums(_) => EngineEntry::RowSums,
            });
        }

        // The entries of the first level are flags of the session.
        let Some(session) = &command.session else { return EntryKind::Plain };
        // Each field is named, so that a new one cannot become open to clients unnoticed.
        let proto::Session {
            ref client_id,
            sequence,
            lowest_unacknowledged,
            is_key,
            request_hash,
            key_limits,
            accepts_clock,
            enables_strict_mode,
            enables_rules,
            supersedes,
        } = *session;
        let Ok(client) = client_id.as_ref().try_into() else { return EntryKind::Tick };

        // Every release takes the flags in this order, should an entry have several.
        let flagged = [
            enables_strict_mode.then_some(EngineEntry::StrictMode),
            accepts_clock.then_some(EngineEntry::AcceptClock),
            (enables_rules == RULES).then_some(EngineEntry::NewRules),
            key_limits.map(EngineEntry::KeyLimits),
        ];
        if let Some(entry) = flagged.into_iter().flatten().next() {
            return EntryKind::Engine(entry);
        }

        let stamp = SessionStamp { client, sequence, lowest_unacknowledged };
        let supersedes = supersedes.map(|proto::Position { term, index }| Position { term, index });
        match (sequence, is_key) {
            (0, false) => EntryKind::Opening(stamp),
            (0, true) => EntryKind::KeyOpening(stamp),
            (1, true) => EntryKind::Keyed { stamp, request_hash, supersedes },
            _ => EntryKind::InSession(stamp),
        }
    }

    /// Returns whether the entry carries a command of the service.
    pub(crate) fn is_of_service(self) -> bool {
        matches!(self, EntryKind::Plain | EntryKind::InSession(_) | EntryKind::Keyed { .. })
    }

    /// Returns whether the entry changes the engine's own state.
    pub(crate) fn is_of_engine(self) -> bool {
        matches!(self, EntryKind::Engine(_))
    }

    /// Returns the level that a member needs to apply the entry.
    pub(crate) fn level(self) -> Level {
        match self {
            EntryKind::Engine(EngineEntry::BeginLevel(level)) => level,
            EntryKind::Engine(EngineEntry::CompareRows(_) | EngineEntry::RowSums)
            | EntryKind::Keyed { supersedes: Some(_), .. } => Level(1),
            _ => Level::FIRST,
        }
    }

    /// Returns the place of the entry in its session, if it has one.
    pub(crate) fn stamp(self) -> Option<SessionStamp> {
        match self {
            EntryKind::InSession(stamp)
            | EntryKind::Keyed { stamp, .. }
            | EntryKind::Opening(stamp)
            | EntryKind::KeyOpening(stamp) => Some(stamp),
            EntryKind::Plain | EntryKind::Tick | EntryKind::Engine(_) => None,
        }
    }
}

impl EngineEntry {
    /// Returns the command that proposes this entry.
    pub(crate) fn command(self) -> proto::Command {
        let client_id = Bytes::from_static(&ENGINE_ID);
        let mut session = proto::Session { client_id, ..proto::Session::default() };
        let mut command = wire_command(Command::new(Bytes::new()), None);
        match self {
            EngineEntry::KeyLimits(limits) => session.key_limits = Some(limits),
            EngineEntry::AcceptClock => session.accepts_clock = true,
            EngineEntry::StrictMode => session.enables_strict_mode = true,
            EngineEntry::NewRules => session.enables_rules = RULES,
            EngineEntry::BeginLevel(level) => {
                command.engine_entry = Some(WireEntry::BeginsLevel(level.0));
            }
            EngineEntry::CompareRows(cluster) => {
                command.engine_entry = Some(WireEntry::ComparesRows(cluster.into()));
            }
            EngineEntry::RowSums => command.engine_entry = Some(WireEntry::RowSums(Bytes::new())),
        }
        if command.engine_entry.is_some() {
            // A leader of 0.2.0 refuses this version. It would overlook that field.
            command.version = u32::MAX;
        }
        proto::Command { session: Some(session), ..command }
    }
}

/// Returns the command that tells of a member's sums.
pub(crate) fn with_row_sums(sums: &proto::RowSums) -> proto::Command {
    let engine_entry = Some(WireEntry::RowSums(sums.encode_to_vec().into()));
    proto::Command { engine_entry, ..EngineEntry::RowSums.command() }
}

/// Reads the sums of such a command.
pub(crate) fn row_sums(command: &proto::Command) -> Option<proto::RowSums> {
    let Some(WireEntry::RowSums(sums)) = &command.engine_entry else { return None };
    proto::RowSums::decode(&**sums).ok()
}

/// Returns the command of an [`EntryKind::Tick`], without its times.
pub(crate) fn tick() -> proto::Command {
    wire_command(Command::new(Bytes::new()), Some(proto::Session::default()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_entry_of_the_engine_keeps_its_bytes_and_is_read_back() {
        let limits = proto::KeyLimits { keys: 5, keep_seconds: 1 };
        for (entry, field) in [
            (EngineEntry::KeyLimits(limits), "2a0408051001"),
            (EngineEntry::AcceptClock, "3001"),
            (EngineEntry::StrictMode, "3801"),
            (EngineEntry::NewRules, "4002"),
            (EngineEntry::BeginLevel(Level(1)), ""),
        ] {
            let command = entry.command();
            assert_eq!(EntryKind::of(&command), EntryKind::Engine(entry));

            let session = hex::encode(command.session.unwrap().encode_to_vec());
            assert_eq!(session, format!("0a10{}{field}", "00".repeat(16)));
        }
        assert_eq!(EntryKind::of(&tick()), EntryKind::Tick);
    }

    #[test]
    fn a_key_has_only_an_opening_and_a_first_command() {
        let kind = |sequence, is_key| {
            let client_id = vec![7; 16].into();
            let session = proto::Session { client_id, sequence, is_key, ..Default::default() };
            EntryKind::of(&wire_command(Command::new("pay"), Some(session)))
        };
        let stamp = |sequence| SessionStamp { client: [7; 16], sequence, lowest_unacknowledged: 0 };

        assert_eq!(kind(0, false), EntryKind::Opening(stamp(0)));
        assert_eq!(kind(0, true), EntryKind::KeyOpening(stamp(0)));
        assert_eq!(kind(1, false), EntryKind::InSession(stamp(1)));
        let keyed = EntryKind::Keyed { stamp: stamp(1), request_hash: None, supersedes: None };
        assert_eq!(kind(1, true), keyed);
        assert_eq!(kind(2, true), EntryKind::InSession(stamp(2)));
    }
}
