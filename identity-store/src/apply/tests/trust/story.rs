//! Commands of people with recovery codes, and a state that is checked after each of them.

use bytes::Bytes;
use raft_core::state_machine::Entry;
use telegraph_proto::identity::{
    ChangeKey, EraseAccount, HandoverBody, PasswordBody, Recover, Register, RegisterBody,
    ResetPassword, SealedKeys, SignedStatement, StatementKind,
};
use telegraph_proto::key_log;
use telegraph_proto::statement::sealed_keys_hash;
use telegraph_proto::verifier::with_verifier;

use crate::model::command::Command;
use crate::model::reply::Reply;
use crate::model::trust_command::TrustCommand;
use crate::snapshot::{export, import};
use crate::tables::lookup::Lookup;
use crate::tests::fixtures::{
    CLUSTER, MemoryState, Person, apply_batch, device, entry, hash, token,
};
use crate::view::audit::audit;

pub(super) trait Proposal {
    /// Returns the version and the payload.
    fn parts(self) -> (u32, Bytes);
}

impl Proposal for (u32, Bytes) {
    fn parts(self) -> (u32, Bytes) {
        self
    }
}

impl Proposal for Command {
    fn parts(self) -> (u32, Bytes) {
        (self.version(), self.encode())
    }
}

impl Proposal for TrustCommand {
    fn parts(self) -> (u32, Bytes) {
        (Self::VERSION, self.encode())
    }
}

impl Proposal for ChangeKey {
    fn parts(self) -> (u32, Bytes) {
        TrustCommand::ChangeKey(self.into()).parts()
    }
}

#[derive(Default)]
pub(super) struct Story {
    pub(super) state: MemoryState,
    pub(super) now_ms: u64,
    pub(super) entries: Vec<Entry>,
    replies: Vec<Reply>,
    start: MemoryState,
}

impl Story {
    pub(super) fn after(start: MemoryState) -> Self {
        Self { state: start.clone(), start, now_ms: 2_000_000, ..Self::default() }
    }

    /// Begins with alice, who has the session `a`.
    pub(super) fn of_alice() -> (Self, Person) {
        let (mut story, alice) = (Self::after(MemoryState::new()), Person::named("alice"));
        story.takes(register(&alice));
        story.takes(alice.login("phone", "a"));
        (story, alice)
    }

    /// The same, with a filled key log.
    pub(super) fn upgraded() -> (Self, Person) {
        let (mut story, alice) = Self::of_alice();
        story.takes(TrustCommand::FillKeyLog);
        (story, alice)
    }

    /// Applies a command. The state must pass the audit, and come whole out of a snapshot.
    #[track_caller]
    pub(super) fn takes(&mut self, command: impl Proposal) {
        let reply = self.apply(command);
        assert!(!matches!(reply, Reply::Rejected(_)), "{reply:?}");
        audit(&self.state).unwrap();
        let (mut image, mut copy) = (Vec::new(), MemoryState::new());
        export(&self.state, &CLUSTER, &mut image).unwrap();
        let mut insert = |pair| {
            copy.extend([pair]);
            Ok(())
        };
        import(&mut insert, &CLUSTER, &mut &*image).unwrap();
        assert!(copy == self.state, "a snapshot changes the state");
    }

    /// Applies a command, which must have no more effect than an empty one.
    #[track_caller]
    pub(super) fn refuses(&mut self, command: impl Proposal, why: &str) {
        let mut untouched = self.state.clone();
        apply_batch(&mut untouched, &[self.next(Bytes::new())]);
        let (reply, step) = (format!("{:?}", self.apply(command)), self.entries.len());
        assert!(reply.starts_with("Rejected") && reply.contains(why), "{step}: {reply}, not {why}");
        assert!(self.state == untouched, "{step}: {reply} has an effect");
    }

    /// Checks that larger batches give the same replies and the same state.
    pub(super) fn replay(self) {
        for size in [2, 3, usize::MAX] {
            let mut state = self.start.clone();
            let replies = self.entries.chunks(size).flat_map(|it| apply_batch(&mut state, it));
            assert_eq!(Vec::from_iter(replies), self.replies, "batches of {size}");
            assert!(state == self.state, "batches of {size}");
        }
    }

    pub(super) fn lookup(&self) -> Lookup<'_> {
        Lookup(&self.state)
    }

    pub(super) fn log(&self) -> Vec<key_log::Entry> {
        self.lookup().key_entries(0, usize::MAX).unwrap()
    }

    pub(super) fn holds(&self, bytes: &[u8]) -> bool {
        self.state.values().any(|value| value.windows(bytes.len()).any(|it| it == bytes))
    }

    fn next(&self, payload: Bytes) -> Entry {
        entry(self.lookup().clock().unwrap().position.index + 1, self.now_ms, payload)
    }

    fn apply(&mut self, command: impl Proposal) -> Reply {
        let (version, payload) = command.parts();
        let mut entry = self.next(payload);
        entry.version = version;
        let reply = apply_batch(&mut self.state, std::slice::from_ref(&entry)).remove(0);
        self.entries.push(entry);
        self.replies.push(reply.clone());
        reply
    }
}

/// Returns alice with another key.
pub(super) fn successor(number: u8) -> Person {
    let mut person = Person::named(&format!("key{number}"));
    person.name = "alice".into();
    person
}

pub(super) fn sealed_by(code: &str) -> SealedKeys {
    let by_recovery_code = with_verifier(code, b"under the code");
    SealedKeys { by_password: b"under the password".into(), by_recovery_code }
}

/// Registers with the code `code`.
pub(super) fn register(who: &Person) -> Command {
    Command::Register {
        statement: registration(who, sealed_by("code")).unwrap().statement.unwrap(),
        password_hash: hash(0),
        device_id: device("phone"),
        sealed_keys: sealed_by("code"),
        invitation_hash: None,
    }
}

pub(super) fn registration(who: &Person, keys: SealedKeys) -> Option<Register> {
    let body =
        RegisterBody { sealed_keys_hash: sealed_keys_hash(&keys).into(), ..who.register_body() };
    Some(Register {
        statement: Some(who.sign(StatementKind::Register, 1, &body)),
        password_hash: hash(0),
        device_id: device("phone").as_bytes().into(),
        sealed_keys: Some(keys),
        invitation_hash: Vec::new(),
    })
}

fn password(who: &Person, credential_version: u64, code: &str) -> SignedStatement {
    let sealed_keys_hash = sealed_keys_hash(&sealed_by(code)).into();
    let body = PasswordBody { credential_version, sealed_keys_hash, issued_unix_ms: 5 };
    who.sign(StatementKind::Password, 2, &body)
}

pub(super) fn change_password(who: &Person, new_code: &str) -> Command {
    let (statement, sealed_keys) = (password(who, 1, new_code), sealed_by(new_code));
    Command::ChangePassword {
        statement,
        password_hash: hash(1),
        token_hash: token("a"),
        sealed_keys,
    }
}

pub(super) fn reset(who: &Person, version: u64, new_code: &str) -> Command {
    let (statement, sealed_keys) = (password(who, version, new_code), sealed_by(new_code));
    Command::ResetPassword { statement, password_hash: hash(1), sealed_keys }
}

pub(super) fn recover(who: &Person, proof: &str, version: u64, new_code: &str) -> TrustCommand {
    let reset = Some(ResetPassword {
        statement: Some(password(who, version, new_code)),
        password_hash: hash(1),
        sealed_keys: Some(sealed_by(new_code)),
    });
    TrustCommand::Recover(Recover { proof: proof.into(), reset }.into())
}

pub(super) fn erase(who: &Person, proof: &str, sequence: u64) -> TrustCommand {
    let statement = Some(who.deletion(sequence));
    TrustCommand::Erase(EraseAccount { proof: proof.into(), statement }.into())
}

pub(super) fn change(old: &Person, new: &Person, proof: &str) -> ChangeKey {
    let body = HandoverBody {
        username: old.name.clone(),
        old_public_key: old.public_key().as_bytes().into(),
        new_public_key: new.public_key().as_bytes().into(),
        sealed_old_key: b"the old key".into(),
        issued_unix_ms: 7,
    };
    let handover = Some(old.sign(StatementKind::Key, 1, &body));
    ChangeKey { proof: proof.into(), handover, register: registration(new, sealed_by("code")) }
}
