//! The account directory in memory: its commands and replies, and the image in its snapshots.

use std::sync::{Arc, LazyLock};

use bytes::Bytes;
use identity_store::{
    AdminAction, Command, IdentityReader, IdentityStore, MemoryDatabase, PresenceTransition, Reply,
    SessionSelector, TrustCommand,
};
use prost::Message as _;
use raft_core::Position;
use raft_core::state_machine::{Entry, OnDiskStateMachine as _};
use sha2::{Digest as _, Sha256};
use telegraph_proto::account::DeviceId;
use telegraph_proto::identity::{
    ChangeKey, DeleteBody, EraseAccount, PasswordBody, Recover, Register, ResetPassword,
    StatementKind,
};
use telegraph_proto::statement::sealed_keys_hash;

use crate::input::{Input, seed};
use crate::people::{ALICE, BOB, CAROL, CLUSTER, DEVICE, PROOF, Person, complete, sealed_keys};

const MAX_COMMANDS: usize = 6;
/// Length of an image's head, and of its end.
const FRAME_BYTES: (usize, usize) = (28, 41);

/// Two accounts, each with a session.
static POPULATED: LazyLock<MemoryDatabase> = LazyLock::new(|| {
    let database = Arc::<MemoryDatabase>::default();
    let (mut store, _) = open(Arc::clone(&database));
    let commands = [register(&ALICE), register(&BOB), login(&ALICE, 1), login(&BOB, 2)];
    for (index, command) in (1..).zip(commands) {
        let reply = apply(&mut store, (index, 1000), command.encode());
        assert!(!matches!(reply, Reply::Rejected(_)), "{reply:?}");
    }
    MemoryDatabase::clone(&database)
});

fn open(database: Arc<MemoryDatabase>) -> (IdentityStore, IdentityReader) {
    IdentityStore::in_memory(database, CLUSTER).expect("the indexes fit the state")
}

/// Applies a command, after signing its statement. No command may stop a manager.
fn apply(
    store: &mut IdentityStore,
    (index, time_unix_ms): (u64, u64),
    mut payload: Bytes,
) -> Reply {
    if let Some(mut command) = TrustCommand::decode(&payload) {
        match &mut command {
            TrustCommand::Recover(it) => {
                it.reset.iter_mut().flat_map(|it| &mut it.statement).for_each(complete)
            }
            TrustCommand::Erase(it) => it.statement.iter_mut().for_each(complete),
            TrustCommand::ChangeKey(it) => {
                it.handover.iter_mut().for_each(complete);
                it.register.iter_mut().flat_map(|it| &mut it.statement).for_each(complete);
            }
            _ => {}
        }
        payload = command.encode();
        assert_eq!(TrustCommand::decode(&payload), Some(command));
    } else if let Ok(mut command) = Command::decode(&payload) {
        assert!(Command::decode(&command.encode()).is_ok_and(|again| again == command));
        if let Command::Register { statement, .. }
        | Command::CreateSession { address: Some(statement), .. }
        | Command::ChangeAddress { statement, .. }
        | Command::ChangePassword { statement, .. }
        | Command::ResetPassword { statement, .. }
        | Command::DeleteAccount { statement } = &mut command
        {
            complete(statement);
            payload = command.encode();
        }
    }
    let entry =
        Entry::new(Position { term: 1, index }, time_unix_ms, TrustCommand::VERSION, payload);
    let replies = store.apply(&[entry], &|_| Vec::new()).expect("a command stops no manager");
    Reply::decode(&replies[0]).expect("a reply decodes")
}

fn export(store: &mut IdentityStore) -> Vec<u8> {
    let mut image = Vec::new();
    store.snapshot().and_then(|write| write(&mut image)).expect("a state has an image");
    image
}

/// Checks that another manager accepts the image of a state, and comes to the same counts.
fn check_transfer(store: &mut IdentityStore, reader: &IdentityReader) {
    let (mut other, other_reader) = open(Arc::default());
    other.restore(&mut export(store).as_slice(), &[]).expect("an image of a state is accepted");
    assert_eq!(other_reader.counts().ok(), reader.counts().ok());
}

/// The parts are commands, `kind` milliseconds apart. A rejected one changes no account, and
/// the key log only grows.
pub(crate) fn commands_run(bytes: &[u8]) -> bool {
    let input = Input::read(bytes);
    let (mut store, reader) = open(Arc::new(POPULATED.clone()));
    let accounts = || [&ALICE, &BOB, &CAROL].map(|it| reader.account(&it.id).expect("it decodes"));
    let log = || reader.key_log(0, 99).expect("it decodes").unwrap_or_default().entries;
    let mut is_applied = false;
    for (step, payload) in (1..).zip(input.parts.iter().take(MAX_COMMANDS)) {
        let _ = Reply::decode(payload);
        let (before, at) = (accounts(), (4 + step, 1000 + step * u64::from(input.kind)));
        let past = log();
        match apply(&mut store, at, payload.clone()) {
            Reply::Rejected(_) => assert!(accounts() == before, "a rejected command has an effect"),
            _ => is_applied = true,
        }
        assert!(log().starts_with(&past), "the key log has lost its past");
    }
    if is_applied {
        check_transfer(&mut store, &reader);
    }
    is_applied
}

/// The parts are keys and values in turn. A refused image changes nothing; an accepted one is
/// written as it was read, and takes commands.
pub(crate) fn image_run(bytes: &[u8]) -> bool {
    let input = Input::read(bytes);
    let image = input.damaged(image(&CLUSTER, &input.parts));
    let (mut store, reader) = open(Arc::new(POPULATED.clone()));
    let before = reader.digest().ok();
    if store.restore(&mut image.as_slice(), &[]).is_err() {
        assert_eq!(reader.digest().ok(), before, "a refused image has an effect");
        return false;
    }
    assert!(export(&mut store) == image, "an image changes on its way");
    // These need no signature, which would take most of the time.
    let commands =
        commands().into_iter().filter(|it| it.encode().len() < 100).chain([login(&ALICE, 3)]);
    let commands = commands.map(|it| it.encode()).chain([TrustCommand::FillKeyLog.encode()]);
    if let Some(command) = commands.cycle().nth(input.kind as usize % 16) {
        let (position, now) = (reader.position(), reader.log_time_unix_ms());
        apply(&mut store, (position.index.saturating_add(1), now), command);
    }
    true
}

pub(crate) fn image(cluster_id: &[u8; 16], parts: &[Bytes]) -> Vec<u8> {
    let (mut image, mut digest) =
        ([&b"TGACCTS\0\0\0\0\x01"[..], cluster_id].concat(), Sha256::new());
    for pair in parts.chunks_exact(2) {
        let lengths = [&pair[0], &pair[1]].map(|part| (part.len() as u32).to_be_bytes());
        image.extend([&[1][..], &lengths[0][2..], &lengths[1], &pair[0], &pair[1]].concat());
        digest.update([&lengths[0][..], &pair[0], &lengths[1], &pair[1]].concat());
    }
    [&image[..], &[0], &(parts.len() as u64 / 2).to_be_bytes(), &digest.finalize()].concat()
}

pub(crate) fn image_seeds() -> Vec<Vec<u8>> {
    [images_after(commands().iter().map(Command::encode).collect()), images_after(with_key_log())]
        .concat()
}

fn images_after(commands: Vec<Bytes>) -> Vec<Vec<u8>> {
    let (mut store, _) = open(Arc::new(POPULATED.clone()));
    let mut seeds = Vec::new();
    for (index, command) in (5..).zip(commands) {
        apply(&mut store, (index, 1000), command);
        let (image, mut parts) = (export(&mut store), Vec::new());
        let mut pairs = &image[FRAME_BYTES.0..image.len() - FRAME_BYTES.1];
        while let [_, _, key, _, _, high, low, rest @ ..] = pairs {
            let (key, rest) = rest.split_at(usize::from(*key));
            let (value, rest) = rest.split_at(u16::from_be_bytes([*high, *low]).into());
            parts.extend([key, value]);
            pairs = rest;
        }
        let input = Input::of(index as u32, parts);
        seeds.push(if index == 5 { input.damageable(b'T') } else { input.encode_to_vec() });
    }
    seeds
}

pub(crate) fn commands_seeds() -> Vec<Vec<u8>> {
    let all: Vec<Bytes> = commands().iter().map(Command::encode).collect();
    let older = all.chunks(1).chain(all.chunks(3)).map(|commands| seed(10, commands));
    // The longer pause outlasts the time for a recovery.
    older.chain([10, u32::MAX].map(|pause| seed(pause, with_key_log()))).collect()
}

fn password_hash() -> String {
    format!("$2b$04${}", "a".repeat(53))
}

fn register(person: &Person) -> Command {
    Command::Register {
        statement: person.registration(),
        password_hash: password_hash(),
        device_id: DeviceId::new(DEVICE),
        sealed_keys: sealed_keys(),
        invitation_hash: None,
    }
}

fn login(person: &Person, session: u8) -> Command {
    Command::CreateSession {
        account_id: person.id,
        credential_version: 1,
        token_hash: [session; 32],
        session_id: [session; 16],
        device_id: DeviceId::new(DEVICE),
        device_name: "phone".into(),
        lifetime_ms: 60_000,
        address: (session == 4).then(|| person.address(2)),
        password_hash: None,
    }
}

/// Returns commands of every kind, each of which succeeds by itself.
fn commands() -> Vec<Command> {
    let (account_id, token_hash) = (ALICE.id, [1; 32]);
    let sealed_keys_hash = sealed_keys_hash(&sealed_keys()).to_vec();
    let body = PasswordBody { credential_version: 1, sealed_keys_hash, issued_unix_ms: 3 };
    let password = |person: &Person| person.states(StatementKind::Password, 5, &body);
    let deletion = DeleteBody { username: BOB.name.into(), issued_unix_ms: 4 };
    let transition =
        PresenceTransition { account_id, online: true, presence_version: 1, last_seen_unix_ms: 5 };
    let (password_hash, sealed_keys) = (password_hash(), sealed_keys());
    vec![
        register(&CAROL),
        login(&BOB, 4),
        Command::ChangeAddress { statement: ALICE.address(3), token_hash },
        Command::ChangePresence { term: 1, transitions: vec![transition] },
        Command::ExtendSession { account_id, token_hash, lifetime_ms: 90_000 },
        Command::Administer(AdminAction::Invite { code_hash: [8; 32], lifetime_ms: 60_000 }),
        Command::Administer(AdminAction::SetTokenKey([9; 32])),
        Command::ChangePassword {
            statement: password(&ALICE),
            password_hash: password_hash.clone(),
            token_hash,
            sealed_keys: sealed_keys.clone(),
        },
        Command::ResetPassword { statement: password(&BOB), password_hash, sealed_keys },
        Command::EndSession { account_id, sessions: SessionSelector::Id([1; 16]) },
        Command::Administer(AdminAction::Disable(account_id)),
        Command::DeleteAccount { statement: BOB.states(StatementKind::Delete, 6, &deletion) },
        Command::Administer(AdminAction::Delete(account_id)),
    ]
}

/// Returns commands of version 5 and a deletion, which succeed in this order.
fn with_key_log() -> Vec<Bytes> {
    let deletion = |sequence| {
        let body = DeleteBody { username: BOB.name.into(), issued_unix_ms: 4 };
        BOB.states(StatementKind::Delete, sequence, &body)
    };
    let sealed_keys_hash = sealed_keys_hash(&sealed_keys()).to_vec();
    let body = PasswordBody { credential_version: 1, sealed_keys_hash, issued_unix_ms: 3 };
    let reset = Some(ResetPassword {
        statement: Some(BOB.states(StatementKind::Password, 3, &body)),
        password_hash: password_hash(),
        sealed_keys: Some(sealed_keys()),
    });
    let register = Some(Register {
        statement: Some(CAROL.registration_as(ALICE.name)),
        password_hash: password_hash(),
        device_id: DEVICE.to_vec(),
        sealed_keys: Some(sealed_keys()),
        invitation_hash: Vec::new(),
    });
    let (handover, statement) = (Some(ALICE.handover(ALICE.name, &CAROL)), Some(deletion(4)));
    let proof = || PROOF.to_owned();
    vec![
        TrustCommand::FillKeyLog.encode(),
        TrustCommand::SetRoster(vec![1; 9]).encode(),
        TrustCommand::ChangeKey(Box::new(ChangeKey { proof: proof(), handover, register }))
            .encode(),
        Command::DeleteAccount { statement: deletion(2) }.encode(),
        TrustCommand::Recover(Box::new(Recover { proof: proof(), reset })).encode(),
        TrustCommand::Erase(Box::new(EraseAccount { proof: proof(), statement })).encode(),
    ]
}
