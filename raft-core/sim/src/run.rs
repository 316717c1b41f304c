//! One run: a cluster under faults, on one thread and in virtual time.

use std::time::Duration;
use std::{panic, process, thread};

use anyhow::{Context as _, anyhow};
use raft_core::Config;
use raft_core::Position;
use raft_core::internal::testing::{PlantedBug, simulate_on_this_thread};
use raft_core::membership::discovery::Discovery;
use raft_core::membership::{Assembly, NodeId};
use raft_core::state_machine::OnDiskStateMachine;
use raft_core::testing::{Cluster, Crash, LogKind, Random};
use tokio::time::{Instant, timeout};

use crate::bugs::{Bug, BuggyLedger};
use crate::faults::Faults;
use crate::load::{Load, has_old_rules};
use crate::machines::{MachineState, Machines};
use crate::observer::Observer;
use crate::operator::Operator;
use crate::plan::{Disaster, Plan};
use crate::process::{Report, Run};
use crate::services::Services;
use crate::serving::Serving;
use crate::taps::Recordings;
use crate::witness::{Pace, Witness};
use crate::world::World;
use crate::{disaster, leaders, months, retries, system};

/// Number of hosts beside the members: two replace some of them, and the last one runs a copy.
const RESERVES: u64 = 3;

/// Number of writes that must succeed once the faults have ended.
const AFTERWARDS: u64 = 20;

/// Longest time from the end of the faults until all members agree: 20 of the longest election
/// timeouts. Like the other times, it grows with the distance.
const RECOVERY_MAX: Duration = Duration::from_secs(18);

/// Virtual time after which a run counts as hanging. Any one wait may take half of it.
const LONGEST: Duration = Duration::from_secs(240);

/// Simulates a run. Ends the process if the cluster breaks a promise.
pub(crate) fn run(run: Run) -> anyhow::Result<Report> {
    let print = panic::take_hook();
    panic::set_hook(Box::new(move |panic| {
        print(panic);
        process::exit(101);
    }));
    system::simulate(run.seed);
    // On a thread of its own, hash tables are seeded anew.
    let name = thread::Builder::new().name("simulation".into());
    let simulation = name.spawn(move || simulate(run));
    simulation?.join().map_err(|_| anyhow!("the run has panicked"))?
}

fn simulate(run: Run) -> anyhow::Result<Report> {
    simulate_on_this_thread();
    if run.bug.is_some_and(Bug::concerns_retries) {
        let mut report = Report { seed: run.seed, ..Report::default() };
        in_virtual_time(retries::live(&mut report, run.bug))?;
        return Ok(report);
    }
    let has_retries = !run.seed.is_multiple_of(2) && run.bug.is_none();
    let has_months = run.seed.is_multiple_of(2) && run.bug.is_none();
    let longest = Plan::of(run.seed).stretch(LONGEST);
    let mut report =
        in_virtual_time(async { timeout(longest, play(run)).await })?.expect("the run ends")?;
    if has_months {
        in_virtual_time(months::live(&mut report))?;
    }
    if has_retries {
        in_virtual_time(retries::live(&mut report, None))?;
    }
    Ok(report)
}

/// Runs `work` on a runtime of its own, and then drops all tasks that it has left.
fn in_virtual_time<T>(work: impl Future<Output = T>) -> anyhow::Result<T> {
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    let runtime = runtime.enable_time().start_paused(true).build().context("no runtime")?;
    runtime.spawn(system::move_clocks());
    Ok(runtime.block_on(work))
}

/// Runs a cluster through its formation, faults and recovery, and checks all promises.
async fn play(Run { seed, without, bug }: Run) -> anyhow::Result<Report> {
    let began = Instant::now();
    let world = world(seed, bug);
    let plan = world.plan;
    world.journal.fault("plan", &format!("{plan:?}"));
    let spare = plan.size + RESERVES;
    for member in world.cluster.members() {
        world.enlist(member.id);
        world.start(member.id).await;
    }
    let observer = tokio::spawn(Observer::new(world.clone()).watch());
    let mut load = Load::start(&world);
    let mut services = plan.services.then(|| Services::start(&world, load.record()));
    let random = Random::new(!seed);
    let operator = Operator { world: world.clone(), random };
    let changes = (!plan.assembled).then(|| tokio::spawn(operator.run(plan.size + 1..spare)));
    let mut faults = Faults::new(world.clone(), without);
    faults.rage(&load).await;

    faults.end().await;
    let (ended, recovery_max) = (Instant::now(), plan.stretch(RECOVERY_MAX));
    let supervisor = tokio::spawn(world.clone().keep_up());
    if let Some(changes) = changes {
        timeout(recovery_max, changes).await.expect("the changes of members end")?;
    }
    world.settled().await;
    let goal = load.count() + AFTERWARDS;
    world.cluster.wait("writes", || load.count() >= goal).await;
    load.stop().await;
    if let Some(services) = &mut services {
        services.stop().await;
    }
    world.cluster.agree().await;
    assert!(ended.elapsed() < recovery_max, "the cluster took {:?} to recover", ended.elapsed());
    let recovery_ms = ended.elapsed().as_millis() as u64;
    if let Some(services) = services {
        services.check().await;
    }
    let summary = load.check(&world).await;
    let log = world.agreed().await;
    world.journal.trace(format!("{summary:?} {log:?}"));

    // What the logs and snapshots hold must be enough, without the state machines.
    supervisor.abort();
    faults.black_out(Crash::PowerNothing).await;
    for id in world.on_duty().into_keys() {
        world.machines.set(id, MachineState::default());
    }
    world.start_all().await;
    world.settled().await;
    assert!(world.agreed().await == log, "after a blackout, the cluster has another log");
    if plan.services && plan.priorities {
        leaders::check_preference(&world).await;
    }
    count_log_events(&world);

    // The other disasters destroy what was committed.
    if plan.disaster != Disaster::Twin {
        observer.abort();
    }
    end_in_disaster(&world, spare).await;
    Ok(Report {
        seed,
        trace: format!("{:016x}", world.journal.checksum()),
        virtual_ms: began.elapsed().as_millis() as u64,
        recovery_ms,
        acknowledged: summary.acknowledged,
        happened: world.journal.counts(),
    })
}

fn count_log_events(World { journal, witness, .. }: &World) {
    journal.add("truncation", witness.truncations());
    let memberships = witness.memberships_after(Position::default());
    journal.add("joint change", memberships.iter().filter(|sets| sets.len() > 1).count() as u64);
}

async fn end_in_disaster(world: &World, spare: NodeId) {
    if world.bug == Some(Bug::SecondBootstrap) {
        // Only now, so that the first bootstrap was sound.
        PlantedBug::SecondBootstrap.plant();
    }
    let has_differed = || world.journal.counts().contains_key("ReplicaDiffers");
    assert!(!has_differed(), "a sound member has raised an alarm");
    disaster::strike(world, spare).await;
    // Only this disaster gives members different commands.
    let may_differ = world.plan.disaster == Disaster::RolledBackMajority;
    assert!(may_differ || !has_differed(), "a sound member has raised an alarm in the disaster");
}

fn world(seed: u64, bug: Option<Bug>) -> World {
    let plan @ Plan { size, .. } = Plan::of(seed);
    let (machines, recordings) = (Machines::default(), Recordings::default());
    if let Some(bug) = bug.and_then(Bug::of_the_node)
        && bug != PlantedBug::SecondBootstrap
    {
        bug.plant();
    }
    let witness = Witness::new(size + RESERVES, Pace::Prompt);
    let witness = witness.with_bug(bug.and_then(Bug::of_the_log));
    let hosts = Cluster::of(size).reserves(RESERVES).seed(seed).log(LogKind::Simulated);
    let hosts = hosts.keep_old_rules(has_old_rules(seed, bug));
    let (watch, taps) = (witness.watch(), recordings.clone());
    let hosts = hosts.timeout(plan.stretch(LONGEST) / 2).environment(move |id, environment| {
        watch(id, environment);
        environment.transport = taps.tap(id, environment.transport.clone());
    });
    let hosts = hosts.configure(move |id, config| {
        config.segment_bytes = plan.segment_bytes;
        // The reserve is a quarter of this, and is written at each first start.
        config.low_disk_bytes = 1 << 18;
        // Members that were down then need a snapshot.
        config.snapshot_after_entries = 60;
        config.keep_entries = 10;
        // Pauses would be real time, which a simulation does not wait for.
        config.snapshot_share_percent = 100;
        config.promote_after = Duration::from_millis(300);
        if plan.assembled {
            find_others(id, size, config);
        }
        if !plan.round_trip.is_zero() {
            set_real_timing(plan.round_trip, config);
        }
    });
    let open = machines.clone();
    let cluster = hosts.prepare(move |id, _| {
        let machine: Box<dyn OnDiskStateMachine> = match plan.accounts {
            true => Box::new(open.open_directory(id, bug)),
            false => Box::new(BuggyLedger::open(open.ledgers.open(id), bug, plan.inline)),
        };
        Serving { machine, id, all: open.clone(), sets_timers: plan.services, bug }
    });
    if let Some(flaw) = bug.and_then(Bug::flaw) {
        let all = cluster.members().iter().chain(cluster.reserves());
        all.filter_map(|member| cluster.disk(member.id)).for_each(|disk| disk.set_flaw(flaw));
    }
    let world = World::new(cluster, machines, recordings, witness, plan, bug);
    lay_out_network(&world);
    world
}

/// Replaces the relaxed timing of tests by the one that the manual advises.
fn set_real_timing(round_trip: Duration, config: &mut Config) {
    let usual = Config::default();
    config.election_timeout_min = usual.election_timeout_min;
    config.election_timeout_max = usual.election_timeout_max;
    config.quorum_loss_probe_interval = usual.quorum_loss_probe_interval;
    config.fit_round_trip(round_trip);
}

/// Gives the hosts their distance and bandwidth, which stay when the faults end.
fn lay_out_network(World { cluster, journal, plan, .. }: &World) {
    for id in 1..=plan.size + RESERVES {
        let (network, host) = (cluster.network(), format!("node-{id}"));
        network.set_bandwidth(&host, plan.bits_per_second);
        if id == 1 || !plan.one_far {
            network.set_distance(&host, plan.round_trip * 2 / 5..=plan.round_trip * 3 / 5);
        }
    }
    journal.add("far members", (!plan.round_trip.is_zero()).into());
    journal.add("narrow links", (plan.bits_per_second > 0).into());
}

/// Makes a node find its cluster by itself.
fn find_others(id: NodeId, size: u64, config: &mut Config) {
    let address = |id: NodeId| format!("node-{id}:7000");
    (config.node_id, config.members) = (0, Vec::new());
    config.assembly = Some(Assembly {
        name: format!("node-{id}"),
        address: address(id),
        discovery: Discovery::fixed((1..=size).map(address)),
        bootstrap_expect: size as u32,
        round_pause: Duration::from_millis(100),
        replace_after: Duration::from_secs(1),
        ..Assembly::default()
    });
}
