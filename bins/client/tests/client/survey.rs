//! Load of an open page or screen on the managers.

use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use futures_util::{StreamExt as _, stream};
use telegraph_interface::view::online::Online;
use telegraph_proto::rest::HeartbeatRequest;
use telegraph_service::Manager;
use telegraph_service::testing::Population;
use tokio::sync::watch;
use tokio::time::timeout;

use crate::harness::{Site, TIMEOUT, anywhere};

struct OpenPage {
    manager: Manager,
    online: Arc<Online>,
    changes: watch::Receiver<()>,
}

impl OpenPage {
    /// Sends a heartbeat, and waits until the page would be drawn again.
    async fn beat(&mut self) {
        let request = HeartbeatRequest { username: "alice".into(), watch: Vec::new() };
        self.changes.mark_unchanged();
        let answer = self.online.client.managers().heartbeat(&request).await.unwrap();
        assert!(answer.watched.is_empty(), "what is only displayed is not for the messenger");
        self.changes.changed().await.unwrap();
    }

    async fn shows(&mut self, name: &str) {
        let beats = async {
            while !self.online.people().iter().any(|it| it == name) {
                self.beat().await;
            }
        };
        timeout(TIMEOUT, beats).await.unwrap();
    }

    fn polls(&self) -> u64 {
        let page = self.manager.metrics().unwrap();
        let counts = page.lines().filter(|it| it.contains("http_request_seconds_count"));
        let polls = counts
            .filter(|it| ["/peers", "/cluster", "/users/"].iter().any(|route| it.contains(route)));
        polls.map(|it| it.rsplit(' ').next().unwrap().parse::<u64>().unwrap()).sum()
    }

    async fn bring_online(&self, person: u64) {
        let node = self.manager.node();
        let people = Population::of(*node.lineage_id().as_bytes());
        for command in [people.register(person), people.log_in(person, person)] {
            node.propose(command, TIMEOUT).await.unwrap();
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_open_page_follows_the_heartbeats_among_few_people_and_among_two_thousand() {
    let site = Site::at(Ipv4Addr::LOCALHOST, Duration::from_secs(3600));
    let manager = site.manager().await;
    let online =
        Box::pin(Online::start(site.person("alice").await, anywhere(), None)).await.unwrap();
    let mut page = OpenPage { manager, changes: online.changes.subscribe(), online };
    page.shows("alice").await;
    page.bring_online(0).await;
    page.shows("person-0").await;
    let before = page.polls();
    for _ in 0..48 {
        page.beat().await;
    }
    // Four lists, and perhaps late requests of the start.
    assert!(before > 0 && page.polls() - before < 10, "{before} to {}", page.polls());

    stream::iter(1..2000).for_each_concurrent(256, |it| page.bring_online(it)).await;
    page.online.focus(Some("person-9000".into()));
    page.shows("person-1").await;
    let (before, pulses) = (page.polls(), page.online.client.managers().internal().pulses());
    for person in 9000..9048 {
        page.bring_online(person).await;
        page.beat().await;
    }
    // Four lists of two pages and a name, and perhaps one for the focus.
    assert!(page.polls() - before <= 16, "{before} to {}", page.polls());
    assert_eq!(pulses.borrow().as_ref().unwrap().watched[0].username, "person-9000");
    page.shows("person-9000").await;
    page.online.stop().await.unwrap();
}
