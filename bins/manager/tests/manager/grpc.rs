//! Every gRPC method between managers, with invalid credentials and invalid messages. The methods
//! are read from the descriptors, so that none can be forgotten.

use std::time::Duration;

use prost::Message;
use prost_types::FileDescriptorSet;
use telegraph_proto::admin::change_request::Change;
use telegraph_proto::admin::{Caller, ChangeRequest, DescribeManagerRequest};
use telegraph_proto::identity::{RenewReply, RenewRequest, Renewal};
use telegraph_service::certs::{SERVER_NAME, generate_authority};
use telegraph_service::testing::tls;

use crate::harness::{TestEnvironment, TestManager, client, leader, shut_down};

/// gRPC status codes that these tests expect.
const OK: u16 = 0;
const INVALID_ARGUMENT: u16 = 3;
const NOT_FOUND: u16 = 5;
const PERMISSION_DENIED: u16 = 7;
const FAILED_PRECONDITION: u16 = 9;
const OUT_OF_RANGE: u16 = 11;
const UNIMPLEMENTED: u16 = 12;
const INTERNAL: u16 = 13;

/// Packages of the services besides consensus.
const OWN_PACKAGES: [&str; 2] = ["telegraph.identity.v1", "telegraph.admin.v1"];

/// Returns the health check and the methods of some packages, as `/package.Service/Method`.
fn methods(is_wanted: impl Fn(&str) -> bool) -> Vec<String> {
    let set = FileDescriptorSet::decode(telegraph_proto::DESCRIPTORS).unwrap();
    let mut methods = vec!["/grpc.health.v1.Health/Check".to_owned()];
    for file in set.file {
        if !is_wanted(file.package()) {
            continue;
        }
        for service in &file.service {
            let name = |m: &str| format!("/{}.{}/{m}", file.package(), service.name());
            methods.extend(service.method.iter().map(|method| name(method.name())));
        }
    }
    methods
}

fn renewal() -> Renewal {
    Renewal { account_id: vec![1; 32], age_ms: 0, ended_presence_version: 0 }
}

/// Creates a valid request from another member.
fn renew(server: &TestManager, from: &TestManager) -> RenewRequest {
    RenewRequest {
        cluster_id: server.manager.node().cluster_id().as_bytes().to_vec(),
        from_node_id: from.node_id(),
        renewals: vec![renewal()],
        from_incarnation: from.manager.node().internal().incarnation().to_vec(),
    }
}

/// Returns messages for a method, each with the expected status. The first one is valid.
fn messages(method: &str, good: &RenewRequest) -> Vec<(&'static str, Vec<u8>, u16)> {
    let with = |renewals| RenewRequest { renewals, ..good.clone() }.encode_to_vec();
    let short = Renewal { account_id: vec![1; 31], ..renewal() };
    match method {
        "/telegraph.identity.v1.ManagerService/Renew" => vec![
            ("good", good.encode_to_vec(), OK),
            ("age", with(vec![Renewal { age_ms: u64::MAX, ..renewal() }]), OK),
            ("empty", Vec::new(), FAILED_PRECONDITION),
            ("garbage", vec![0xff; 50], INTERNAL),
            (
                "another cluster",
                RenewRequest { cluster_id: vec![9; 16], ..good.clone() }.encode_to_vec(),
                FAILED_PRECONDITION,
            ),
            (
                "a stranger",
                RenewRequest { from_node_id: 99, ..good.clone() }.encode_to_vec(),
                FAILED_PRECONDITION,
            ),
            (
                "a member's number without its incarnation",
                RenewRequest { from_incarnation: vec![9; 16], ..good.clone() }.encode_to_vec(),
                FAILED_PRECONDITION,
            ),
            ("a short id", with(vec![renewal(), short]), INVALID_ARGUMENT),
            ("too many", with(vec![renewal(); 4097]), INVALID_ARGUMENT),
            ("too much", with(vec![renewal(); 40_000]), OUT_OF_RANGE),
        ],
        own if own.contains(".TrustService/")
            || own.contains(".ClockService/")
            || own.contains(".BackupService/")
            || own.contains(".BackupScheduleService/")
            || own.contains(".BackupStreamService/")
            || own.contains(".InspectionService/")
            || own.contains(".UpgradeService/") =>
        {
            vec![("only at the owner's socket", Vec::new(), UNIMPLEMENTED)]
        }
        admin if admin.starts_with("/telegraph.admin.v1.") => admin_messages(admin, good),
        "/grpc.health.v1.Health/Check" => vec![
            ("good", Vec::new(), OK),
            ("garbage", vec![0xff; 50], INTERNAL),
            ("no such service", [b"\x0a\x07".as_slice(), b"mallory"].concat(), NOT_FOUND),
        ],
        other => panic!("{other} is missing from this table"),
    }
}

/// The same for the methods of administration.
fn admin_messages(method: &str, good: &RenewRequest) -> Vec<(&'static str, Vec<u8>, u16)> {
    let caller = Caller {
        cluster_id: good.cluster_id.clone(),
        node_id: good.from_node_id,
        incarnation: good.from_incarnation.clone(),
    };
    let stranger = Caller { node_id: 99, ..caller.clone() };
    match method {
        // Both requests begin with the caller.
        "/telegraph.admin.v1.CheckpointService/GetCheckpoint"
        | "/telegraph.admin.v1.AdminService/DescribeManager" => vec![
            ("good", DescribeManagerRequest { caller: Some(caller) }.encode_to_vec(), OK),
            ("empty", Vec::new(), FAILED_PRECONDITION),
            ("garbage", vec![0xff; 50], INTERNAL),
            (
                "a stranger",
                DescribeManagerRequest { caller: Some(stranger) }.encode_to_vec(),
                FAILED_PRECONDITION,
            ),
        ],
        "/telegraph.admin.v1.AdminService/Change" => {
            let change = |caller: Caller, change: Option<Change>| {
                ChangeRequest { caller: Some(caller), dry_run: true, timeout_ms: 1000, change }
                    .encode_to_vec()
            };
            let transfer = |to: &str| Some(Change::Transfer(to.into()));
            vec![
                ("good", change(caller.clone(), transfer("")), OK),
                ("empty", Vec::new(), FAILED_PRECONDITION),
                ("garbage", vec![0xff; 50], INTERNAL),
                ("a stranger", change(stranger, transfer("")), FAILED_PRECONDITION),
                ("no change", change(caller.clone(), None), INVALID_ARGUMENT),
                ("no member", change(caller, transfer("99")), NOT_FOUND),
            ]
        }
        // Members ask only for what members need of each other.
        "/telegraph.admin.v1.AdminService/DescribeCluster"
        | "/telegraph.admin.v1.AdminService/ListAccounts"
        | "/telegraph.admin.v1.AdminService/DescribeAccount"
        | "/telegraph.admin.v1.AdminService/ChangeAccount"
        | "/telegraph.admin.v1.AdminService/Invite"
        | "/telegraph.admin.v1.AdminService/ListInvitations"
        | "/telegraph.admin.v1.AdminService/RevokeInvitation"
        | "/telegraph.admin.v1.AdminService/SetLogFilter"
        | "/telegraph.admin.v1.AdminService/Compact"
        | "/telegraph.admin.v1.AdminService/TakeSnapshot" => vec![
            ("not for managers", Vec::new(), PERMISSION_DENIED),
            ("garbage", vec![0xff; 50], INTERNAL),
        ],
        other => panic!("{other} is missing from this table"),
    }
}

/// Encodes a message as an uncompressed gRPC frame: flag, length, bytes.
fn frame(message: &[u8]) -> Vec<u8> {
    let mut framed = vec![0];
    framed.extend((message.len() as u32).to_be_bytes());
    framed.extend(message);
    framed
}

async fn call(
    client: &reqwest::Client,
    base: &str,
    method: &str,
    body: Vec<u8>,
) -> reqwest::Result<(u16, Vec<u8>)> {
    let request = client
        .post(format!("{base}{method}"))
        .header("content-type", "application/grpc")
        .header("te", "trailers")
        .body(body);
    let response = request.send().await?;
    // A status in the headers means an error. Without one, there is a message, which means success.
    let status = response.headers().get("grpc-status").map(|s| s.to_str().unwrap().to_owned());
    let body = response.bytes().await?.to_vec();
    Ok((status.map_or(OK, |status| status.parse().unwrap()), body))
}

#[tokio::test(flavor = "multi_thread")]
async fn each_method_refuses_strangers_and_bad_messages_and_changes_nothing() {
    let environment = TestEnvironment::new(3, Duration::from_secs(600));
    let all = environment.start_all().await;
    let leads = leader(&all).await;
    let (server, good) = (&all[leads], renew(&all[leads], &all[(leads + 1) % 3]));
    let address = server.manager.raft_addr();
    let base = format!("https://{SERVER_NAME}:{}", address.port());
    let grpc = |certificate: Option<&_>| {
        let mut config = tls(environment.authority.ca_pem(), certificate);
        config.alpn_protocols = vec![b"h2".to_vec()];
        client(config, address)
    };
    let member = environment.authority.issue(&[]).unwrap();
    let foreign = generate_authority().unwrap().issue(&[]).unwrap();
    let (member, foreign, nobody) = (grpc(Some(&member)), grpc(Some(&foreign)), grpc(None));
    let before = server.manager.reader().digest().unwrap();
    // Another certificate of the same authority opens no method at all.
    let printer = grpc(Some(&environment.authority.issue_client("printer").unwrap()));
    for method in methods(|_| true) {
        let (status, _) = call(&printer, &base, &method, Vec::new()).await.unwrap();
        assert_eq!(status, PERMISSION_DENIED, "{method}");
    }
    // The methods of consensus have their own table in raft-core.
    for method in methods(|package| OWN_PACKAGES.contains(&package)) {
        let messages = messages(&method, &good);
        for (stranger, who) in [(&foreign, "a foreign authority's"), (&nobody, "no certificate")] {
            let refused = call(stranger, &base, &method, frame(&messages[0].1)).await;
            assert!(refused.is_err(), "{method} answers {who}: {refused:?}");
        }
        for (name, message, expected) in messages {
            let (status, _) = call(&member, &base, &method, frame(&message)).await.unwrap();
            assert_eq!(status, expected, "{method}, {name}");
        }
        // No frame, half a frame, a frame that announces a gibibyte, and an invalid flag.
        for broken in [vec![], vec![0, 0, 0], vec![0, 0x40, 0, 0, 0], vec![7; 5]] {
            let answer = call(&member, &base, &method, broken.clone()).await;
            let refused = answer.is_err() || answer.as_ref().is_ok_and(|(status, _)| *status != OK);
            assert!(refused, "{method}, {broken:?}: {answer:?}");
        }
    }
    let (status, _) =
        call(&member, &base, "/telegraph.identity.v1.ManagerService/Other", vec![]).await.unwrap();
    assert_eq!(status, UNIMPLEMENTED);
    assert_eq!(before, server.manager.reader().digest().unwrap());
    shut_down(all).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_says_who_leads_and_keeps_nothing() {
    let environment = TestEnvironment::new(3, Duration::from_secs(600));
    let all = environment.start_all().await;
    let leads = leader(&all).await;
    let server = &all[(leads + 1) % 3];
    let member = environment.authority.issue(&[]).unwrap();
    let mut config = tls(environment.authority.ca_pem(), Some(&member));
    config.alpn_protocols = vec![b"h2".to_vec()];
    let client = client(config, server.manager.raft_addr());
    let base = format!("https://{SERVER_NAME}:{}", server.manager.raft_addr().port());
    let method = "/telegraph.identity.v1.ManagerService/Renew";
    let message = frame(&renew(server, &all[leads]).encode_to_vec());
    let (status, body) = call(&client, &base, method, message).await.unwrap();
    assert_eq!(status, OK);
    let reply = RenewReply::decode(&body[5..]).unwrap();
    assert_eq!((reply.accepted, reply.leader_node_id), (false, all[leads].node_id()));
    shut_down(all).await;
}
