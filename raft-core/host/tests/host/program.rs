//! The hosted program, `notes`. The tests run it by starting their own executable.

use std::collections::{BTreeMap, HashMap};
use std::net::IpAddr;
use std::process::ExitCode;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use raft_core::command::Protocol;
use raft_core::membership::Role;
use raft_core::query::Queries;
use raft_core::{Context, StateMachine};
use raft_core_host::axum::routing::get;
use raft_core_host::axum::{Extension, Router};
use raft_core_host::{Caller, Host, HostBuilder, Service};
use raft_core_redb::{MachineError, RedbMachine, RedbQueries, Table};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Variable that makes the program's leader slow.
pub(crate) const SLOW_LEADER: &str = "SLOW_LEADER";

/// Time that it then takes for a note. Followers take none, so they can catch up.
pub(crate) const NOTE_TIME: Duration = Duration::from_millis(100);

/// Variable that names a note which `apply` then refuses.
pub(crate) const REFUSES: &str = "REFUSES";

/// Size of the answer of /large, of which one address may leave four unread.
pub(crate) const LARGE_BYTES: usize = 32 << 20;

static IS_SLOW: AtomicBool = AtomicBool::new(false);

#[derive(Serialize, Deserialize, JsonSchema)]
enum Command {
    Add(String),
    Echo(String),
    Tag {
        from: IpAddr,
        #[serde(default)]
        tags: HashMap<String, u8>,
    },
    Nest(Tree),
    Grid,
    Internal,
    Panic,
    Clear,
}

#[derive(Serialize, Deserialize, JsonSchema)]
struct Tree(Vec<Tree>);

#[derive(Serialize, Deserialize, JsonSchema)]
enum Reply {
    Count(u64),
    Text(String),
    /// JSON has no such keys.
    Grid(BTreeMap<(u8, u8), u8>),
    Done,
}

#[derive(Serialize, Deserialize, JsonSchema)]
enum Query {
    All,
    Nest(Tree),
    Like(String),
    Panic,
}

#[derive(Clone, Default, Serialize, Deserialize)]
struct InMemory(Vec<String>);

#[derive(Serialize, Deserialize)]
struct InTables {
    notes: Table<u64, String>,
}

#[derive(clap::Args)]
struct Flags {
    /// Text of /motto.
    #[arg(long, default_value = "none")]
    motto: String,
    /// Number of entries between two snapshots.
    #[arg(long)]
    snapshot_after: Option<u64>,
    /// Stands for any switch of a service's own.
    #[arg(long)]
    loud: bool,
    /// Stands in for the flag of the host that the next one hides.
    #[arg(long)]
    stays_learner: bool,
    /// A flag whose name the host has taken in a later release.
    #[arg(long)]
    never_votes: Option<String>,
}

fn is_refused(note: &str) -> bool {
    std::env::var(REFUSES).is_ok_and(|refused| refused == note)
}

fn without_state(command: Command) -> Reply {
    match command {
        Command::Echo(text) => Reply::Text(text),
        Command::Grid => Reply::Grid([((1, 2), 3)].into()),
        Command::Panic => panic!("a mistake in apply"),
        _ => Reply::Done,
    }
}

/// Returns whether the file `hold` exists, or `hold-NAME` for this node alone.
fn is_held() -> bool {
    let arguments = std::env::var("ARGUMENTS").unwrap_or_default();
    let name = arguments.split_whitespace().skip_while(|word| *word != "--name").nth(1);
    let own = format!("hold-{}", name.unwrap_or_default());
    ["hold", own.as_str()].iter().any(|file| std::path::Path::new(file).exists())
}

impl StateMachine for InMemory {
    type Command = Command;
    type Reply = Reply;

    fn frees_space(command: &Command) -> bool {
        matches!(command, Command::Clear)
    }

    fn apply(&mut self, command: Command, _: &Context) -> Reply {
        if let Command::Clear = command {
            self.0.clear();
        }
        let Command::Add(note) = command else { return without_state(command) };
        if is_refused(&note) {
            return Reply::Done;
        }
        while note == "held" && is_held() {
            std::thread::sleep(Duration::from_millis(10));
        }
        take_time();
        self.0.push(note);
        Reply::Count(self.0.len() as u64)
    }
}

impl Queries for InMemory {
    type Query = Query;
    type Found = Vec<String>;

    fn query(&self, query: Query) -> Vec<String> {
        assert!(!matches!(query, Query::Panic));
        self.0.clone()
    }
}

impl RedbMachine for InTables {
    type Command = Command;
    type Reply = Reply;

    fn apply(&mut self, command: Command, _: &Context) -> Result<Reply, MachineError> {
        let Command::Add(note) = command else { return Ok(without_state(command)) };
        if is_refused(&note) {
            return Ok(Reply::Done);
        }
        let count = self.notes.iter().count() as u64 + 1;
        if std::env::var("LOSES").as_ref() != Ok(&note) {
            self.notes.insert(&count, &note)?;
        }
        Ok(Reply::Count(count))
    }
}

impl RedbQueries for InTables {
    type Query = Query;
    type Found = Vec<String>;

    fn query(&self, query: Query) -> Result<Vec<String>, MachineError> {
        assert!(!matches!(query, Query::Panic));
        self.notes.iter().map(|row| Ok(row?.1)).collect()
    }
}

fn run<S>(host: HostBuilder<S>, arguments: &str) -> ExitCode
where
    S: Service<Protocol: Protocol<Command = Command>>,
{
    let add = |node: S::Node| {
        get(async move || {
            let command = Command::Add("by a route".into());
            let added = Box::pin(node.propose(&command, Duration::from_secs(1))).await;
            if added.is_ok() { "added" } else { "refused" }
        })
    };
    let who = async |Extension(caller): Extension<Caller>| caller.name().to_owned();
    let hang = || get(std::future::pending::<()>);
    host.flags::<Flags>()
        .configure(|builder, flags| match flags.snapshot_after {
            Some(entries) => builder.configure(|config| config.snapshot_after_entries = entries),
            None => builder.never_votes(flags.stays_learner),
        })
        .routes(move |node, _| {
            follow_role(node.node());
            Router::new().route("/add", add(node)).route("/who", get(who)).route("/hang", hang())
        })
        .public_routes(move |_, flags| {
            let large = get(async || vec![0_u8; LARGE_BYTES]);
            Router::new()
                .route("/motto", get(flags.motto))
                .route("/wait", hang())
                .route("/large", large)
        })
        .run_with(arguments.split_whitespace())
}

#[test]
#[ignore = "the other tests start it as a process"]
fn main() {
    let arguments = std::env::var("ARGUMENTS").expect("another test starts this one");
    println!("<output>");
    let allows = |_: &Caller, command: &Command| !matches!(command, Command::Internal);
    let code = match std::env::var("STORE").unwrap().as_str() {
        store if let Ok(release) = std::env::var("RELEASE") => {
            crate::releases::run(store, &release, &arguments)
        }
        "memory" => run(
            Host::memory::<InMemory>("notes").schemas().ignore_unknown_fields().authorize(allows),
            &arguments,
        ),
        _ => run(Host::tables::<InTables>("notes").schemas().authorize(allows), &arguments),
    };
    std::process::exit((0..=u8::MAX).find(|it| ExitCode::from(*it) == code).unwrap().into());
}

/// Lets [`take_time`] know whether the node leads.
fn follow_role(node: &raft_core::Node) {
    if std::env::var_os(SLOW_LEADER).is_some() {
        let mut status = node.watch_status();
        tokio::spawn(async move {
            while status.changed().await.is_ok() {
                IS_SLOW.store(status.borrow().role == Role::Leader, Ordering::Relaxed);
            }
        });
    }
}

/// Delays a note.
fn take_time() {
    if IS_SLOW.load(Ordering::Relaxed) {
        std::thread::sleep(NOTE_TIME);
    }
}
