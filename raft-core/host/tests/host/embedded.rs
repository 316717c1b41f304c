//! Nodes within this process, started from a runtime of one thread, with their settings in code.

use std::pin::pin;
use std::process::ExitCode;
use std::sync::OnceLock;
use std::time::Duration;

use futures_util::future::poll_immediate;
use raft_core::membership::Member;
use raft_core::offline::restore::Restore;
use raft_core::{Config, Context, Node, StateMachine};
use raft_core_host::embedded::{Operator, Settings};
use raft_core_ops::internal::admin::socket;
use raft_core_ops::internal::program::Program;
use raft_core_redb::{MachineError, RedbMachine, Store, Table};
use serde::{Deserialize, Serialize};
use telegraph_proto::admin::DescribeManagerRequest;
use telegraph_proto::admin::admin_service_client::AdminServiceClient;
use telegraph_test_support::{BUSY_ROUND_TRIP, PATIENCE, until};

use crate::support::Site;

#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Total(u64);

impl StateMachine for Total {
    type Command = u64;
    type Reply = u64;

    fn apply(&mut self, amount: u64, _: &Context) -> u64 {
        self.0 += amount;
        self.0
    }
}

#[derive(Serialize, Deserialize)]
struct Names {
    all: Table<String, u32>,
}

impl RedbMachine for Names {
    type Command = String;
    type Reply = u64;

    fn apply(&mut self, name: String, _: &Context) -> Result<u64, MachineError> {
        self.all.insert(&name, &0)?;
        self.all.len()
    }
}

pub(crate) fn operator() -> Operator {
    Operator::new("notes")
}

pub(crate) fn settings(site: &Site, nth: usize) -> Settings {
    Settings::default()
        .set("name", format!("n{nth}"))
        .set("data_dir", site.path(&format!("n{nth}")))
        .set("--advertise", site.ip.to_string())
        .set("raft-listen", format!("{}:1700{nth}", site.ip))
        .set("discovery-host", format!("{0}:17000,{0}:17001", site.ip))
        .set("bootstrap-expect", "1")
        .set("max-round-trip", BUSY_ROUND_TRIP)
        .set("ca", site.path("certs/ca.pem"))
        .set("cert", site.path("certs/node.pem"))
        .set("key", site.path("certs/node.key"))
}

/// Restores the file `first.backup` as the node `n0`.
pub(crate) async fn restore(site: &Site) {
    let line = ["restore".into(), site.path("first.backup")];
    assert_eq!(operator().run_with(&settings(site, 0), line).await, ExitCode::SUCCESS);
}

pub(crate) async fn ready(node: &impl AsRef<Node>) {
    until("readiness", async || node.as_ref().readiness().is_ready()).await;
}

#[tokio::test]
async fn an_imported_state_is_held_like_any_restored_one() {
    let site = Site::new("memory");
    raft_core::import::state(Total(40), site.path("first.backup")).unwrap();
    restore(&site).await;

    let of_three = settings(&site, 0).set("bootstrap-expect", "3");
    let held = operator().start(of_three.clone(), |it| it.start::<Total>()).await.unwrap();
    let readiness = || held.node().node().readiness();
    until("the start", async || readiness().has_started()).await;
    assert!(!readiness().is_ready());
    assert!(readiness().to_string().contains("no writes until 2 nodes vote"));
    assert_eq!(operator().run_with(&of_three, ["health"]).await, ExitCode::SUCCESS);
    held.stop().await.unwrap();
    assert_eq!(operator().run_with(&of_three, ["health"]).await, ExitCode::from(69));

    let alone = operator().start(settings(&site, 0), |it| it.start::<Total>()).await.unwrap();
    assert_eq!(alone.node().propose(&2, PATIENCE).await.unwrap().value, 42);
    assert!(alone.node().node().internal().has_new_rules());
}

#[tokio::test]
async fn the_early_socket_hinders_no_restore_and_its_clients_reach_the_started_node() {
    let site = Site::new("memory");
    let (backup, data_dir) = (site.path("first.backup"), site.path("n0"));
    raft_core::import::state(Total(40), &backup).unwrap();
    let members = vec![Member::new(1, format!("{}:17000", site.ip))];
    let as_n0 = Restore { data_dir: data_dir.clone(), node_id: 1, members, attempt: 0 };
    let program = Program::service("notes");

    let client = OnceLock::new();
    let describe = async || {
        let mut client: AdminServiceClient<_> = client.get().cloned().unwrap();
        client.describe_manager(DescribeManagerRequest::default()).await
    };
    let running = operator()
        .start(settings(&site, 0), async |builder| {
            let channel = socket::channel(&data_dir, program).await.unwrap();
            client.set(AdminServiceClient::new(channel)).unwrap();
            assert!(describe().await.unwrap_err().message().contains("is starting"));

            raft_core::offline::restore::restore(backup.as_ref(), &as_n0).unwrap();
            builder.start::<Total>().await
        })
        .await
        .unwrap();

    until("an answer on the first channel", async || describe().await.is_ok()).await;
    assert_eq!(running.node().propose(&2, PATIENCE).await.unwrap().value, 42);
}

#[tokio::test]
async fn a_node_starts_in_a_directory_that_its_wrapper_has_locked() {
    let site = Site::new("memory");
    std::fs::create_dir(site.path("n0")).unwrap();
    let wrapper = std::fs::File::open(site.path("n0")).unwrap();
    wrapper.lock().unwrap();

    let running = operator().start(settings(&site, 0), |it| it.start::<Total>()).await.unwrap();
    ready(running.node()).await;
    assert_eq!(operator().run_with(&settings(&site, 0), ["health"]).await, ExitCode::SUCCESS);
}

#[tokio::test]
async fn imported_tables_reach_a_later_member_whose_removal_ends_it() {
    let site = Site::new("memory");
    let file = site.path("first.backup");
    Store::<Names>::import(&file, |_| Err(MachineError::new("no source"))).unwrap_err();
    let fill = |names: &mut Names| {
        (0..500).try_for_each(|it| names.all.insert(&it.to_string(), &it).map(drop))
    };
    Store::import(&file, fill).unwrap();
    restore(&site).await;

    let start = async |settings| {
        let running =
            operator().start(settings, |it| Store::<Names>::new().start(it)).await.unwrap();
        ready(running.node()).await;
        running
    };
    let first = start(settings(&site, 0).set("backup-dir", site.path("backups"))).await;
    let second = start(settings(&site, 1).set("never-votes", "yes")).await;
    assert_eq!(second.node().propose(&"new".into(), PATIENCE).await.unwrap().value, 501);
    assert_eq!(second.node().read(PATIENCE, |it| it.all.len()).await.unwrap().value, 501);
    assert!(!second.node().node().storage_health().lacks_strict_mode);
    until("a backup", async || first.metrics().contains("host_last_backup_timestamp")).await;

    let removed = operator().run_with(&settings(&site, 0), ["member", "remove", "n1"]).await;
    assert_eq!(removed, ExitCode::SUCCESS);
    second.until(std::future::pending::<()>()).await;
    assert_eq!(second.stop().await.unwrap_err().exit_code(), ExitCode::from(4));
}

#[tokio::test]
async fn a_dropped_node_frees_its_directory() {
    let site = Site::new("memory");
    let settings = Settings::default().set("dev", "true").set("data-dir", site.path("n0"));
    // A task can start a node only if the future is `Send`.
    let start = || {
        let settings = settings.clone();
        tokio::spawn(async { operator().start(settings, |it| it.start::<Total>()).await })
    };
    let running = start().await.unwrap().unwrap();
    start().await.unwrap().unwrap_err();
    drop(running);
    until("another start", async || start().await.unwrap().is_ok()).await;
}

#[tokio::test]
async fn a_start_claims_its_directory_before_the_node_does_and_a_failed_one_leaves_it_empty() {
    let site = Site::new("memory");
    let settings = Settings::default().set("dev", "true").set("data-dir", site.path("n0"));
    let operator = operator();
    // This stands for a store that is slow to open.
    let starting = operator.start(settings.clone(), async |node| {
        let second = operator.start(settings.clone(), |it| it.start::<Total>()).await;
        assert!(second.unwrap_err().to_string().contains("in use by another node"));
        assert!(site.path("n0/admin.sock").exists());
        node.configure(|config| config.members.clear()).start::<Total>().await
    });
    assert_eq!(starting.await.unwrap_err().exit_code(), ExitCode::from(2));
    assert_eq!(site.path("n0").read_dir().unwrap().count(), 0);
}

#[tokio::test]
async fn a_wrong_setting_names_its_cause_and_creates_no_data() {
    let site = Site::new("memory");
    for (flag, value, words) in [
        ("backup-dri", "backups", "`backup-dir`"),
        ("bootstrap-expect", "three", "`bootstrap-expect`: invalid value"),
        ("wait-for-restore", "true", "needs --backup-dir"),
        ("backup-dir", "gs://backups/notes", "a local path"),
        ("ca", "lost", "`notes cluster certs init`"),
    ] {
        let operator = operator().invoked_as("notes cluster");
        let starting =
            operator.start(settings(&site, 0).set(flag, value), |it| it.start::<Total>());
        let error = starting.await.unwrap_err();
        assert!(error.to_string().contains(words), "{error}");
        assert_eq!(error.exit_code(), ExitCode::from(2));
        assert!(!site.path("n0").exists());
    }
}

#[tokio::test]
async fn the_third_node_is_ready_with_its_vote_and_every_stop_waits_for_the_quorum() {
    let site = Site::new("memory");
    raft_core::import::state(Total(40), site.path("first.backup")).unwrap();
    restore(&site).await;
    let start = async |nth| {
        let settings = settings(&site, nth).set("bootstrap-expect", "3").set("stop-wait", "1h");
        let sooner = |config: &mut Config| config.promote_after = Duration::from_secs(1);
        operator().start(settings, |it| it.configure(sooner).start::<Total>()).await.unwrap()
    };
    let first = start(0).await;
    let second = start(1).await;
    ready(second.node()).await;
    let third = start(2).await;
    ready(third.node()).await;
    assert_eq!(third.node().node().members().voters.len(), 3);

    third.node().propose(&1, PATIENCE).await.unwrap();
    third.stop().await.unwrap();
    let mut one = pin!(first.until(async {}));
    assert!(poll_immediate(&mut one).await.is_none());
    assert!(poll_immediate(first.until(async {})).await.is_none());
    let _back = start(2).await;
    one.await;
}
