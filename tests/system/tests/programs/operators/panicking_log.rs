//! A node of each kind in a program whose log panics, as `tracing_subscriber::fmt()` does once its
//! reader has gone. The tests run it by starting their own executable.

use std::future::pending;
use std::process::Command;
use std::time::Duration;

use raft_core::membership::Member;
use raft_core::query::Queries;
use raft_core::{Context, StateMachine};
use raft_core_host::Host;
use raft_core_host::embedded::{Operator, Settings};
use serde::{Deserialize, Serialize};
use telegraph_service::{BackupSchedule, Manager, ManagerConfig, RegistrationPolicy, certs};
use telegraph_test_support::clean_command;
use tokio::runtime::Runtime;
use tracing::level_filters::LevelFilter;
use tracing_subscriber::Registry;
use tracing_subscriber::layer::{self, Layer, SubscriberExt as _};

use crate::operators::site::Site;

pub(super) const PANIC: &str = "the log is closed";

#[derive(Clone, Default, Serialize, Deserialize)]
struct Nothing;

impl StateMachine for Nothing {
    type Command = u8;
    type Reply = ();

    fn apply(&mut self, _: u8, _: &Context) {}
}

impl Queries for Nothing {
    type Query = ();
    type Found = ();

    fn query(&self, (): ()) {}
}

/// Panics at the line about a scheduled backup, and at those about a hosted act.
struct Panicking;

impl Layer<Registry> for Panicking {
    fn on_event(&self, event: &tracing::Event<'_>, _: layer::Context<'_, Registry>) {
        let has = |name| event.fields().any(|it| it.name() == name);
        let is_act = event.metadata().target() == "raft_core_host::admin";
        assert!(!(is_act || has("path") && has("last")), "{PANIC}");
    }
}

/// Prepares the node `n0`, with scheduled backups.
pub(super) fn command(site: &Site) -> Command {
    let mut command = clean_command(std::env::current_exe().unwrap());
    command.args(["--ignored", "--exact", "operators::panicking_log::main"]);
    command.env("KIND", format!("{:?}", site.kind)).current_dir(site.path(""));
    command.env("RAFT", &site.raft[0]).env("REST", &site.rest[0]);
    command
}

async fn run_manager(raft: &str, rest: &str) {
    let mut config = ManagerConfig::default();
    config.node.node_id = 1;
    config.node.data_dir = "n0".into();
    config.node.listen = raft.parse().unwrap();
    config.node.members = vec![Member { service_address: rest.into(), ..Member::new(1, raft) }];
    config.node.tls = Some(certs::Files::of("certs".as_ref()).read().unwrap());
    config.rest_listen = rest.parse().unwrap();
    config.discovery_listen = None;
    config.registration = RegistrationPolicy::Open;
    let every = Duration::from_hours(1);
    config.backups.local = Some(BackupSchedule { directory: "backups".into(), every, keep: 1 });

    let _manager = Manager::bind(config).await.unwrap();
    pending().await
}

async fn run_embedder() {
    let settings = Settings::default().set("dev", "true").set("data-dir", "n0");
    let settings = settings.set("backup-dir", "backups");
    let _node = Operator::new("tally").start(settings, |it| it.start::<Nothing>()).await.unwrap();
    pending().await
}

#[test]
#[ignore = "the other tests start it as a process"]
fn main() {
    let variable = |name| std::env::var(name).expect("another test starts this one");
    let log = Registry::default().with(Panicking).with(LevelFilter::INFO);
    tracing::subscriber::set_global_default(log).unwrap();

    let (raft, rest) = (variable("RAFT"), variable("REST"));
    match &*variable("KIND") {
        "Manager" => Runtime::new().unwrap().block_on(run_manager(&raft, &rest)),
        "Embedder" => Runtime::new().unwrap().block_on(run_embedder()),
        _ => {
            let line =
                format!("serve --dev --data-dir n0 --backup-dir backups --rest-listen {rest}");
            let code = Host::memory::<Nothing>("seats").run_with(line.split(' '));
            panic!("the host has ended with {code:?}");
        }
    }
}
