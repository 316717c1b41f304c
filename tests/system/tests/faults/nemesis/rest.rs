//! Calls of one manager. Unlike the client's library, this repeats nothing.

use std::path::Path;
use std::time::Duration;

use reqwest::{Client, Method, RequestBuilder};
use serde::de::DeserializeOwned;
use telegraph_sdk::proto::rest::{Problem, Reply};
use telegraph_service::certs::SERVER_NAME;
use telegraph_service::testing::http_client;
use telegraph_system_tests::network::address;

/// Time after which an outcome counts as unknown.
const TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Clone)]
pub(crate) struct Rest {
    pub(crate) manager: u8,
    http: Client,
}

impl Rest {
    pub(crate) fn new(authority: &Path, manager: u8) -> Rest {
        let http = http_client(Some(authority)).timeout(TIMEOUT);
        let http = http.resolve(SERVER_NAME, (address(manager), 0).into()).build().unwrap();
        Rest { manager, http }
    }

    pub(crate) fn request(&self, method: Method, path: &str) -> RequestBuilder {
        self.http.request(method, format!("https://{SERVER_NAME}:8000{path}"))
    }
}

/// Sends a request. Fails with the kind of the problem, which is `not-connected` or `no-answer`
/// if the manager named none.
pub(crate) async fn send<T: DeserializeOwned>(request: RequestBuilder) -> Result<T, String> {
    let silent =
        |error: reqwest::Error| if error.is_connect() { "not-connected" } else { "no-answer" };
    let response = request.send().await.map_err(silent)?;
    let is_success = response.status().is_success();
    let body = response.bytes().await.map_err(|_| "no-answer")?;
    if is_success {
        return Ok(serde_json::from_slice::<Reply<T>>(&body).unwrap().message);
    }
    let problem: Problem = serde_json::from_slice(&body).unwrap();
    Err(problem.kind.replace("/problems/", ""))
}
