//! The life of a cluster, in memory and in tables.

use std::fs;
use std::net::Ipv4Addr;

use serde_json::{Value, json};
use telegraph_test_support::until;
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};

use crate::support::{Site, ok, operate, send, three};

#[tokio::test]
async fn members_are_added_replaced_and_rejoin_with_their_tables() {
    let site = Site::new("tables");
    let [first, mut second, third] = three(&site, "").await;
    first.add("a").await;
    let standby = site.start(3, 3, "").ready().await;
    site.ends("status --data-dir n3", 0, "standby");
    operate(&site, "member replace n1 n3 --data-dir n3").await;
    assert_eq!(second.exit_code().await, Some(4));

    // As in Swarm, the node moves to a machine with an empty volume, and later comes back.
    drop(third);
    fs::rename(site.path("n2"), site.path("left")).unwrap();
    let moved = site.start(2, 3, "").ready().await;
    until("the moved node has the vote", async || {
        let status: Value =
            serde_json::from_str(&site.run("status --json --data-dir n0").1).unwrap();
        status["voters"] == json!({"voters": 3, "answering": 3, "spare": 1})
    })
    .await;
    drop(moved);
    standby.add("b").await;
    fs::remove_dir_all(site.path("n2")).unwrap();
    fs::rename(site.path("left"), site.path("n2")).unwrap();
    let back = site.start(2, 3, "").ready().await;
    assert_eq!(back.notes().await, json!(["a", "b"]));
    assert_eq!(ok(back.get("/who")).await, "all");
    assert!(back.log().contains("joins again"));
}

/// The change is held open twice: first the leader cannot reach the successor, and then the
/// predecessor answers again.
#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_replaces_a_voter_is_not_ready_until_it_has_the_vote() {
    let site = Site::new("memory");
    let [first, _second, old] = three(&site, "").await;
    operate(&site, "transfer n0 --data-dir n0").await;
    let members = || {
        let listed = site.run("member list --json --data-dir n0").1;
        let listed: Value = serde_json::from_str(&listed).unwrap_or_default();
        listed["members"].as_array().map_or(0, Vec::len)
    };
    old.process.signal("STOP");
    let (ip, advertised) = (site.ip, Ipv4Addr::from_bits(site.ip.to_bits() | 1));
    let flags = site.flags(3, 3).replace("--name n3", "--name n2");
    let flags = flags.replace(&format!("--advertise {ip}"), &format!("--advertise {advertised}"));
    let new = site.serve("https", 3, &format!("--tokens tokens {flags}"));
    until("the successor's admission", async || members() == 4).await;
    old.process.signal("CONT");
    first.add("a").await;
    until("the predecessor's return", async || {
        old.post("queries", json!("All")).send().await.is_ok_and(|it| it.status() == 200)
    })
    .await;

    let forwarded = TcpListener::bind((advertised, 17003)).await.unwrap();
    tokio::spawn(async move {
        while let Ok((mut from, _)) = forwarded.accept().await {
            let mut to = TcpStream::connect((ip, 17003)).await.unwrap();
            tokio::spawn(async move { copy_bidirectional(&mut from, &mut to).await });
        }
    });
    assert_eq!(new.notes().await, json!(["a"]));
    let (status, problem) = send(new.get("/readyz")).await;
    assert!(status == 503 && problem.to_string().contains("still has the vote"), "{problem}");
    site.ends("health --data-dir n3", 3, "still has the vote");
    let old = old.ready().await;

    drop(old);
    let new = new.ready().await;
    drop(first);
    new.add("b").await;
}
