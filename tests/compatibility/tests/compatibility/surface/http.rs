//! Routes and metrics, as running servers answer for them.

use std::collections::BTreeSet;
use std::path::Path;

use axum::Router;
use axum::routing::get;
use reqwest::{Client, Method, RequestBuilder, StatusCode};
use serde_json::Value;
use telegraph_service::testing::http_client;
use tokio::runtime::{Builder, Runtime};

use crate::surface::facts::{Facts, assert_edits};
use crate::surface::scenario::PATIENCE;
use crate::surface::schema::without_names;
use crate::surface::sources::Source;

pub(super) struct Http {
    client: Client,
    runtime: Runtime,
}

impl Http {
    pub(super) fn new(authority: Option<&Path>) -> Self {
        let client = http_client(authority).timeout(PATIENCE);
        Self {
            client: client.pool_max_idle_per_host(0).build().unwrap(),
            runtime: Builder::new_current_thread().enable_all().build().unwrap(),
        }
    }

    pub(super) fn get(&self, url: &str) -> String {
        self.send(self.client.get(url)).0
    }

    /// Adds the methods that a server allows at each of `paths`. No handler runs for that.
    pub(super) fn add_routes(
        &self,
        facts: &mut Facts,
        name: &str,
        origin: &str,
        credential: &str,
        paths: &BTreeSet<String>,
    ) {
        for path in paths {
            let request = self.client.request(Method::OPTIONS, format!("{origin}{path}"));
            let (_, allowed) = self.send(request.header("origin", origin).bearer_auth(credential));
            let methods = allowed.split_terminator(',').filter(|it| *it != "HEAD");
            facts.add(&format!("route {name}"), methods.map(|method| format!("{method}:{path}")));
        }
    }

    /// Opens a page by its link, as a browser does, and adds its routes.
    pub(super) fn add_page(
        &self,
        facts: &mut Facts,
        name: &str,
        link: &str,
        paths: &BTreeSet<String>,
    ) {
        let (origin, token) = link.split_once("/#token=").unwrap();
        let request = self.client.post(format!("{origin}/credential")).header("origin", origin);
        let reply: Value = serde_json::from_str(&self.send(request.bearer_auth(token)).0).unwrap();
        self.add_routes(facts, name, origin, reply["credential"].as_str().unwrap(), paths);
    }

    /// Returns the body of the response, and the allowed methods if it refuses only the method.
    fn send(&self, request: RequestBuilder) -> (String, String) {
        self.runtime.block_on(async {
            let response = request.send().await.unwrap();
            let is_route = response.status() == StatusCode::METHOD_NOT_ALLOWED;
            let allowed =
                is_route.then(|| response.headers()["allow"].to_str().unwrap().to_owned());
            (response.text().await.unwrap(), allowed.unwrap_or_default())
        })
    }
}

/// Returns the paths to try at the pages, which publish no list of them.
pub(super) fn page_paths(sources: &[Source], released: &Facts) -> BTreeSet<String> {
    let written = sources.iter().flat_map(|source| source.after(".route(\""));
    let written = written.filter_map(|rest| rest.split('"').next()).map(without_names);
    let old = &released.items("route page") | &released.items("route status page");
    let old = old.iter().filter_map(|route| Some(route.split_once(':')?.1.to_owned()));
    written.flat_map(|path| [format!("/api{path}"), path]).chain(old).collect()
}

/// Adds type and labels of each metric on a page in the text format of Prometheus.
pub(super) fn add_metrics(facts: &mut Facts, page: &str) {
    for family in page.split("# TYPE ").skip(1) {
        let mut lines = family.lines().filter(|line| !line.starts_with('#'));
        let (name, of_type) = lines.next().unwrap().split_once(' ').unwrap();
        let labels = lines.filter_map(|line| line.split_once('{')).flat_map(|it| it.1.split("\","));
        let labels = labels.filter_map(|pair| Some(format!("{}=", pair.split_once('=')?.0)));
        facts.add(&format!("metric {name}"), labels.chain([of_type.to_owned()]));
    }
}

#[test]
fn a_metric_that_loses_its_name_type_or_label_fails() {
    let mut page = raft_core_metrics::Page::new("raft_");
    page.gauge("lag", r#"peer="1",name="a""#, "Entries.", 1);
    let extract = |page: &str| {
        let mut facts = Facts::default();
        add_metrics(&mut facts, page);
        facts
    };
    assert_edits(
        &page.finish(),
        extract,
        &[
            ["{", r#"{new="x","#, ""],
            ["lag", "delay", "lost metric raft_lag: gauge name= peer="],
            ["gauge", "counter", "lost metric raft_lag: gauge"],
            ["name=", "host=", "lost metric raft_lag: name="],
        ],
    );
}

#[test]
fn a_route_that_a_server_no_longer_has_fails() {
    let extract = |path: &str| {
        let (http, mut facts) = (Http::new(None), Facts::default());
        let listener = http.runtime.block_on(tokio::net::TcpListener::bind("127.0.0.1:0")).unwrap();
        let origin = format!("http://{}", listener.local_addr().unwrap());
        http.runtime.spawn(axum::serve(listener, Router::new().route(path, get(""))).into_future());
        http.add_routes(&mut facts, "page", &origin, "", &["/file/_".to_owned()].into());
        facts
    };
    assert_edits(
        "/file/{number}",
        extract,
        &[["number", "id", ""], ["file", "blob", "lost route page: GET:/file/_"]],
    );
}
