//! Accounts and invitations through the owner's socket, and the audit log.

use serde_json::{Value, json};
use telegraph_proto::admin::change_account_request::Action;
use telegraph_proto::admin::{ChangeAccountRequest, DescribeAccountRequest, ListAccountsRequest};
use telegraph_service::internal::admin;
use telegraph_test_support::until;

use crate::harness::{LONG, TestEnvironment, alone, leader};
use crate::user::TestUser;

fn change(account: &str, action: Action) -> ChangeAccountRequest {
    ChangeAccountRequest { account: account.into(), action: action.into(), reason: "a\nb".into() }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_account_is_disabled_enabled_and_deleted_at_a_follower_and_each_act_is_recorded() {
    let environment = TestEnvironment::new(3, LONG);
    let all = environment.start_all().await;
    let leads = leader(&all).await;
    let (server, data_dir) = (&all[leads], environment.data_dir(all[(leads + 1) % 3].node_id()));
    let mut operator = admin::connect(&data_dir).await.unwrap();
    let alice = TestUser::new("alice", server.manager.node().cluster_id());
    let token = alice.register_and_connect(server).await;
    let post = async |path, body| server.send_request("POST", path, None, Some(body)).await;

    operator.change_account(change("Alice", Action::Disable)).await.unwrap();
    let ended = server.send_request("GET", "/account", Some(&token), None).await;
    assert!(ended.body["detail"].as_str().unwrap().contains("an operator ended it"), "{ended:?}");
    assert_eq!(post("/login", alice.login_body()).await.kind(), "account-disabled");
    let recovery = alice.recovery_body(&alice.proof(0), &alice.recovery_statement(1));
    assert_eq!(post("/recovery", recovery).await.kind(), "account-disabled");
    let mut wrong = alice.login_body();
    wrong["password"] = json!("wrong");
    assert_eq!(post("/login", wrong).await.kind(), "wrong-credentials", "strangers learn nothing");
    until("she is offline", async || !server.shows_online("alice")).await;

    operator.change_account(change(&alice.account_id(), Action::Enable)).await.unwrap();
    alice.login(server).await;
    let named = DescribeAccountRequest { account: "alice".into() };
    let shown = operator.describe_account(named).await.unwrap().into_inner();
    assert_eq!((shown.is_disabled, shown.sessions.len()), (false, 1));
    operator.change_account(change("alice", Action::Delete)).await.unwrap();
    operator.change_account(change("alice", Action::Enable)).await.unwrap_err();
    let page = operator.list_accounts(ListAccountsRequest::default()).await.unwrap();
    assert_eq!(page.into_inner().accounts, []);

    let log = std::fs::read_to_string(data_dir.join("audit.log")).unwrap();
    let lines: Vec<Value> = log.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let outcomes = lines.chunks(2).map(|act| {
        assert_eq!((&act[0]["outcome"], &act[0]["id"]), (&json!("begun"), &act[1]["id"]));
        assert!(act[0]["uid"].is_u64() && act[0]["reason"] == "a\nb", "{act:?}");
        format!("{} {}", act[1]["act"], act[1]["outcome"]).replace('"', "")
    });
    let failed =
        "account enable failed: nobody has that name here: check the spelling of the username";
    let expected = ["account disable done", "account enable done", "account delete done", failed];
    assert_eq!(outcomes.collect::<Vec<_>>(), expected);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_act_that_cannot_be_recorded_is_not_done() {
    let (environment, server) = alone().await;
    let alice = TestUser::new("alice", server.manager.node().cluster_id());
    alice.register(&server).await;
    std::fs::create_dir(environment.data_dir(1).join("audit.log")).unwrap();
    let mut operator = admin::connect(&environment.data_dir(1)).await.unwrap();
    let refused = operator.change_account(change("alice", Action::Delete)).await.unwrap_err();
    assert!(refused.message().starts_with("nothing was done: audit.log"), "{refused}");
    alice.login(&server).await;
}
