//! The TUI while the managers have no quorum.

use telegraph_system_tests::site::Site;

#[test]
fn the_screen_warns_while_the_quorum_is_lost_and_not_afterwards() {
    let mut site = Site::with_contacts();
    let alice = site.chat("alice", &[]);
    alice.see("╭ bob").see_no("unavailable");

    site.system.managers[1..].iter_mut().for_each(|it| it.kill());
    alice.see("unavailable: 1 of 3 nodes").see("see you as offline");

    site.system.managers[1..].iter_mut().for_each(|it| it.start());
    alice.see_no("unavailable").see_no("see you as");
}
