//! Five real managers and two real clients under load, while one fault after the other hits them.
//!
//! Each program has a network namespace, each manager an ext4 file system and a clock of its own
//! (`site.rs`). A supervisor starts what has ended (`supervisor.rs`). Callers use accounts as
//! registers (`registers.rs`), and their history must be linearizable (`history.rs`). The clients
//! write to each other all the while (`chat.rs`). `faults.rs` lists the faults. The soak adds a
//! relay with two more clients (`relay.rs`).
//!
//! `nemesis.sh` builds the programs and runs these tests, as root. The same faults also hit a
//! hosted service (`hosted.rs`), which `hosted.sh` runs.
//!
//! | variable | meaning | default |
//! |---|---|---|
//! | `NEMESIS_FAULTS` | `all`, `kills`, or names with commas between them | `all` |
//! | `NEMESIS_CYCLES` | number of faults | one of each |
//! | `NEMESIS_SOAK_MINUTES` | duration of the soak | 120 |
//! | `NEMESIS_PAUSE_MS` | pause of each caller of the hosted service | 600 |
//! | `NEMESIS_STATE` | its state: `memory`, `tables` or `sqlite` | `tables` |
//! | `NEMESIS_UNSYNCED` | if set, the disks that lose power ignore SQLite's syncs | |
//! | `NEMESIS_SEED` | repeats the choices of a run, but not its timing | random |

mod chat;
mod client_faults;
mod clock;
mod faults;
mod firewall;
mod hosted;
mod registers;
mod relay;
mod rest;
mod site;
mod soak;
mod supervisor;
mod target;
mod volume;

use std::collections::BTreeMap;
use std::env;
use std::hash::{BuildHasher as _, RandomState};
use std::time::{Duration, Instant};

use client_faults::OF_THE_RELAY;
use faults::Fault;
use firewall::Rule;
use hosted::incidents::{INCIDENTS, REHEARSAL};
use hosted::service::Service;
use site::{CLIENTS, MANAGERS, Pace, Site};
use target::Target;
use telegraph_system_tests::network::isolated;

fn setting(name: &str) -> Option<u64> {
    env::var(name).ok().map(|text| text.parse().unwrap_or_else(|_| panic!("{name} is no number")))
}

fn seed() -> u64 {
    let seed = setting("NEMESIS_SEED").unwrap_or_else(|| RandomState::new().hash_one(0));
    println!("NEMESIS_SEED={seed}");
    seed
}

/// By default, the load is light, which leaves the processors to several runs at once.
fn pause() -> Duration {
    Duration::from_millis(setting("NEMESIS_PAUSE_MS").unwrap_or(600))
}

/// Chooses among the faults of all systems, and the kills and other faults of this one.
fn chosen_faults<S: Target>(kills: &[Fault<S>], others: &[Fault<S>]) -> Vec<Fault<S>> {
    let kills = [&faults::kills(), kills].concat();
    let all = [&kills, &faults::passing(), &faults::harmful(), others].concat();
    let named = |name| *all.iter().find(|it| it.0 == name).expect("the name of a fault");
    match env::var("NEMESIS_FAULTS").as_deref() {
        Ok("all") | Err(_) => all,
        Ok("kills") => kills,
        Ok(names) => names.split(',').map(named).collect(),
    }
}

/// Lets the faults happen in a drawn order, and prints how long each has stopped the writes.
fn endure_all<S: Target>(site: &mut S, mut faults: Vec<Fault<S>>) {
    let mut waits: BTreeMap<&str, Vec<Duration>> = BTreeMap::new();
    let begun = Instant::now();
    for cycle in 0..setting("NEMESIS_CYCLES").map_or(faults.len(), |it| it as usize) {
        let turn = cycle % faults.len();
        if turn == 0 {
            faults.sort_by_cached_key(|_| site.random().number());
        }
        println!("cycle {}: {}, after {:.1?}", cycle + 1, faults[turn].0, begun.elapsed());
        waits.entry(faults[turn].0).or_default().push(site.endure(faults[turn]));
    }
    println!("| fault | times | median until a majority serves, ms | longest |\n|---|---|---|---|");
    for (name, mut waits) in waits {
        waits.sort();
        let [median, longest] = [waits.len() / 2, waits.len() - 1].map(|at| waits[at].as_millis());
        println!("| `{name}` | {} | {median} | {longest} |", waits.len());
    }
}

#[test]
#[ignore = "needs root"]
fn a_hosted_service_survives_faults_and_its_operator() {
    if isolated("nemesis::a_hosted_service_survives_faults_and_its_operator") {
        let named = chosen_faults(&[], INCIDENTS);
        let archives = named.iter().any(|it| it.0 == REHEARSAL);
        let mut service = Service::new(seed(), pause(), archives);
        let faults = if env::var_os("NEMESIS_FAULTS").is_some() {
            named
        } else {
            let mut of_machines = chosen_faults(&[], &[]);
            of_machines.sort_by_cached_key(|_| service.random().number());
            [INCIDENTS, &of_machines[..2]].concat()
        };
        endure_all(&mut service, faults);
        if archives {
            hosted::rehearsal::check_archive(&mut service);
        }
        service.finish();
    }
}

#[test]
#[ignore = "needs root and a release: hosted.sh --upgrade"]
fn hosted_nodes_are_upgraded_and_rolled_back_under_load() {
    if isolated("nemesis::hosted_nodes_are_upgraded_and_rolled_back_under_load") {
        hosted::upgrade::run(seed(), pause());
    }
}

#[test]
#[ignore = "needs root and FUSE: hosted.sh --power-losses"]
fn hosted_nodes_lose_nothing_in_power_losses() {
    if isolated("nemesis::hosted_nodes_lose_nothing_in_power_losses") {
        let (mut service, losses) = hosted::power::start(seed(), pause());
        endure_all(&mut service, losses);
        service.finish();
    }
}

#[test]
#[ignore = "needs root: hosted.sh --kills"]
fn hosted_nodes_lose_nothing_in_kills() {
    if isolated("nemesis::hosted_nodes_lose_nothing_in_kills") {
        let mut service = Service::new(seed(), pause(), false);
        endure_all(&mut service, hosted::kills::KILLS.to_vec());
        service.finish();
    }
}

#[test]
#[ignore = "needs root"]
fn faults_lose_nothing_and_stop_no_connected_majority() {
    if !isolated("nemesis::faults_lose_nothing_and_stop_no_connected_majority") {
        return;
    }
    let faults = chosen_faults(client_faults::KILLS, client_faults::PASSING);
    let mut site = Site::new(seed(), Pace::FULL);
    endure_all(&mut site, faults);
    println!(
        "managers have ended by themselves {:?} times",
        MANAGERS.map(|it| site.supervisor.exits(it))
    );
    site.finish();
}

#[test]
#[ignore = "needs root, and takes hours"]
fn a_soak_leaves_memory_descriptors_and_disks_flat() {
    if isolated("nemesis::a_soak_leaves_memory_descriptors_and_disks_flat") {
        let minutes = setting("NEMESIS_SOAK_MINUTES").unwrap_or(120);
        soak::run(Site::new(seed(), Pace::STEADY), Duration::from_secs(minutes * 60));
    }
}

#[test]
#[ignore = "needs root"]
fn relayed_messages_wait_for_the_relay_and_none_is_lost() {
    if isolated("nemesis::relayed_messages_wait_for_the_relay_and_none_is_lost") {
        let mut site = Site::new(seed(), Pace::RELAYED);
        let [circuits, _] = relay::carried();
        for fault in OF_THE_RELAY {
            println!("{}: delivered again after {:.1?}", fault.0, site.endure(*fault));
        }
        assert!(relay::carried()[0] > circuits, "no circuit was broken");
        site.finish();
    }
}

/// Calibration: clients never call each other at the managers' port.
#[test]
#[ignore = "needs root"]
fn a_fault_without_effect_is_noticed() {
    if isolated("nemesis::a_fault_without_effect_is_noticed") {
        let mut site = Site::new(seed(), Pace::GENTLE);
        firewall::set(&CLIENTS, Rule::DropCalls, |_, _| true);
        site.await_messages();
        assert!(!firewall::is_felt(&CLIENTS, Duration::ZERO));
        firewall::set(&CLIENTS, Rule::Drop, |_, _| true);
        firewall::heal(&CLIENTS);
        site.finish();
    }
}

/// Calibration: a loss that no cluster can survive must be noticed.
#[test]
#[ignore = "needs root"]
fn writes_that_all_managers_have_lost_are_found() {
    if isolated("nemesis::writes_that_all_managers_have_lost_are_found") {
        let mut site = Site::new(seed(), Pace::GENTLE);
        faults::take_copies(&mut site, &MANAGERS);
        site.await_recovery();
        site.stop_callers();
        site.supervisor.kill(&MANAGERS);
        faults::put_back(&mut site, &MANAGERS);
        site.read_all();
        let anomaly = site.registers.history.check().unwrap_err();
        assert!(anomaly.contains("is stale"), "{anomaly}");
    }
}
