//! Catches an edit of `apply` before it is deployed.
//!
//! The file has the lines `command VERSION PAYLOAD REPLY` and `state IMAGE`, with bytes in
//! hexadecimal. A `#` begins a comment.

use std::error::Error;
use std::path::Path;
use std::sync::Arc;
use std::{fs, io};

use bytes::Bytes;
use raft_core_wire::command::Command;
use raft_core_wire::position::Position;
use raft_core_wire::schema::Checksum;

use crate::state_machine::typed_support;
use crate::state_machine::{Entry, OnDiskStateMachine};
use crate::typed::adapter::Adapter;
use crate::typed::protocol::{Protocol, encode};
use crate::typed::state_machine::StateMachine;
use crate::types::typed_support::TypedSupport;

/// Log time before the first command, in January 2027. Recorded files depend on both numbers.
const START_UNIX_MS: u64 = 1_800_000_000_000;
const STEP_MS: u64 = 1000;

const REMEDY: &str = "Raise VERSION, and let `apply` keep its old effect where `context.version` \
    is older. If the recorded code was never deployed, delete the file";

type Result<T> = std::result::Result<T, Box<dyn Error>>;

/// Asserts that `M` gives the replies and reaches the states that are recorded in a file, which you
/// commit. The commands are one second of log time apart.
///
/// Unless the file ends with `commands` in their present version, they are then applied too, and
/// added with their replies and the final state. So the first call creates the file, and it grows
/// with each `VERSION`. See [Fixing a bug in apply](crate::guide::evolution#fixing-a-bug-in-apply).
#[track_caller]
pub fn assert_replay<M: StateMachine>(path: impl AsRef<Path>, commands: &[M::Command]) {
    assert_replay_of::<M, _>(|_| Adapter::<M>::new().0, path.as_ref(), commands);
}

/// Works like [`assert_replay`] for a typed machine that `open` creates in a directory.
#[track_caller]
pub fn assert_replay_of<P: Protocol, M: OnDiskStateMachine>(
    open: impl Fn(&Path) -> M,
    path: &Path,
    commands: &[P::Command],
) {
    let check = || -> Result<()> {
        let directory = tempfile::tempdir()?;
        let mut machine = open(&directory.path().join("replayed"));
        let recorded = open(&directory.path().join("recorded"));
        let typed = typed_support(&mut machine).ok_or("the state machine is not typed")?;
        let commands = commands.iter().map(|it| Ok(encode::<P>(&typed.command_variants, it)?));
        let commands = commands.collect::<Result<Vec<_>>>()?;
        Replay { machine, recorded, typed, applied: Vec::new() }.update(path, &commands)
    };
    if let Err(why) = check() {
        panic!("{}: {why}", path.display());
    }
}

struct Replay<M> {
    machine: M,
    /// Takes each recorded state, and so converts that of an earlier version.
    recorded: M,
    typed: Arc<TypedSupport>,
    /// The [`outline`] of each applied command.
    applied: Vec<(u32, u64)>,
}

impl<M: OnDiskStateMachine> Replay<M> {
    fn update(mut self, path: &Path, commands: &[Command]) -> Result<()> {
        let text = match fs::read_to_string(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                "# Written by raft-core's `assert_replay`. Commit this file, and do not edit it."
                    .into()
            }
            text => text?,
        };
        self.enable_strict_mode()?;
        for (number, line) in (1..).zip(text.trim_start_matches('\u{feff}').lines()) {
            self.check(line).map_err(|why| format!("line {number}: {why}"))?;
        }
        if self.applied.ends_with(&Vec::from_iter(commands.iter().map(outline))) {
            return Ok(());
        }

        let mut lines = vec![text.trim_end().to_owned()];
        for command in commands {
            let reply = self.apply(command)?;
            let shown = self.typed.show_reply(&reply);
            let [payload, reply] = [&command.payload, &reply].map(hex::encode);
            lines.push(format!("command {} {payload} {reply} # {shown}", command.version));
        }
        lines.push(format!("state {}\n", hex::encode(image_of(&mut self.machine)?)));
        path.parent().map_or(Ok(()), fs::create_dir_all)?;
        Ok(fs::write(path, lines.join("\n"))?)
    }

    fn check(&mut self, line: &str) -> Result<()> {
        let content = line.split('#').next().unwrap_or_default().trim();
        match Vec::from_iter(content.split(' '))[..] {
            [""] => {}
            ["command", version, payload, reply] => {
                let command = Command::new(hex::decode(payload)?).with_version(version.parse()?);
                let recorded = hex::decode(reply)?;
                let replayed = self.apply(&command)?;
                if !self.typed.is_same_reply(&recorded, &replayed) {
                    let [was, is] = [&recorded[..], &replayed].map(|it| self.typed.show_reply(it));
                    return Err(format!("the reply was {was}, and is now {is}. {REMEDY}").into());
                }
            }
            ["state", image] => {
                self.recorded.restore(&mut &hex::decode(image)?[..], &[])?;
                let images = [image_of(&mut self.recorded)?, image_of(&mut self.machine)?];
                let [was, is] = images.map(|image| {
                    let checksum = (self.typed.image_checksum)(&image);
                    checksum.unwrap_or_else(|| Checksum::unchecked().of(&image))
                });
                if was != is {
                    return Err(format!("the commands now lead to another state. {REMEDY}").into());
                }
            }
            _ => {
                let why = "this is no record of a replay; check the path, or restore the file";
                return Err(why.into());
            }
        }
        Ok(())
    }

    /// Tables begin in the mode of a new cluster.
    fn enable_strict_mode(&mut self) -> Result<()> {
        if self.typed.has_strict_mode {
            let entry = Entry::new(Position::default(), START_UNIX_MS, 1, Bytes::new());
            self.machine.apply(&[Entry { enables_strict_mode: true, ..entry }], &|_| Vec::new())?;
        }
        Ok(())
    }

    fn apply(&mut self, command: &Command) -> Result<Bytes> {
        self.applied.push(outline(command));
        let index = self.applied.len() as u64;
        let position = Position { term: 1, index };
        let time_unix_ms = START_UNIX_MS + index * STEP_MS;
        let entry = Entry::new(position, time_unix_ms, command.version, command.payload.clone());
        Ok(self.machine.apply(&[entry], &|_| Vec::new())?.pop().unwrap_or_default())
    }
}

/// Identifies a command, whatever the order of its maps.
fn outline(command: &Command) -> (u32, u64) {
    (command.version, Checksum::unchecked().of(&command.payload))
}

fn image_of(machine: &mut impl OnDiskStateMachine) -> Result<Vec<u8>> {
    let mut image = Vec::new();
    machine.snapshot()?(&mut image)?;
    Ok(image)
}
