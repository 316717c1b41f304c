//! Three members of a `Database` in this process, on real sockets.

use std::path::PathBuf;

use raft_core::membership::Role;
use raft_core_sqlite::{Database, Service};
use telegraph_test_support::{PATIENCE, until, until_some};

use crate::club::Site;
use crate::script::query;

pub(crate) struct Team {
    pub(crate) members: Vec<Database>,
    pub(crate) site: Site,
}

impl Team {
    pub(crate) async fn of(service: Service) -> Team {
        Team::with([service; 3]).await
    }

    pub(crate) async fn with(services: [Service; 3]) -> Team {
        let _ = tracing_subscriber::fmt().with_test_writer().with_ansi(false).try_init();
        let mut team = Team { members: Vec::new(), site: Site::of(3) };
        for (nth, service) in services.into_iter().enumerate() {
            let member = team.launch(nth, service).await;
            team.members.push(member);
        }
        team.members[0].node().bootstrap().await.unwrap();
        until("all have migrated", async || team.members.iter().all(|it| it.migrations() > 0))
            .await;
        team
    }

    pub(crate) fn path(&self, nth: usize) -> PathBuf {
        self.site.path(&format!("{nth}.db"))
    }

    pub(crate) async fn stop(&self, nth: usize) {
        self.members[nth].node().shutdown().await.unwrap();
    }

    pub(crate) async fn start(&mut self, nth: usize, service: Service) {
        self.members[nth] = self.launch(nth, service).await;
    }

    pub(crate) async fn leader(&self) -> usize {
        let leads = |it: &Database| it.node().status().role == Role::Leader;
        until_some("a leader", async || self.members.iter().position(leads)).await
    }

    async fn launch(&self, nth: usize, service: Service) -> Database {
        let builder = self.site.builder(nth as u64 + 1).configure(|config| config.keep_entries = 0);
        Box::pin(service.start_node(builder, self.path(nth))).await.unwrap().with_timeout(PATIENCE)
    }
}

pub(crate) async fn ask(db: &Database, text: &'static str) -> String {
    db.read(move |db| query(db, text)).await.unwrap()
}

/// Returns the number of the turns that a member has taken for a cause, or for any if it is empty.
pub(crate) fn turns(db: &Database, cause: &str) -> u64 {
    let page = db.node().metrics();
    let lines = page.lines().filter(|it| it.starts_with("raft_turns_total") && it.contains(cause));
    lines.map(|line| line.rsplit(' ').next().unwrap().parse::<u64>().unwrap()).sum()
}
