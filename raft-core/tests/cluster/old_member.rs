//! A member of a release before 0.2.0 is refused, and gets no entries.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, AtomicUsize, Ordering};

use axum::Router;
use axum::extract::{Request, State};
use axum::http::StatusCode;
use axum::routing::post;
use futures_util::future::BoxFuture;
use raft_core::Event;
use telegraph_proto::raft::raft_service_client::RaftServiceClient;
use telegraph_proto::raft::{HelloReply, HelloRequest};
use telegraph_test_support::until;
use tokio::net::TcpListener;
use tonic::server::{Grpc, UnaryService};
use tonic::transport::{Channel, Endpoint};
use tonic::{Response, Status};
use tonic_prost::ProstCodec;

use super::harness::{Cluster, event, steady_but};
use super::proxy::Mode;

/// Stands in front of a member. It passes hellos on with another `release`, and counts all other
/// calls.
#[derive(Clone)]
struct Disguise {
    member: RaftServiceClient<Channel>,
    release: Arc<AtomicU32>,
    other_calls: Arc<AtomicUsize>,
}

impl UnaryService<HelloRequest> for Disguise {
    type Response = HelloReply;
    type Future = BoxFuture<'static, Result<Response<HelloReply>, Status>>;

    fn call(&mut self, request: tonic::Request<HelloRequest>) -> Self::Future {
        let mut member = self.member.clone();
        let release = self.release.load(Ordering::Relaxed);
        Box::pin(async move {
            let reply = member.hello(request.into_inner()).await?.into_inner();
            Ok(Response::new(HelloReply { release, ..reply }))
        })
    }
}

async fn disguise(cluster: &Cluster, id: u64) -> Disguise {
    let member = Endpoint::from_shared(format!("http://{}", cluster.node(id).local_addr()));
    let disguise = Disguise {
        member: RaftServiceClient::new(member.unwrap().connect_lazy()),
        release: Arc::default(),
        other_calls: Arc::default(),
    };
    let hello = async |State(disguise): State<Disguise>, request: Request| {
        Grpc::new(ProstCodec::default()).unary(disguise, request).await
    };
    let count = async |State(disguise): State<Disguise>| {
        disguise.other_calls.fetch_add(1, Ordering::Relaxed);
        StatusCode::SERVICE_UNAVAILABLE
    };
    let routes = Router::new()
        .route("/telegraph.raft.v1.RaftService/Hello", post(hello))
        .fallback(count)
        .with_state(disguise.clone());

    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    cluster.proxy(id).lead_to(listener.local_addr().unwrap());
    tokio::spawn(async move { axum::serve(listener, routes).await });
    disguise
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_of_an_older_release_is_refused_until_it_is_upgraded() {
    let cluster = Cluster::formed_on_tcp(steady_but(1)).await;
    let id = 3;
    cluster.halt_each(1..=3).await;
    cluster.proxy(id).set(Mode::Cut);
    cluster.start(1).await;
    cluster.start(2).await;
    let leader = cluster.leader().await;
    let mut events = cluster.node(leader).events();

    cluster.start(id).await;
    let old = disguise(&cluster, id).await;
    cluster.proxy(id).set(Mode::Pass);

    let is_refused = |event: &Event| match event {
        Event::Refused { by, why } => *by == id && why.contains("before 0.2.0"),
        _ => false,
    };
    event(&mut events, is_refused).await;
    cluster.insist(leader, "beside the old member").await;
    assert_eq!(old.other_calls.load(Ordering::Relaxed), 0);

    old.release.store(1, Ordering::Relaxed);
    until("the leader calls it", async || old.other_calls.load(Ordering::Relaxed) > 0).await;
}
