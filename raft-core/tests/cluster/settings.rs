//! Settings that change after the start: certificate files and the list of members.

use std::fs;
use std::path::Path;

use raft_core::membership::Member;
use raft_core::{Event, Tls};
use telegraph_test_support::until;

use super::certificates::{Authority, NAME};
use super::harness::{Cluster, event, steady};

fn write(directory: &Path, tls: &Tls) {
    fs::write(directory.join("ca"), &tls.ca_pem).unwrap();
    fs::write(directory.join("cert"), &tls.cert_pem).unwrap();
    fs::write(directory.join("key"), &tls.key_pem).unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn credentials_replaced_in_their_files_let_a_member_in_that_was_restarted_alone() {
    let files = tempfile::tempdir().unwrap();
    let (old, new) = (Authority::new().sign(NAME), Authority::new().sign(NAME));
    write(files.path(), &old);
    let [ca, cert, key] = ["ca", "cert", "key"].map(|name| files.path().join(name));
    let cluster = Cluster::formed(move |config| {
        steady(config);
        config.tls = Some(Tls::from_files(&ca, &cert, &key, NAME).unwrap());
    })
    .await;
    let mut events = cluster.node(1).events();
    // The certificate does not match its key for longer than a normal replacement of both takes.
    fs::write(files.path().join("cert"), &new.cert_pem).unwrap();
    event(&mut events, |event| matches!(event, Event::CertificateRefused { .. })).await;
    let holds = |id, wanted: &Tls| {
        let in_force = cluster.node(id).watch_tls();
        in_force.borrow().as_ref().is_some_and(|tls| tls.cert_pem == wanted.cert_pem)
    };
    assert!(holds(1, &old), "what cannot be used is not taken up");
    // Credentials of the old and of the new authority do not trust each other.
    write(files.path(), &new);
    until("all to take up the new credentials", async || (1..=3).all(|id| holds(id, &new))).await;
    event(&mut events, |event| matches!(event, Event::CertificateRenewed { .. })).await;
    let alone = cluster.follower().await;
    cluster.halt(alone).await;
    cluster.start(alone).await;
    let name = cluster.insist(alone, "after the renewal").await;
    cluster.agree_on(&[name]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_list_that_is_not_the_clusters_is_told_and_changes_nothing() {
    let mut cluster = Cluster::formed(steady).await;
    let follower = cluster.follower().await;
    cluster.halt(follower).await;
    cluster.adjust = Box::new(|config| {
        steady(config);
        config.members.push(Member::new(4, "fourth:1"));
    });
    cluster.start(follower).await;
    let mut events = cluster.node(follower).events();
    let differs = |event: &Event| matches!(event, Event::ListDiffers { .. });
    let told = event(&mut events, differs).await;
    let (why, members) =
        ("4 at fourth:1 is listed but is not a member".into(), cluster.members.clone());
    assert_eq!(told, Event::ListDiffers { why, members });
    assert_eq!(cluster.node(follower).status().voters.len(), 3);
}
