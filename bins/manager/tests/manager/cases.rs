//! Table of invalid requests that are specific to each route.

use serde_json::{Value, json};
use telegraph_proto::identity::SignedStatement;
use telegraph_proto::rest::Base64;
use telegraph_service::internal::{Access, ProblemKind, Route};

use crate::harness::TestManager;
use crate::key_log::signed;
use crate::user::TestUser;

/// Users of the table test, and their tokens.
pub(crate) struct TestUsers {
    pub(crate) alice: TestUser,
    pub(crate) alice_token: String,
    pub(crate) alice_session: String,
    pub(crate) bob: TestUser,
    pub(crate) bob_token: String,
    pub(crate) ended_token: String,
    pub(crate) nobody: TestUser,
}

impl TestUsers {
    pub(crate) async fn create(server: &TestManager) -> Self {
        let cluster = server.manager.node().cluster_id();
        let (alice, bob) = (TestUser::new("alice", cluster), TestUser::new("bob", cluster));
        alice.register(server).await;
        let ended_token = alice.login(server).await;
        let ended = server.send_request("POST", "/logout", Some(&ended_token), None).await;
        assert_eq!(ended.status, 200);
        let alice_token = alice.login(server).await;
        // Ensures that presence does not change during the test.
        alice.come_online(server, &alice_token).await;
        let sessions = server.send_request("GET", "/sessions", Some(&alice_token), None).await;
        let alice_session = sessions.message()[0]["session_id"].as_str().unwrap().to_owned();
        let bob_token = bob.register_and_connect(server).await;
        signed(server, &bob_token, 2).await.unwrap();
        let nobody = TestUser::new("nobody", cluster);
        Self { alice, alice_token, alice_session, bob, bob_token, ended_token, nobody }
    }
}

/// Invalid request, and the expected kind of failure.
pub(crate) struct Case {
    pub(crate) name: &'static str,
    pub(crate) path: String,
    pub(crate) token: Option<String>,
    pub(crate) body: Option<Value>,
    pub(crate) expect: ProblemKind,
}

pub(crate) fn path_of(route: &Route, users: &TestUsers) -> String {
    route
        .path
        .replace("{username}", &users.alice.username)
        .replace("{account_id}", &users.alice.account_id())
        .replace("{session_id}", &"0".repeat(32))
        .replace("{ip}", "127.0.0.1")
}

/// Returns the same statement with one bit of its signature changed.
fn forged(mut statement: SignedStatement) -> SignedStatement {
    statement.signature[10] ^= 1;
    statement
}

/// Returns a valid body for the route, which the test cases then change; `None` if it takes none.
pub(crate) fn good_body(route: &Route, users: &TestUsers) -> Option<Value> {
    let alice = &users.alice;
    Some(match (route.method, route.path) {
        ("POST", "/register") => users.nobody.register_body(),
        ("POST", "/login" | "/login/resume") => alice.login_body(),
        ("POST", "/heartbeat") => alice.heartbeat_body(),
        ("POST", "/recovery/key") => json!({ "username": "alice", "proof": alice.proof(0) }),
        ("POST", "/recovery") => alice.recovery_body(&alice.proof(0), &alice.recovery_statement(1)),
        ("PUT", "/users/reconnect/{ip}/{username}") => {
            alice.reconnect_body(9, &alice.address_statement("127.0.0.1:9"))
        }
        ("POST", "/account/password") => {
            alice.password_body("another password", &alice.password_statement(1))
        }
        ("POST", "/recovery/new-key") => alice.new_key_body(&alice.successor()),
        ("POST", "/account/erase") => alice.erase_body(),
        ("DELETE", "/account") => alice.delete_body(&alice.delete_statement()),
        _ => {
            assert!(route.request.is_none(), "no body for {} {}", route.method, route.path);
            return None;
        }
    })
}

/// Returns the invalid requests that are specific to this route.
pub(crate) fn specific_cases(route: &Route, users: &TestUsers) -> Vec<Case> {
    let token = (route.access == Access::Session).then(|| users.alice_token.clone());
    let path = path_of(route, users);
    let case =
        |name, body, expect| Case { name, path: path.clone(), token: token.clone(), body, expect };
    let at_path = |name, path: &str, expect| Case {
        name,
        path: path.into(),
        token: token.clone(),
        body: None,
        expect,
    };
    match (route.method, route.path) {
        ("POST", "/register") => registration_cases(users, &case),
        ("POST", "/login") => login_cases(users, &case),
        ("POST", "/login/resume") => resumption_cases(users, &case),
        ("PUT", "/users/reconnect/{ip}/{username}") => reconnect_cases(users, &case),
        ("POST", "/account/password") => password_cases(users, &case),
        ("DELETE", "/account") => deletion_cases(users, &case),
        ("POST", "/recovery/key") => recovery_key_cases(users, &case),
        ("POST", "/recovery") => recovery_cases(users, &case),
        ("POST", "/recovery/new-key") => new_key_cases(users, &case),
        ("POST", "/account/erase") => erasure_cases(users, &case),
        ("POST", "/heartbeat") => vec![
            case("bob's lease", Some(json!({ "username": "bob" })), ProblemKind::Forbidden),
            case("no name", Some(json!({ "username": "" })), ProblemKind::Malformed),
            case(
                "too many watched",
                Some(json!({ "username": "alice", "watch": vec!["bob"; 101] })),
                ProblemKind::Malformed,
            ),
        ],
        ("DELETE", "/sessions/{session_id}") => vec![
            at_path("nobody's", &format!("/sessions/{}", "ab".repeat(16)), ProblemKind::NotFound),
            Case {
                token: Some(users.bob_token.clone()),
                ..at_path(
                    "with bob's token",
                    &format!("/sessions/{}", users.alice_session),
                    ProblemKind::NotFound,
                )
            },
            at_path("no id", "/sessions/1", ProblemKind::Malformed),
        ],
        ("DELETE", "/heartbeat") | ("POST", "/logout" | "/relays" | "/sessions/revoke-others") => {
            vec![]
        }
        ("GET", path) => reading_cases(path, at_path),
        (method, path) => panic!("{method} {path} is missing from this table"),
    }
}

fn reading_cases(
    path: &str,
    at_path: impl Fn(&'static str, &str, ProblemKind) -> Case,
) -> Vec<Case> {
    match path {
        "/users/{username}" => vec![
            at_path("a stranger", "/users/mallory", ProblemKind::UnknownUser),
            at_path("no name", "/users/%00", ProblemKind::Malformed),
            at_path("no text", "/users/%ff", ProblemKind::Malformed),
        ],
        "/accounts/{account_id}" => vec![
            at_path(
                "a stranger",
                &format!("/accounts/{}", "ab".repeat(32)),
                ProblemKind::UnknownUser,
            ),
            at_path("no id", "/accounts/alice", ProblemKind::Malformed),
        ],
        "/peers" => vec![
            at_path("no limit", "/peers?limit=0", ProblemKind::Malformed),
            at_path("no number", "/peers?limit=all", ProblemKind::Malformed),
            at_path("no name", "/peers?after=..", ProblemKind::Malformed),
            at_path("another question", "/peers?offset=1", ProblemKind::Malformed),
        ],
        "/keys" => vec![
            at_path("below zero", "/keys?from=-1", ProblemKind::Malformed),
            at_path("beyond 64 bits", "/keys?from=18446744073709551616", ProblemKind::Malformed),
            at_path("another question", "/keys?limit=1", ProblemKind::Malformed),
        ],
        "/handovers/{account_id}" => vec![at_path("no id", "/handovers/a", ProblemKind::Malformed)],
        "/account" | "/sessions" | "/keys/checkpoint" | "/cluster" | "/livez" | "/readyz"
        | "/metrics" | "/openapi.json" => vec![],
        _ => panic!("GET {path} is missing from this table"),
    }
}

type MakeCase<'a> = &'a dyn Fn(&'static str, Option<Value>, ProblemKind) -> Case;

fn resumption_cases(users: &TestUsers, case: MakeCase<'_>) -> Vec<Case> {
    let body = || Some(users.alice.login_body());
    let token = Some(users.ended_token.clone());
    vec![
        case("no token", body(), ProblemKind::Unauthenticated),
        Case { token, ..case("after a logout", body(), ProblemKind::SessionEnded) },
    ]
}

fn registration_cases(users: &TestUsers, case: MakeCase<'_>) -> Vec<Case> {
    let (nobody, alice) = (&users.nobody, &users.alice);
    let with = |field: &str, value: Value| {
        let mut body = nobody.register_body();
        body[field] = value;
        Some(body)
    };
    let foreign = TestUser { cluster: [9; 16], ..TestUser::new("nobody", nobody.cluster.into()) };
    let taken =
        TestUser { username: "alice".into(), ..TestUser::new("thief", nobody.cluster.into()) };
    let second =
        TestUser { username: "alice2".into(), ..TestUser::new("alice", alice.cluster.into()) };
    vec![
        case("forged", Some(forged_registration(nobody)), ProblemKind::BadStatement),
        case("another cluster's", Some(foreign.register_body()), ProblemKind::BadStatement),
        case("no statement", with("statement", json!("AAAA")), ProblemKind::BadStatement),
        case(
            "another name than signed",
            with("username", json!("mallory")),
            ProblemKind::BadStatement,
        ),
        case(
            "another sealed key",
            with("sealed_by_password", json!("AA==")),
            ProblemKind::BadStatement,
        ),
        case(
            "another code's key",
            with("sealed_by_recovery_code", json!("")),
            ProblemKind::BadStatement,
        ),
        case(
            "sealed keys exchanged",
            Some(exchanged(nobody.register_body())),
            ProblemKind::BadStatement,
        ),
        case("somebody's name", Some(taken.register_body()), ProblemKind::UsernameTaken),
        case("somebody's key", Some(second.register_body()), ProblemKind::KeyInUse),
        case("no key", with("public_key", json!("AA==")), ProblemKind::Malformed),
        case("no base64", with("public_key", json!("*")), ProblemKind::Malformed),
        case("no name", with("username", json!(".")), ProblemKind::Malformed),
        case("no device", with("device_id", json!("00")), ProblemKind::Malformed),
        case("no password", with("password", json!("")), ProblemKind::Malformed),
        case(
            "a password of 72 bytes",
            with("password", json!("x".repeat(72))),
            ProblemKind::Malformed,
        ),
        case("a password with NUL", with("password", json!("a\0b")), ProblemKind::Malformed),
    ]
}

/// Exchanges the two sealed keys of a body.
fn exchanged(mut body: Value) -> Value {
    let by_password = body["sealed_by_password"].take();
    body["sealed_by_password"] = body["sealed_by_recovery_code"].take();
    body["sealed_by_recovery_code"] = by_password;
    body
}

fn forged_registration(user: &TestUser) -> Value {
    user.register_body_with(&forged(user.register_statement()))
}

fn login_cases(users: &TestUsers, case: MakeCase<'_>) -> Vec<Case> {
    let alice = &users.alice;
    let with = |field: &str, value: Value| {
        let mut body = alice.login_body();
        body[field] = value;
        Some(body)
    };
    let reached = |port: u16, statement: &SignedStatement| {
        let mut body = alice.login_body();
        body["ip"] = json!("127.0.0.1");
        body["port"] = json!(port);
        body["address_statement"] =
            alice.reconnect_body(port, statement)["address_statement"].clone();
        Some(body)
    };
    let mut half = reached(9, &alice.address_statement("127.0.0.1:9")).unwrap();
    half.as_object_mut().unwrap().remove("ip");
    let stale = TestUser::new("alice", alice.cluster.into()).address_statement("127.0.0.1:9");
    vec![
        case("a wrong password", with("password", json!("wrong")), ProblemKind::WrongCredentials),
        case("a stranger", with("username", json!("mallory")), ProblemKind::WrongCredentials),
        case(
            "a password of 72 bytes",
            with("password", json!("x".repeat(72))),
            ProblemKind::Malformed,
        ),
        case(
            "a long device name",
            with("device_name", json!("x".repeat(65))),
            ProblemKind::Malformed,
        ),
        case(
            "a device name that rings",
            with("device_name", json!("a\u{7}")),
            ProblemKind::Malformed,
        ),
        case("half an address", Some(half), ProblemKind::Malformed),
        case(
            "another port than signed",
            reached(10, &alice.address_statement("127.0.0.1:9")),
            ProblemKind::BadStatement,
        ),
        case(
            "forged",
            reached(9, &forged(alice.address_statement("127.0.0.1:9"))),
            ProblemKind::BadStatement,
        ),
        case(
            "bob's",
            reached(9, &users.bob.address_statement("127.0.0.1:9")),
            ProblemKind::BadStatement,
        ),
        case("stale", reached(9, &stale), ProblemKind::StaleSequence),
    ]
}

fn reconnect_cases(users: &TestUsers, case: MakeCase<'_>) -> Vec<Case> {
    let alice = &users.alice;
    let body = |port, statement: &SignedStatement| Some(alice.reconnect_body(port, statement));
    let foreign = TestUser { cluster: [9; 16], ..TestUser::new("alice", alice.cluster.into()) };
    foreign.sequence.set(1000);
    let mut other_device = TestUser::new("alice", alice.cluster.into());
    other_device.device = [0xee; 16];
    other_device.sequence.set(1000);
    let stale = TestUser::new("alice", alice.cluster.into());
    let greedy = TestUser::new("alice", alice.cluster.into());
    greedy.sequence.set(1 << 33);
    let good = || alice.address_statement("127.0.0.1:9");
    let bobs = Case {
        token: Some(users.bob_token.clone()),
        ..case("with bob's token", body(9, &good()), ProblemKind::Forbidden)
    };
    vec![
        bobs,
        case("forged", body(9, &forged(good())), ProblemKind::BadStatement),
        case(
            "another cluster's",
            body(9, &foreign.address_statement("127.0.0.1:9")),
            ProblemKind::BadStatement,
        ),
        case("another kind", body(9, &alice.delete_statement()), ProblemKind::BadStatement),
        case("another port", body(10, &good()), ProblemKind::BadStatement),
        case(
            "another device",
            body(9, &other_device.address_statement("127.0.0.1:9")),
            ProblemKind::BadStatement,
        ),
        case(
            "far ahead",
            body(9, &greedy.address_statement("127.0.0.1:9")),
            ProblemKind::BadStatement,
        ),
        case("port 0", body(0, &good()), ProblemKind::Malformed),
        case("stale", body(9, &stale.address_statement("127.0.0.1:9")), ProblemKind::StaleSequence),
    ]
}

fn password_cases(users: &TestUsers, case: MakeCase<'_>) -> Vec<Case> {
    let alice = &users.alice;
    let new = "another password";
    let stale = TestUser::new("alice", alice.cluster.into());
    let mut wrong = alice.password_body(new, &alice.password_statement(1));
    wrong["old_password"] = json!("wrong");
    let with = |field: &str, value: Value| {
        let mut body = alice.password_body(new, &alice.password_statement(1));
        body[field] = value;
        Some(body)
    };
    let swapped = exchanged(alice.password_body(new, &alice.password_statement(1)));
    let bobs = Case {
        token: Some(users.bob_token.clone()),
        ..case(
            "with bob's token",
            Some(alice.password_body(new, &alice.password_statement(1))),
            ProblemKind::BadStatement,
        )
    };
    vec![
        bobs,
        case("a wrong password", Some(wrong), ProblemKind::WrongCredentials),
        case(
            "another sealed key",
            with("sealed_by_password", json!("AA==")),
            ProblemKind::BadStatement,
        ),
        case(
            "another code's key",
            with("sealed_by_recovery_code", json!("")),
            ProblemKind::BadStatement,
        ),
        case("sealed keys exchanged", Some(swapped), ProblemKind::BadStatement),
        case("no base64", with("sealed_by_password", json!("*")), ProblemKind::Malformed),
        case(
            "a password of 72 bytes",
            Some(alice.password_body(&"x".repeat(72), &alice.password_statement(1))),
            ProblemKind::Malformed,
        ),
        case(
            "forged",
            Some(alice.password_body(new, &forged(alice.password_statement(1)))),
            ProblemKind::BadStatement,
        ),
        case(
            "of another version",
            Some(alice.password_body(new, &alice.password_statement(2))),
            ProblemKind::StaleCredential,
        ),
        case(
            "stale",
            Some(alice.password_body(new, &stale.password_statement(1))),
            ProblemKind::StaleSequence,
        ),
    ]
}

fn deletion_cases(users: &TestUsers, case: MakeCase<'_>) -> Vec<Case> {
    let alice = &users.alice;
    let stale = TestUser::new("alice", alice.cluster.into());
    let mut wrong = alice.delete_body(&alice.delete_statement());
    wrong["password"] = json!("wrong");
    let bobs = Case {
        token: Some(users.bob_token.clone()),
        ..case(
            "with bob's token",
            Some(alice.delete_body(&alice.delete_statement())),
            ProblemKind::BadStatement,
        )
    };
    let forged = forged(alice.delete_statement());
    vec![
        bobs,
        case("a wrong password", Some(wrong), ProblemKind::WrongCredentials),
        case("forged", Some(alice.delete_body(&forged)), ProblemKind::BadStatement),
        case(
            "stale",
            Some(alice.delete_body(&stale.delete_statement())),
            ProblemKind::StaleSequence,
        ),
    ]
}

fn recovery_key_cases(users: &TestUsers, case: MakeCase<'_>) -> Vec<Case> {
    let body = |name: &str| Some(json!({ "username": name, "proof": users.bob.proof(0) }));
    vec![
        case("bob's code", body("alice"), ProblemKind::WrongCredentials),
        case("a stranger", body("mallory"), ProblemKind::WrongCredentials),
    ]
}

fn recovery_cases(users: &TestUsers, case: MakeCase<'_>) -> Vec<Case> {
    let alice = &users.alice;
    let body = |statement| alice.recovery_body(&alice.proof(0), &statement);
    vec![
        case(
            "the key without the code",
            Some(alice.recovery_body("wrong", &alice.recovery_statement(1))),
            ProblemKind::WrongCredentials,
        ),
        case(
            "a stranger's",
            Some(body(users.nobody.recovery_statement(1))),
            ProblemKind::WrongCredentials,
        ),
        case("forged", Some(body(forged(alice.recovery_statement(1)))), ProblemKind::BadStatement),
        case("other keys", Some(body(alice.password_statement(1))), ProblemKind::BadStatement),
        case(
            "of another version",
            Some(body(alice.recovery_statement(2))),
            ProblemKind::StaleCredential,
        ),
    ]
}

fn new_key_cases(users: &TestUsers, case: MakeCase<'_>) -> Vec<Case> {
    use ProblemKind::{BadStatement, Forbidden, KeyInUse, Malformed, WrongCredentials};
    let (alice, new) = (&users.alice, users.alice.successor());
    let with = |field: &str, value: Value| {
        let mut body = alice.new_key_body(&new);
        body[field] = value;
        Some(body)
    };
    let stating = |field, statement| with(field, json!(Base64::statement(&statement)));
    let to = |user: &TestUser| Some(alice.new_key_body(user));
    let key_of = |user: &TestUser| TestUser { key: user.key.clone(), ..alice.successor() };
    vec![
        case("the key without the code", with("proof", json!("wrong")), WrongCredentials),
        case("by a stranger", stating("handover", users.nobody.handover(&new)), WrongCredentials),
        case("a forged handover", stating("handover", forged(alice.handover(&new))), BadStatement),
        case("no handover", stating("handover", alice.delete_statement()), BadStatement),
        case("forged", stating("statement", forged(new.register_statement())), BadStatement),
        case("a third key", stating("statement", alice.register_statement()), BadStatement),
        case("another sealed key", with("sealed_by_password", json!("AA==")), BadStatement),
        case("the old password", with("new_password", json!(alice.password)), Forbidden),
        case("no device", with("device_id", json!("00")), Malformed),
        case("another name", to(&users.nobody), BadStatement),
        case("bob's name", to(&users.bob.successor()), BadStatement),
        case("the old key", to(&key_of(alice)), KeyInUse),
        case("bob's key", to(&key_of(&users.bob)), KeyInUse),
    ]
}

fn erasure_cases(users: &TestUsers, case: MakeCase<'_>) -> Vec<Case> {
    let (mut cases, mut wrong) = (deletion_cases(users, case), users.alice.erase_body());
    for body in cases.iter_mut().flat_map(|it| &mut it.body) {
        body["proof"] = users.alice.proof(0).into();
    }
    wrong["proof"] = users.bob.proof(0).into();
    cases.push(case("bob's code", Some(wrong), ProblemKind::Forbidden));
    cases
}
