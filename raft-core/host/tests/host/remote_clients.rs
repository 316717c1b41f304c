//! What the certificate of `certs client` opens at the Raft port.

use std::time::Duration;

use raft_core_client::discovery::Discovery;
use raft_core_client::{Client, ClientConfig, Tls, TypedClient};
use telegraph_test_support::{PATIENCE, until};

use crate::embedded::{Total, operator, ready, settings};
use crate::support::Site;

/// A timeout for a connection that cannot succeed.
const BRIEF: Duration = Duration::from_millis(300);

/// Issues a certificate, and returns the settings of a client that calls the first node with it.
fn client_config(site: &Site, name: &str) -> ClientConfig {
    site.ends(&format!("certs client {name}"), 0, &format!("client-{name}.key"));
    let file = |extension: &str| site.path(&format!("certs/client-{name}.{extension}"));
    let tls = Tls::from_files(site.path("certs/ca.pem"), file("pem"), file("key"), "notes");

    let discovery = Discovery::fixed([format!("{}:17000", site.ip)]);
    ClientConfig { discovery, tls: Some(tls.unwrap()), ..ClientConfig::default() }
}

#[tokio::test]
async fn a_clients_certificate_does_not_bypass_the_tokens_of_a_host() {
    let site = Site::new("memory");
    let node = site.start(0, 1, "").ready().await;

    // Not even the name of the program makes a client a member.
    for name in ["printer", "notes"] {
        let config = client_config(&site, name);
        until("the reason for the refusal", async || {
            let refused = Box::pin(Client::connect(config.clone(), BRIEF)).await.unwrap_err();
            refused.to_string().contains("serves only members")
        })
        .await;
    }
    node.add("still served").await;
}

#[tokio::test]
async fn a_clients_certificate_sends_commands_to_an_embedded_node() {
    let site = Site::new("memory");
    let config = client_config(&site, "till");
    let running = operator().start(settings(&site, 0), |it| it.start::<Total>()).await.unwrap();
    ready(running.node()).await;

    let client = Box::pin(Client::connect(config, PATIENCE)).await.unwrap();
    let total = TypedClient::<u64, u64>::new(client, |_| 1);
    for _retry in 0..2 {
        assert_eq!(total.propose_once("sale", &2, PATIENCE).await.unwrap().value, 2);
    }
    let session = total.open_session(PATIENCE).await.unwrap();
    assert_eq!(session.propose(&3, PATIENCE).await.unwrap().value, 5);
}
