//! Rosters, checkpoints of the key log, and handovers.

use std::sync::LazyLock;

use ed25519_dalek::{Signer as _, SigningKey};
use prost::Message as _;
use telegraph_proto::account::Username;
use telegraph_proto::handover::{Handover, MAX_HANDOVERS};
use telegraph_proto::identity::Handovers;
use telegraph_proto::key_log::{Checkpoint, Head};
use telegraph_proto::roster::Roster;

use crate::input::{Input, seed};
use crate::people::{ALICE, BOB, CAROL, CLUSTER, complete};

const PEM: &[u8] = include_bytes!("../../../../bins/manager/tests/golden/roster.txt");

static ROSTER: LazyLock<Roster> =
    LazyLock::new(|| Roster::from_pem(PEM).and_then(Result::ok).expect("it is a roster"));

static CHECKPOINT: LazyLock<Checkpoint> = LazyLock::new(|| sign(Head::default().after(&[[2; 32]])));

fn sign(head: Head) -> Checkpoint {
    let key = SigningKey::from_bytes(&[1; 32]);
    let signer = key.verifying_key().to_bytes();
    Checkpoint::new([CLUSTER; 2], head, 3, signer, |it| key.sign(it).to_bytes())
}

/// Only the roster that was signed verifies, encoded or as PEM.
pub(crate) fn roster_run(bytes: &[u8]) -> bool {
    let Ok(roster) = Roster::from_pem(bytes).unwrap_or_else(|| Roster::verify(bytes)) else {
        return false;
    };
    assert_eq!(roster.body(), ROSTER.body(), "a forged roster verifies");
    let again = Roster::from_pem(roster.to_pem().as_bytes());
    assert_eq!(again, Some(Ok(roster)));
    true
}

pub(crate) fn roster_seeds() -> Vec<Vec<u8>> {
    vec![PEM.to_vec(), ROSTER.as_bytes().to_vec()]
}

/// Only the checkpoint that was signed verifies.
pub(crate) fn checkpoint_run(bytes: &[u8]) -> bool {
    let Some(checkpoint) = Checkpoint::verify(bytes) else { return false };
    assert_eq!(checkpoint, *CHECKPOINT, "a forged checkpoint verifies");
    true
}

pub(crate) fn checkpoint_seeds() -> Vec<Vec<u8>> {
    vec![CHECKPOINT.encode()]
}

/// Statements without a signature get one. Each step of an accepted chain is signed by the key that
/// it ends, and leads to the next.
pub(crate) fn handovers_run(bytes: &[u8]) -> bool {
    let Ok(mut all) = Handovers::decode(bytes) else { return false };
    all.statements.iter_mut().for_each(complete);
    let name = Username::parse(ALICE.name).expect("it is a username");
    let Some(chain) = Handover::verify_chain(&all.encode_to_vec(), &CLUSTER, &name, &CAROL.id)
    else {
        return false;
    };
    assert!(chain.len() == all.statements.len() && chain.len() <= MAX_HANDOVERS);
    let mut holder = CAROL.id;
    for (step, mut statement) in chain.iter().zip(all.statements).rev() {
        assert!(step.username == name && step.new_key.account_id() == holder, "a chain has a gap");
        holder = step.old_key.account_id();
        statement.account_id = holder.as_bytes().to_vec();
        let signature = std::mem::take(&mut statement.signature);
        complete(&mut statement);
        assert_eq!(signature, statement.signature, "a forged handover verifies");
    }
    !chain.is_empty()
}

pub(crate) fn handovers_seeds() -> Vec<Vec<u8>> {
    let statements = vec![ALICE.handover(ALICE.name, &BOB), BOB.handover(ALICE.name, &CAROL)];
    let mut all = Handovers { statements };
    let unsigned = all.encode_to_vec();
    all.statements.iter_mut().for_each(complete);
    vec![unsigned, all.encode_to_vec()]
}

/// `kind` is the number of names that are looked up. The parts carry the damage to index, log and
/// download. These files are long, so its offsets count from the part's `kind`.
pub(crate) fn key_log_run(bytes: &[u8]) -> bool {
    let input = Input::read(bytes);
    let damage = |number: usize, mut file: Vec<u8>| {
        let part = Input::read(&input.part(number));
        let rest = file.split_off(part.kind as usize % file.len());
        [file, part.damaged(rest)].concat()
    };
    let directory = tempfile::tempdir().expect("there is room for temporary files");
    telegraph_interface::fuzzing::key_log(directory.path(), input.kind as u8, sign, damage)
}

/// Returns sound files, damage to each region of the index, and damage to log and download.
pub(crate) fn key_log_seeds() -> Vec<Vec<u8>> {
    let damage = |kind: u32| Input { kind, ..Input::default() }.damageable(0);
    let offsets = [[0, 0, 16], [6, 0, 16], [87, 0, 16], [100_000, 0, 0], [0, 32, 56]];
    offsets.map(|it| seed(64, it.map(damage))).to_vec()
}
