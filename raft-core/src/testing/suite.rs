//! Tests the laws of state machines on a given machine.
//!
//! ```no_run
//! # use raft_core::state_machine::OnDiskStateMachine;
//! # fn example<M: OnDiskStateMachine>(open: fn(&std::path::Path) -> M) {
//! use raft_core::testing::{MachineSuite, Random};
//!
//! let command = |random: &mut Random| format!("add {}", random.below(100));
//! MachineSuite::new(open, command).check().unwrap();
//! # }
//! ```
//!
//! The suite only tests the code that its commands reach. Let the generator create commands that
//! interact (few keys, many commands), commands that are rejected, and invalid commands.
//! [`MachineSuite::typed`] adds invalid ones by itself.

mod batch;
mod bench;
mod equivalents;
pub(crate) mod law;
mod laws;

use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;

use raft_core_base::disk::sim::Random;
use raft_core_wire::command::Command;

use crate::runtime::tasks::panic_text;
use crate::state_machine::OnDiskStateMachine;
use crate::testing::seed::{chosen_seed, print_seed};
use crate::testing::suite::batch::{Batch, batches};
use crate::testing::suite::bench::{Bench, Canonical, Open};
use crate::testing::suite::law::{BrokenLaw, Law};
use crate::testing::suite::laws::laws;
use crate::testing::suite::laws::upgrading::upgrade;
use crate::typed::adapter::Adapter;
use crate::typed::protocol::{Protocol, encode, variants};
use crate::typed::state_machine::StateMachine;

/// Default number of commands: enough for some to interact, few enough for a machine that syncs
/// each batch.
const COMMANDS: usize = 120;

/// Average number of commands per invalid one, for typed machines.
const GARBLED_SHARE: u64 = 16;

/// The laws, the machine to test, and the commands to test it with.
pub struct MachineSuite {
    open: Open,
    command: Box<dyn FnMut(&mut Random) -> Command>,
    canonical: Canonical,
    commands: usize,
    seed: u64,
}

impl MachineSuite {
    /// Creates a suite for the machine that `open` creates from a directory. The directory is empty
    /// at first, and later contains the files of an earlier machine. `command` generates random
    /// commands.
    pub fn new<M: OnDiskStateMachine, C: Into<Command>>(
        mut open: impl FnMut(&Path) -> M + 'static,
        mut command: impl FnMut(&mut Random) -> C + 'static,
    ) -> MachineSuite {
        MachineSuite {
            open: Box::new(move |directory| Box::new(open(directory))),
            command: Box::new(move |random| command(random).into()),
            canonical: Box::new(<[u8]>::to_vec),
            commands: COMMANDS,
            seed: chosen_seed(),
        }
    }

    /// Creates a suite for a [`StateMachine`], through its adapter to [`OnDiskStateMachine`].
    /// Panics if a command cannot be encoded.
    ///
    /// ```
    /// use raft_core::testing::{MachineSuite, Random};
    /// use raft_core::{Context, StateMachine};
    ///
    /// #[derive(Clone, Default, serde::Serialize, serde::Deserialize)]
    /// struct Counter(u64);
    ///
    /// impl StateMachine for Counter {
    ///     type Command = u64;
    ///     type Reply = u64;
    ///
    ///     fn apply(&mut self, amount: u64, _: &Context) -> u64 {
    ///         self.0 = self.0.saturating_add(amount);
    ///         self.0
    ///     }
    /// }
    ///
    /// let amount = |random: &mut Random| random.below(u64::MAX);
    /// MachineSuite::typed::<Counter>(amount).check().unwrap();
    /// ```
    pub fn typed<S: StateMachine>(
        command: impl FnMut(&mut Random) -> S::Command + 'static,
    ) -> MachineSuite {
        MachineSuite::of_protocol::<S, _>(|_| Adapter::<S>::new().0, S::CHECKS_TYPES, command)
    }

    /// Works like [`new`](MachineSuite::new), with the typed commands of `P`.
    #[doc(hidden)]
    pub fn of_protocol<P: Protocol, M: OnDiskStateMachine>(
        open: impl FnMut(&Path) -> M + 'static,
        checks_types: bool,
        mut command: impl FnMut(&mut Random) -> P::Command + 'static,
    ) -> MachineSuite {
        let variants = variants::<P::Command>(checks_types);
        let encoded = move |random: &mut Random| {
            let mut command = match encode::<P>(&variants, &command(random)) {
                Ok(command) => command,
                Err(error) => panic!("a command has no encoding: {error}"),
            };
            if random.below(GARBLED_SHARE) == 0 {
                command.payload = [&command.payload[..], b"\xff"].concat().into();
            }
            command
        };
        MachineSuite::new(open, encoded)
    }

    /// Sets the number of commands; 120 by default.
    #[must_use]
    pub fn commands(self, commands: usize) -> MachineSuite {
        MachineSuite { commands, ..self }
    }

    /// Sets the seed, to repeat a run. The default is `RAFT_TEST_SEED`, or else a random seed.
    #[must_use]
    pub fn seed(self, seed: u64) -> MachineSuite {
        MachineSuite { seed, ..self }
    }

    /// Compares snapshots after converting them with `canonical`, for a machine that writes equal
    /// states in different orders. By default snapshots of equal states must be equal byte for
    /// byte, except for the order within the maps and sets of a typed machine.
    #[must_use]
    pub fn compare_images_by(self, canonical: impl Fn(&[u8]) -> Vec<u8> + 'static) -> MachineSuite {
        MachineSuite { canonical: Box::new(canonical), ..self }
    }

    /// Tests every law in turn. Fails with the first violation.
    pub fn check(mut self) -> Result<(), BrokenLaw> {
        let (commands, mut random) = self.generate();
        laws().into_iter().try_for_each(|(law, check)| {
            self.check_law(law, batches(&commands, &mut random), check)
        })
    }

    /// Tests the upgrade from this machine to the one of `new`, at each point of a history of this
    /// suite's commands ([`Law::Upgrade`]). Either may keep its state in memory or on disk. The
    /// [guide](crate::guide::evolution#adding-a-field-such-as-created_at) has an example.
    pub fn check_upgrade_to(mut self, new: MachineSuite) -> Result<(), BrokenLaw> {
        let (commands, mut random) = self.generate();
        let mut new = new.seed(self.seed);
        new.check_law(Law::Upgrade, batches(&commands, &mut random), |it| {
            upgrade(it, &mut self.open)
        })
    }

    fn generate(&mut self) -> (Vec<Command>, Random) {
        print_seed(self.seed);
        let mut random = Random::new(self.seed);
        ((0..self.commands).map(|_| (self.command)(&mut random)).collect(), random)
    }

    fn check_law(
        &mut self,
        law: Law,
        batches: Vec<Batch>,
        check: impl FnOnce(&mut Bench<'_>) -> Result<(), String>,
    ) -> Result<(), BrokenLaw> {
        let broken = |what| BrokenLaw { law, what, seed: self.seed };
        let mut bench =
            Bench::new(&mut self.open, &self.canonical, batches, Random::new(self.seed))
                .map_err(broken)?;
        // A machine that has panicked is dropped with the bench.
        catch_unwind(AssertUnwindSafe(|| check(&mut bench)))
            .unwrap_or_else(|panic| Err(format!("it panicked: {}", panic_text(panic.as_ref()))))
            .map_err(broken)
    }
}

impl fmt::Debug for MachineSuite {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("MachineSuite").field("seed", &self.seed).finish_non_exhaustive()
    }
}
