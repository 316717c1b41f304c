//! Meaning of failed calls.

use std::error::Error;

use tonic::{Code, ConnectError, Status};

/// Returns whether a stream that failed to open with `status` certainly had no effect: no
/// connection was established, or the member refused the caller. A member checks its caller before
/// it opens the stream, and only that check returns the codes listed here. After any other code,
/// the first message may have been processed. Not for streams that end later.
#[must_use]
pub fn was_not_sent(status: &Status) -> bool {
    let refused = matches!(
        status.code(),
        Code::Unauthenticated
            | Code::PermissionDenied
            | Code::FailedPrecondition
            | Code::InvalidArgument
            | Code::Unimplemented
    );
    refused || causes(status).any(|cause| cause.is::<ConnectError>())
}

/// Formats an error and its causes in one line; tonic's own messages leave the causes out.
pub fn explain(error: &(dyn Error + 'static)) -> String {
    causes(error).fold(error.to_string(), |text, cause| format!("{text}: {cause}"))
}

fn causes<'a>(error: &'a (dyn Error + 'static)) -> impl Iterator<Item = &'a (dyn Error + 'static)> {
    std::iter::successors(error.source(), |&cause| cause.source())
}

#[cfg(test)]
mod tests {
    use telegraph_proto::raft::HelloRequest;
    use telegraph_proto::raft::raft_service_client::RaftServiceClient;
    use tokio::io::AsyncReadExt as _;
    use tokio::net::TcpListener;
    use tonic::transport::Endpoint;

    use super::*;

    async fn refusal(address: &str) -> Status {
        let endpoint = Endpoint::from_shared(format!("http://{address}")).unwrap();
        let mut service = RaftServiceClient::new(endpoint.connect_lazy());
        service.hello(HelloRequest::default()).await.unwrap_err()
    }

    #[tokio::test]
    async fn a_refused_connection_proves_that_nothing_was_sent() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        drop(listener);
        assert!(was_not_sent(&refusal(&address).await));
        assert!(was_not_sent(&refusal("no-such-name.invalid:1").await));
        assert!(was_not_sent(&Status::failed_precondition("a stranger")));
    }

    #[tokio::test]
    async fn a_connection_that_breaks_proves_nothing() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let (refusal, ()) = tokio::join!(refusal(&address), async {
            let (mut stream, _) = listener.accept().await.unwrap();
            // Once its first bytes arrive, the request has been sent.
            stream.read_exact(&mut [0; 64]).await.unwrap();
        });
        assert!(!was_not_sent(&refusal), "{refusal:?}");
        assert!(!was_not_sent(&Status::unavailable("somewhere on the way")));
    }
}
