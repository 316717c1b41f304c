//! A service with a sum for each tenant, which tests call through the kit.

use std::collections::HashMap;
use std::sync::Barrier;
use std::time::Duration;

use raft_core::Context;
use raft_core_host::axum::Router;
use raft_core_host::axum::http::{Method, StatusCode};
use raft_core_host::axum::routing::{get, post};
use raft_core_host::testing::{TestCaller, TestHost};
use raft_core_host::{Answered, Host, HostBuilder, OnDisk, Operation, Problem, Sample};
use raft_core_redb::{MachineError, RedbMachine, RedbQueries, Table};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use telegraph_test_support::until;

pub(crate) const ALL: &[&str] = &["commands", "queries", "changes", "metrics"];

static MEETING: Barrier = Barrier::new(2);

type Call = raft_core_host::Call<OnDisk<Sums>>;

#[derive(Serialize, Deserialize)]
pub(crate) struct Sums {
    sums: Table<String, u64>,
}

#[derive(Serialize, Deserialize, JsonSchema)]
pub(crate) struct Add {
    tenant: String,
    amount: u64,
    #[serde(default)]
    note: String,
}

#[derive(Serialize, Deserialize, JsonSchema)]
pub(crate) enum Query {
    Sum(String),
    /// Returns only once a second one runs.
    Meet,
}

impl RedbMachine for Sums {
    type Command = Add;
    type Reply = u64;

    fn apply(&mut self, add: Add, _: &Context) -> Result<u64, MachineError> {
        let sum = self.sums.get(&add.tenant)?.unwrap_or(0) + add.amount;
        self.sums.insert(&add.tenant, &sum).map(|_| sum)
    }
}

impl RedbQueries for Sums {
    type Query = Query;
    /// The multiples of the sum, in an order that differs each time.
    type Found = HashMap<u64, u64>;

    fn query(&self, query: Query) -> Result<Self::Found, MachineError> {
        let sum = match query {
            Query::Sum(tenant) => self.sums.get(&tenant)?.unwrap_or(0),
            Query::Meet => MEETING.wait().is_leader().into(),
        };
        Ok((1..10).map(|times| (times, times * sum)).collect())
    }
}

pub(crate) fn add(tenant: &str, amount: u64) -> Value {
    json!({"tenant": tenant, "amount": amount})
}

pub(crate) fn sum(tenant: &str) -> Query {
    Query::Sum(tenant.into())
}

/// Adds each amount with a command that has a fresh note, and fails at a zero.
async fn add_each(call: Call) -> Result<Answered<u64>, Problem> {
    let mut last = Err(Problem::bad_request("there is no amount"));
    for amount in call.json::<Vec<u64>>()? {
        if amount == 0 {
            return Err(Problem::new(StatusCode::SERVICE_UNAVAILABLE, "closed", "come back later"));
        }
        let note = getrandom::u64().unwrap().to_string();
        last = Ok(call.command(&Add { tenant: call.caller().name().into(), amount, note }).await?);
    }
    last
}

/// Sends each command, whatever has become of the earlier ones.
async fn press_on(call: Call) -> Result<Answered<u64>, Problem> {
    let mut last = Err(Problem::bad_request("there is no command"));
    for command in call.json::<Vec<Add>>()? {
        last = call.command(&command).await;
    }
    last
}

async fn reach(call: Call) -> Result<Answered<u64>, Problem> {
    let goal: u64 = call.json()?;
    let own = sum(call.caller().name());
    let found = call.wait_until(&own, Duration::from_mins(5), |it| it[&1] >= goal).await?;
    Ok(found.map(|it| it[&1]))
}

pub(crate) fn host() -> HostBuilder<OnDisk<Sums>> {
    Host::tables::<Sums>("sums")
        .schemas()
        .scopes(["auditor"])
        .authorize(|caller, add| add.tenant == caller.name() || caller.has_scope("auditor"))
        .authorize_query(|caller, query| !matches!(query, Query::Sum(of) if of != caller.name()))
        .filter_changes(|caller, change| {
            let is_own = change.command.tenant == caller.name();
            change.command.note.retain(|_| is_own);
            is_own || caller.has_scope("auditor")
        })
        .routes(|_, _| {
            let add = Router::new().route("/add", post(add_each));
            add.clone()
                .nest("/nested", add)
                .route("/press-on", post(press_on))
                .route("/reach", post(reach))
                .route("/ask", post(async |call: Call| call.query(&call.json()?).await))
                .route("/events", get(Call::changes))
                .route("/stay", get(async |call: Call| call.ended().await))
                .route("/audit", get(async |call: Call| call.require_scope("auditor")))
        })
        .operation(Operation::new(Method::POST, "/add", "add").body::<Vec<u64>>().reply::<u64>())
        .metrics(|node| async move {
            let rows = node.read_local(|it| it.sums.iter().collect::<Result<Vec<_>, _>>()).await?;
            let sample =
                |(tenant, sum)| Sample::gauge("sum", "Sums.", sum as f64).label("of", tenant);
            Ok(rows.value.into_iter().map(sample).collect())
        })
}

/// Starts the service with a timeout that a busy machine meets.
pub(crate) async fn start(flags: &str) -> TestHost {
    let flags = Vec::from_iter(flags.split_whitespace().chain(["--request-timeout", "4m"]));
    TestHost::start(host(), &flags).await
}

pub(crate) async fn until_metric(caller: &TestCaller, line: &str) {
    let shows =
        async || caller.get("/metrics").await.body.as_str().unwrap().lines().any(|it| it == line);
    until(line, shows).await;
}
