//! Every place of a request refuses a name that its type lacks.

use raft_core::command::codec::Json;
use raft_core::query::Queries;
use raft_core::{Context, StateMachine};
use raft_core_host::axum::Router;
use raft_core_host::axum::routing::post;
use raft_core_host::testing::TestHost;
use raft_core_host::{Host, HostBuilder, InMemory, Problem};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::json;

type Call = raft_core_host::Call<InMemory<Jobs>>;

#[derive(Clone, Default, Serialize, Deserialize)]
struct Jobs(u64);

#[derive(Serialize, Deserialize)]
struct Which {
    #[serde(alias = "name")]
    job: Option<String>,
}

#[derive(Serialize, Deserialize)]
#[serde(tag = "op")]
enum Tagged {
    Cancel(Which),
}

#[derive(Serialize, Deserialize)]
struct Flattened {
    limit: Option<u8>,
    #[serde(flatten)]
    which: Which,
}

impl StateMachine for Jobs {
    type Command = Json<Tagged>;
    type Reply = ();

    fn apply(&mut self, _: Self::Command, _: &Context) {}
}

impl Queries for Jobs {
    type Query = Json<Tagged>;
    type Found = ();

    fn query(&self, _: Self::Query) {}
}

async fn body<T: DeserializeOwned>(call: Call) -> Result<(), Problem> {
    call.json::<T>().map(drop)
}

async fn url<T: DeserializeOwned>(call: Call) -> Result<(), Problem> {
    call.parameters::<T>().map(drop)
}

async fn query(call: Call) -> Result<(), Problem> {
    let asking = call.query(&call.json()?);
    asking.await.map(drop)
}

fn host() -> HostBuilder<InMemory<Jobs>> {
    Host::memory::<Jobs>("jobs").routes(|_, _| {
        Router::new()
            .route("/command", post(async |call: Call| call.command(&call.json()?).await))
            .route("/query", post(query))
            .route("/feed", post(async |call: Call| call.changes().await.map(drop)))
            .route("/plain", post(body::<Which>))
            .route("/tagged", post(body::<Tagged>))
            .route("/flattened", post(body::<Flattened>))
            .route("/plain-url", post(url::<Which>))
            .route("/flattened-url", post(url::<Flattened>))
    })
}

#[tokio::test]
async fn a_misspelt_name_is_refused_everywhere_unless_the_service_ignores_it() {
    for (host, misspelt_status) in [(host(), 400), (host().ignore_unknown_fields(), 200)] {
        let service = TestHost::start(host, &["--request-timeout", "4m"]).await;
        let caller = service.caller("acme", &["commands", "queries", "changes"]);

        for (name, status) in [("job", 200), ("name", 200), ("job_id", misspelt_status)] {
            let tagged = json!({"op": "Cancel", name: "paint"});
            for (path, body) in [
                ("/v1/commands".into(), tagged.clone()),
                ("/v1/queries".into(), tagged.clone()),
                ("/tagged".into(), tagged),
                ("/plain".into(), json!({name: "paint"})),
                ("/flattened".into(), json!({"limit": 1, name: "paint"})),
                (format!("/plain-url?{name}=paint&max_age=1s"), json!({})),
                (format!("/flattened-url?limit=1&{name}=paint&wait=1s"), json!({})),
            ] {
                let response = caller.post(&path, &body).await;
                let said = response.body.to_string();
                assert_eq!(response.status, status, "{path} {body}: {said}");
                assert_eq!(said.contains("unknown field `job_id`"), status == 400, "{said}");
            }
        }

        // These handlers have no parameters of their own.
        for route in ["command", "query", "feed"] {
            let response = caller.post(&format!("/{route}?job=a"), &json!({"op": "Cancel"})).await;
            assert_eq!(response.status, misspelt_status, "{route}: {}", response.body);
        }
        service.stop().await;
    }
}
