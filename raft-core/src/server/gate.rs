//! The gate before all services at the Raft port, including those of the application. A caller
//! without a member's certificate passes it only for the calls that are listed here.

use std::convert::Infallible;
use std::future::{Ready, ready};
use std::sync::Arc;
use std::task::{Context, Poll};

use futures_util::future::Either;
use tonic::body::Body;
use tonic::codegen::http::{Request, Response};
use tonic::service::Routes;

use crate::error::CallerRejected;
use crate::server::Service;
use crate::transport::socket::Remote;

/// The calls of a remote client.
const CLIENT_CALLS: [&str; 4] = [
    "/telegraph.raft.v1.RaftService/Hello",
    "/telegraph.raft.v1.RaftService/ProposeStream",
    "/telegraph.raft.v1.RaftService/ReadIndex",
    "/telegraph.raft.v1.QueryService/Query",
];

type Routed = <Routes as tower::Service<Request<Body>>>::Future;

/// All services at the Raft port, behind the check of the caller's certificate.
#[derive(Clone, Debug)]
pub(crate) struct Gate {
    service: Arc<Service>,
    routes: Routes,
}

impl Gate {
    /// Guards `routes`. The `service` reports the refusals.
    pub(crate) fn new(service: Service, routes: Routes) -> Gate {
        Gate { service: Arc::new(service), routes: routes.prepare() }
    }

    fn check(&self, from: Remote, path: &str) -> Result<(), CallerRejected> {
        if from.has_member_rights {
            Ok(())
        } else if self.service.members_only {
            Err(CallerRejected::MembersOnly)
        } else if CLIENT_CALLS.contains(&path) {
            Ok(())
        } else {
            Err(CallerRejected::ClientCertificate)
        }
    }
}

impl tower::Service<Request<Body>> for Gate {
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = Either<Routed, Ready<Result<Response<Body>, Infallible>>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        tower::Service::<Request<Body>>::poll_ready(&mut self.routes, context)
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        let from = request.extensions().get::<Remote>().copied().unwrap_or_default();
        if let Err(rejection) = self.check(from, request.uri().path()) {
            let refusal = self.service.refuse(from, None, &rejection);
            return Either::Right(ready(Ok(refusal.into_http())));
        }
        Either::Left(tower::Service::call(&mut self.routes, request))
    }
}
