//! Power losses while a program creates its files: amid the first change, the second, and so on.

use std::path::Path;

use raft_core_base::disk::sim::{Crash, Random};
use telegraph_service::testing::{RECOVERY, System, machine, shown, wait_until};

use super::mount::Mount;
use super::volume::Trap;
use super::{seed, setting};

/// Number of changes in which a file comes to exist.
const FIRST: u64 = 6;

/// Repeats `attempt` on empty volumes that lose power later and later, until it is complete before
/// that. It gets a number of its own, and a function that starts the machine again. The first
/// changes to `files` are all cut, the later ones at a stride.
pub(crate) fn sweep(
    at: &Path,
    files: &'static str,
    mut attempt: impl FnMut(u64, &Mount, &mut dyn FnMut()),
) {
    let (stride, mut random) = (setting("POWER_LOSS_STRIDE").unwrap_or(16), Random::new(seed()));
    for skip in (0..FIRST).chain((FIRST + random.below(stride)..).step_by(stride as usize)) {
        let (mount, mut interrupted) = (Mount::new(at, random.number()), None);
        mount.volume().trap = Some(Trap { files, skip, others: Vec::new() });
        attempt(skip, &mount, &mut || {
            interrupted = mount.volume().interrupted.clone();
            println!("the power fails after {skip} changes, amid: {interrupted:?}");
            let crash = if interrupted.is_some() { Crash::PowerTorn } else { Crash::PowerNothing };
            mount.volume().restart(crash);
        });
        if interrupted.is_none() {
            return assert!(skip >= FIRST, "{files} is hardly changed");
        }
    }
}

#[test]
#[ignore = "needs FUSE"]
fn a_manager_serves_after_a_power_loss_in_its_first_start() {
    let root = tempfile::tempdir().unwrap();
    let mut system = System::prepare(root.path(), 1);
    sweep(&machine(root.path(), "manager-1"), "/", |_, mount, restart| {
        system.managers[0].start();
        wait_until("the start ends", RECOVERY, || {
            if system.managers[0].ended().is_some() && mount.volume().interrupted.is_none() {
                system.managers[0].assert_running();
            }
            mount.volume().interrupted.is_some() || system.is_ready(0)
        });
        system.managers[0].kill();
        restart();
        system.managers[0].start();
        system.await_manager(0);
        system.managers[0].kill();
    });
}

#[test]
#[ignore = "needs FUSE"]
fn a_profile_works_after_a_power_loss_in_its_first_commands() {
    create_profiles("/");
}

#[test]
#[ignore = "needs FUSE"]
fn a_profile_works_after_a_power_loss_while_its_store_is_created() {
    create_profiles("messages.redb");
}

fn create_profiles(files: &'static str) {
    let root = tempfile::tempdir().unwrap();
    let mut system = System::prepare(root.path(), 1);
    system.managers[0].start();
    system.await_manager(0);
    system.write_password("carol");
    let carol = |arguments: &[&str]| system.command("carol", arguments);
    sweep(&machine(root.path(), "carol"), files, |number, _, restart| {
        let name = format!("carol-{number}");
        let is_registered = carol(&["register", &name]).status.success();
        carol(&["read"]);
        restart();
        if !is_registered && !carol(&["register", &name]).status.success() {
            let login = carol(&["login", &name]);
            assert!(login.status.success(), "the name is lost: {}", shown(&login));
        }
        let read = carol(&["read"]);
        assert!(read.status.success(), "the profile is lost: {}", shown(&read));
    });
}
