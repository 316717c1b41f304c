//! Background tasks that monitor a node and react to problems.

mod address;
mod blocked_runtime;
mod certificate;
mod clock;
mod disk;
mod distance;
mod effort;
mod fence;
mod hold;
mod lagging;
mod member_list;
pub(crate) mod membership;
mod preference;
mod reachability;
mod reconcile;
mod relief;
mod replies;
mod snapshot_room;
mod stalled_disk;
mod status;

use std::sync::Arc;
use std::time::Duration;

use raft_core_base::log::LogStore;
use raft_core_wire::tls::Tls;
use tokio::sync::{mpsc, watch};
use tokio::time::sleep;

use crate::identity::hold::needed_voters;
use crate::node::disk_at_start;
use crate::node::monitor::address::AddressAnnouncer;
use crate::node::monitor::certificate::CertificateWatch;
use crate::node::monitor::disk::DiskWatch;
use crate::node::monitor::lagging::LagWatch;
use crate::node::monitor::reachability::Reachability;
use crate::node::monitor::reconcile::MembershipReconciler;
use crate::node::monitor::stalled_disk::StallWatch;
use crate::node::monitor::status::StatusMonitor;
use crate::node::parts::NodeParts;
use crate::node::schema::follow_upgrades;
use crate::node::shutdown::StopRequest;
use crate::reads::Reads;
use crate::runtime::tasks::TaskSet;
use crate::server::FormationService;
use crate::telemetry::event::Event;
use crate::types::status::StatusSummary;

/// Interval at which the log is asked whether it has failed.
const LOG_INTERVAL: Duration = Duration::from_secs(1);

/// Starts the monitoring tasks of a node. Returns the TLS settings in use, which one of them
/// updates.
pub(crate) fn start(
    parts: &NodeParts,
    reads: &Reads,
    assembly: Option<&FormationService>,
    stop_requests: &mpsc::Sender<StopRequest>,
) -> watch::Receiver<Option<Tls>> {
    let NodeParts { config, storage, members, engine, tasks, status, .. } = parts;
    let observer = &storage.observer;
    if engine.rebuilds() > 0 {
        observer.events.emit(Event::MachineRebuilt);
    }
    tasks.spawn(engine.clone().run_rounds());
    tasks.spawn(engine.clone().run_timer(config.clone()));
    tasks.spawn(distance::watch(members.clone(), config.clone(), observer.events.clone()));
    tasks.spawn(engine.clone().run_failover(members.channels.clone(), config.heartbeat_interval));
    tasks.spawn(engine.clone().keep_time());
    tasks.spawn(engine.clone().watch_serving());
    tasks.spawn(clock::watch(engine.clone(), storage.directory.files.clone()));
    let files = storage.directory.files.clone();
    tasks.spawn(hold::run(engine.clone(), members.clone(), files, needed_voters(config)));
    tasks.spawn(fence::run(engine.clone(), storage.directory.files.clone()));
    watch_snapshots(parts);
    follow_upgrades(members, tasks);
    if parts.machine.typed.is_some() {
        tasks.spawn(replies::trim(engine.clone(), Arc::clone(&storage.log)));
    }
    let (handing_over, timeout) = (engine.clone(), config.election_timeout_max);
    tasks.spawn(async move { handing_over.retry_transfer(timeout).await });
    let (regaining, registry) = (engine.clone(), Arc::clone(&members.registry));
    tasks.spawn(async move { regaining.see_entries_regained(|| registry.has_met_others()).await });
    tasks.spawn(StallWatch::new(config, engine, &storage.log).run());
    tasks.spawn(stalled_disk::report(Arc::clone(&storage.log), observer.task_errors.clone()));
    tasks.spawn(LagWatch::new(config, engine.clone(), status.clone()).run());
    tasks.spawn(blocked_runtime::report(config.election_timeout_max, observer.task_errors.clone()));
    tasks.spawn(preference::run(engine.clone(), config.clone()));
    tasks.spawn(end_with_log(Arc::clone(&storage.log), tasks.clone()));
    let first = StatusSummary::from(&*status.borrow());
    tasks.spawn(StatusMonitor::new(first, observer.clone()).run(engine.summary()));
    let disk = DiskWatch {
        files: storage.directory.files.clone(),
        store: parts.machine.disk.clone(),
        log: Arc::clone(&storage.log),
        marks: disk_at_start::marks(config),
        engine: engine.clone(),
        status: status.clone(),
        observer: observer.clone(),
        election_min: config.election_timeout_min,
        tasks: tasks.clone(),
    };
    tasks.spawn(disk.run());
    let reconciler = MembershipReconciler {
        engine: engine.clone(),
        registry: Arc::clone(&members.registry),
        controller: assembly.map(|assembly| assembly.controller.clone()),
    };
    tasks.spawn(reconciler.run());
    let reachability = Reachability {
        engine: engine.clone(),
        members: members.clone(),
        status: status.clone(),
        observer: observer.clone(),
    };
    tasks.spawn(reachability.run());
    let announcer = AddressAnnouncer {
        engine: engine.clone(),
        members: members.clone(),
        events: observer.events.clone(),
        timeout: config.connect_timeout,
        stop_requests: stop_requests.downgrade(),
    };
    tasks.spawn(announcer.run());
    watch_settings(parts, reads)
}

/// Stops the node when its log has failed. Consensus notices that only with its next write, which
/// may never come.
async fn end_with_log(log: Arc<dyn LogStore>, tasks: TaskSet) {
    loop {
        sleep(LOG_INTERVAL).await;
        if let Some(cause) = log.failed() {
            return tasks.fail(cause);
        }
    }
}

/// Watches settings that may become outdated: the certificate and the configured members.
fn watch_settings(parts: &NodeParts, reads: &Reads) -> watch::Receiver<Option<Tls>> {
    let NodeParts { config, storage, members, engine, tasks, .. } = parts;
    let tls = watch::Sender::new(config.tls.clone());
    let in_force = tls.subscribe();
    if let Some(credentials) = storage.credentials.clone() {
        let (engine, observer) = (engine.clone(), storage.observer.clone());
        tasks.spawn(CertificateWatch { tls, credentials, engine, observer }.run());
    }
    // A node that joins a cluster is configured with only some of its members.
    if config.assembly.is_none() && config.cluster_id.is_none() {
        let (given, events) = (config.members.clone(), storage.observer.events.clone());
        let (engine, registry) = (engine.clone(), Arc::clone(&members.registry));
        tasks.spawn(member_list::compare(given, engine, registry, reads.clone(), events));
    }
    in_force
}

/// Writes snapshots when they are due, watches their room, and purges the log before them.
fn watch_snapshots(parts: &NodeParts) {
    let NodeParts { config, storage, engine, machine, tasks, .. } = parts;
    let marks = disk_at_start::marks(config);
    tasks.spawn(snapshot_room::run(engine.clone(), Arc::clone(&storage.log), marks));
    tasks.spawn(relief::run(engine.clone(), machine.clone(), Arc::clone(&storage.log)));

    let compacting = engine.clone();
    tasks.spawn(async move { compacting.compact().await });
    let engine = engine.clone();
    tasks.spawn(async move {
        loop {
            engine.snapshot_due().await;
            if !engine.want_snapshot().await {
                return;
            }
        }
    });
}
