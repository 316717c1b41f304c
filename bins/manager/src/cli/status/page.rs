//! `status --web`: a read-only page about the cluster. Plots and events are the differences between
//! its own looks, so they begin when it starts.

use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use anyhow::Context as _;
use axum::Router;
use axum::routing::get;
use maud::{Html, html};
use raft_core_ops::internal::commands::status::row;
use telegraph_proto::admin::{ClusterStatus, ManagerStatus, Member, Timing};
use telegraph_proto::diagnosis::with_causes;
use telegraph_service::internal::admin::name;
use telegraph_service::internal::operator::overview;
use telegraph_service::internal::troubleshooting::{STARTING, WAS_REMOVED};
use telegraph_web::{Document, Server, Site};
use tokio::sync::watch;
use tokio_stream::wrappers::WatchStream;

use crate::print;

const PAUSE: Duration = Duration::from_secs(2);
/// Number of looks in a plot, and of events in the list.
const LOOKS: usize = 90;
const EVENTS: usize = 50;

const ASSETS: &[(&str, &str)] = &[
    ("page.js", include_str!("../../../assets/page.js")),
    ("page.css", include_str!("../../../assets/page.css")),
];

/// Time in microseconds, from two consecutive looks at a member.
type Measure = fn(&Member, &Member) -> Option<u64>;

const PLOTS: [(&str, Measure); 3] = [
    ("Requests of clients", |old, new| mean([old, new], |it| it.requests)),
    ("Syncs of the log", |old, new| mean([old, new], |it| it.syncs)),
    ("Answer to this manager", |_, new| Some(new.round_trip_us).filter(|it| *it > 0)),
];

/// Recent past of the cluster, newest first.
#[derive(Default)]
struct History {
    looks: VecDeque<Result<ClusterStatus, String>>,
    /// Statements that held at the last look. One that begins to hold is an event.
    statements: BTreeSet<String>,
    members: Vec<Member>,
    events: VecDeque<(u64, String)>,
}

/// Serves until Ctrl-C. Fails if the first look does, or if the port is taken.
pub(super) async fn serve(
    port: u16,
    opens_browser: bool,
    look: impl AsyncFn() -> anyhow::Result<ClusterStatus>,
) -> anyhow::Result<()> {
    let mut history = History::default();
    history.add(Ok(look().await?));
    let (page, pages) = watch::channel(history.render().into_string().into());
    let events = move || std::future::ready(telegraph_web::events(WatchStream::new(pages.clone())));
    let site = Site { document, assets: ASSETS, api: Router::new().route("/events", get(events)) };
    let server =
        Server::bind(port).await.with_context(|| format!("cannot listen on port {port}"))?;
    let looking = async {
        loop {
            tokio::time::sleep(PAUSE).await;
            history.add(look().await.map_err(|error| with_causes(error.as_ref())));
            page.send_replace(history.render().into_string().into());
        }
    };
    print::line("Each link opens the page in one browser. Ctrl-C ends this.");
    tokio::select! {
        () = server.serve(site, opens_browser, print::line) => Ok(()),
        ended = tokio::signal::ctrl_c() => Ok(ended?),
        never = looking => never,
    }
}

fn document() -> Document {
    Document {
        language: "en".into(),
        title: "Telegraph managers",
        needs_link: "Open the newest link that “telegraph-manager status --web” printed.".into(),
        elsewhere: "This page works in one tab at a time.".into(),
        use_here: "Show it here".into(),
        disconnected: "“telegraph-manager status --web” has ended. Start it again.".into(),
    }
}

impl History {
    fn add(&mut self, look: Result<ClusterStatus, String>) {
        let mut statements = BTreeSet::from([summary(&look).to_owned()]);
        if let Ok(cluster) = &look {
            if !self.looks.is_empty() {
                statements.extend(changes(&self.members, &cluster.members));
            }
            statements.extend(cluster.members.iter().flat_map(|it| describe(cluster, it)));
            self.members.clone_from(&cluster.members);
        }
        let now = raft_core_ops::internal::clock::unix_ms();
        statements
            .difference(&self.statements)
            .for_each(|it| self.events.push_front((now, it.clone())));
        self.statements = statements;
        self.events.truncate(EVENTS);
        self.looks.push_front(look);
        self.looks.truncate(LOOKS + 1);
    }

    fn render(&self) -> Html {
        let look = &self.looks[0];
        let is_ready = look.as_ref().is_ok_and(overview::is_ready);
        html! {
            main .cluster.stack {
                h1 { "Telegraph managers" }
                p .current.good[is_ready].bad[!is_ready] role="status" { b { (summary(look)) } }
                div .current.stack {
                    @match look {
                        Ok(it) => { (members(it)) (self.latencies(it)) (keys(it)) }
                        Err(why) => p { (why) },
                    }
                }
                h2 { "Recent events" }
                ol #events { @for (at, it) in &self.events { li { time data-ms=(at) {} (it) } } }
            }
        }
    }

    fn latencies(&self, cluster: &ClusterStatus) -> Html {
        let series = |id: u64, measure: Measure| -> Vec<Option<u64>> {
            let member = |age: usize| {
                self.looks.get(age)?.as_ref().ok()?.members.iter().find(|it| it.node_id == id)
            };
            (0..LOOKS).map(|age| measure(member(age + 1)?, member(age)?)).collect()
        };
        html! {
            h2 { "Latency" }
            small { "Two-second averages over about three minutes. A gap means no activity." }
            section #latency .table tabindex="0" aria-label="Latency" { table {
                thead { tr { th { "Manager" } @for (title, _) in PLOTS { th { (title) } } } }
                @for member in &cluster.members {
                    tr {
                        th scope="row" { (name(member)) }
                        @for (_, it) in PLOTS { td { (plot(&series(member.node_id, it))) } }
                    }
                }
            } }
        }
    }
}

/// Describes how the members of two looks differ.
fn changes(old: &[Member], new: &[Member]) -> Vec<String> {
    let vote = |all: &[Member], id| all.iter().find(|it| it.node_id == id).map(|it| it.is_voter);
    let change = |member: &Member| {
        let what = match (vote(old, member.node_id), vote(new, member.node_id)) {
            (None, _) => "has joined",
            (_, None) => "was removed",
            (Some(false), Some(true)) => "has got a vote",
            (Some(true), Some(false)) => "has lost its vote",
            _ => return None,
        };
        Some(format!("{} {what}", name(member)))
    };
    old.iter().chain(new).filter_map(change).collect()
}

fn summary(look: &Result<ClusterStatus, String>) -> &'static str {
    match look.as_ref().map(overview::is_ready) {
        Ok(true) => "The cluster serves its clients",
        Ok(false) => "The cluster has no leader or no majority",
        Err(why) if why.starts_with(WAS_REMOVED) => "This manager was removed from the cluster",
        Err(why) if why == STARTING => "This manager is starting",
        Err(_) => "This manager does not answer, so the state of the cluster is unknown",
    }
}

fn describe(cluster: &ClusterStatus, member: &Member) -> Vec<String> {
    let (who, role) = (name(member), overview::role(cluster, member));
    let Some(status) = &member.status else { return vec![format!("{who} is away")] };
    let unmet: Vec<&str> =
        status.checks.iter().filter(|it| !it.is_met).map(|it| &*it.name).collect();
    let state =
        if unmet.is_empty() { "ready".into() } else { format!("not ready ({})", unmet.join(", ")) };
    vec![format!("{who} is {role} in term {}, {state}, version {}", status.term, status.version)]
}

fn members(cluster: &ClusterStatus) -> Html {
    let head = [
        "Manager",
        "Role",
        "Entries behind",
        "Version",
        "Free disk",
        "Clock",
        "Certificate",
        "Address",
        "Round trip",
        "Sync",
        "Applied",
    ];
    html! {
        p {
            "Voters: " (overview::voters(cluster))
            @if let Some(status) = cluster.members.iter().find_map(|it| it.status.as_ref()) {
                ". Accounts: " (status.accounts) ", " (status.accounts_online) " online."
            }
        }
        @if let Some(count) = overview::confirmation(cluster) { p { "Roster: " (count) "." } }
        @for problem in overview::problems(cluster) { p .banner { (problem) } }
        h2 { "Members" }
        section #members .table tabindex="0" aria-label="Members" { table {
            thead { tr { @for title in head { th { (title) } } } }
            @for member in &cluster.members {
                tr { @for cell in row(cluster, member) { td { (cell) } } }
            }
        } }
    }
}

fn keys(cluster: &ClusterStatus) -> Html {
    html! {
        h2 { "Keys" }
        section #keys .table tabindex="0" aria-label="Keys" { table {
            thead { tr { th { "Manager" } th { "Key" } } }
            @for (key, manager) in overview::keys(cluster) {
                tr { th scope="row" { (manager) } td { code { (key) } } }
            }
        } }
    }
}

/// Returns the mean time of the operations between two looks, unless there was none or a restart.
fn mean(looks: [&Member; 2], timing: fn(&ManagerStatus) -> Option<Timing>) -> Option<u64> {
    let [old, new] = looks.map(|it| timing(it.status.as_ref()?));
    new?.total_us.checked_sub(old?.total_us)?.checked_div(new?.count.checked_sub(old?.count)?)
}

/// Draws times in microseconds, of which the first is the newest, as columns.
fn plot(times: &[Option<u64>]) -> Html {
    let known = || times.iter().flatten().map(|it| *it as f64 / 1e3);
    let (Some(last), highest) = (known().next(), known().fold(0.001, f64::max)) else {
        return html! { small { "none" } };
    };
    let column = |(age, time): (usize, &Option<u64>)| {
        time.map(|it| format!("M{} 110v-{:.0}", LOOKS - age, it as f64 / 10.0 / highest))
    };
    html! {
        svg viewBox={ "0 0 " (LOOKS + 1) " 110" } preserveAspectRatio="none" aria-hidden="true" {
            path d=(times.iter().enumerate().filter_map(column).collect::<String>()) {}
        }
        small { (format!("last {last:.2} ms, highest {highest:.2} ms")) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changes_of_members_and_the_removal_of_this_manager_are_events() {
        let mut history = History::default();
        for look in [[(1, true), (2, false), (3, true)], [(1, false), (2, true), (4, false)]] {
            let member = |(node_id, is_voter)| Member { node_id, is_voter, ..Member::default() };
            history
                .add(Ok(ClusterStatus { members: look.map(member).into(), ..Default::default() }));
        }
        history.add(Err(WAS_REMOVED.into()));
        let count = |words| history.events.iter().filter(|(_, it)| it.contains(words)).count();
        for words in ["1 has lost", "2 has got", "3 was removed", "joined", "manager was removed"] {
            assert_eq!(count(words), 1, "{words}: {:?}", history.events);
        }
    }
}
