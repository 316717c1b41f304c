//! Tests of the client against members that speak the real protocol over real sockets and return
//! scripted replies.

mod member;

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures_util::stream::{self, StreamExt as _};
use raft_core_client::{Applied, Client, ClientConfig, ConnectError, Position, ProposeError};
use raft_core_net::discovery::Discovery;
use telegraph_proto::raft::proposal_refused::Reason;
use tokio::net::TcpListener;
use tonic::Code;

use member::{CLUSTER, Member, Reply};

const TIMEOUT: Duration = Duration::from_secs(300);
const SOON: Duration = Duration::from_millis(500);
const COMMAND: Bytes = Bytes::from_static(b"command");

fn config(addresses: &[&str]) -> ClientConfig {
    ClientConfig {
        discovery: Discovery::fixed(addresses.iter().copied()),
        allow_plaintext: true,
        ..ClientConfig::default()
    }
}

async fn client(members: &[&Member]) -> Client {
    let addresses: Vec<&str> = members.iter().map(|member| member.address.as_str()).collect();
    Client::connect(config(&addresses), TIMEOUT).await.unwrap()
}

/// Starts a single member, and connects a client to it.
async fn alone(reply: Reply) -> (Member, Client) {
    let member = Member::start(1, reply).await;
    let client = client(&[&member]).await;
    (member, client)
}

fn applied(index: u64) -> Applied {
    Applied::new(Position { term: 3, index }, COMMAND, false)
}

/// Returns an address without a listener.
async fn dead_address() -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    listener.local_addr().unwrap().to_string()
}

#[tokio::test]
async fn a_command_follows_the_hint_to_the_leader_and_the_next_goes_there_at_once() {
    let leader = Member::start(2, Reply::Applied).await;
    let follower = Member::start(1, Reply::NotLeader(leader.address.clone())).await;
    let client = client(&[&follower]).await;
    assert_eq!(client.cluster_id(), Some(CLUSTER.into()));
    assert_eq!(client.propose(COMMAND, TIMEOUT).await.unwrap(), applied(1));
    assert_eq!(client.propose(COMMAND, TIMEOUT).await.unwrap(), applied(2));
    assert_eq!((follower.proposals(), leader.proposals()), (1, 2));
    assert_eq!(leader.commands(), [COMMAND, COMMAND]);
    assert_eq!(client.read_index(TIMEOUT).await.unwrap().term, 3);
}

#[tokio::test]
async fn a_leader_that_cannot_propose_yet_is_asked_again() {
    let leader = Member::start(2, Reply::NotYet).await;
    let follower = Member::start(1, Reply::NotLeader(leader.address.clone())).await;
    let client = client(&[&leader, &follower]).await;
    let proposing = tokio::spawn({
        let client = client.clone();
        async move { client.propose(COMMAND, TIMEOUT).await }
    });
    leader.proposed(3).await;
    leader.now(Reply::Applied);
    assert_eq!(proposing.await.unwrap().unwrap().reply, COMMAND);
    // On a busy machine, the follower may be the first to answer the greeting.
    assert!(follower.proposals() <= 1, "{}", follower.proposals());
}

#[tokio::test]
async fn the_first_member_that_answers_is_enough_and_dead_addresses_are_passed_over() {
    let leader = Member::start(1, Reply::Applied).await;
    let (dead, also_dead) = (dead_address().await, dead_address().await);
    let config = config(&[&dead, &leader.address, &also_dead]);
    let client = Client::connect(config, TIMEOUT).await.unwrap();
    client.propose(COMMAND, TIMEOUT).await.unwrap();
}

#[tokio::test]
async fn a_stale_hint_to_a_dead_leader_is_survived_once_another_one_leads() {
    let gone = dead_address().await;
    let next = Member::start(2, Reply::NotLeader(gone.clone())).await;
    let follower = Member::start(1, Reply::NotLeader(gone)).await;
    let client = client(&[&follower, &next]).await;
    let proposing = tokio::spawn({
        let client = client.clone();
        async move { client.propose(COMMAND, TIMEOUT).await }
    });
    next.proposed(2).await;
    next.now(Reply::Applied);
    assert_eq!(proposing.await.unwrap().unwrap().reply, COMMAND);
    assert_eq!(next.commands(), [COMMAND]);
}

#[tokio::test]
async fn followers_that_point_at_each_other_cost_the_deadline_and_a_bounded_number_of_calls() {
    let first = Member::start(1, Reply::NotLeader(String::new())).await;
    let second = Member::start(2, Reply::NotLeader(first.address.clone())).await;
    first.now(Reply::NotLeader(second.address.clone()));
    let client = client(&[&first, &second]).await;
    let mut attempts = 0;
    let error = loop {
        let start = Instant::now();
        let error = client.propose(COMMAND, SOON).await.unwrap_err();
        assert!(start.elapsed() < TIMEOUT);
        attempts += 1;
        // On a busy machine, the deadline may pass during a call.
        if !error.may_have_happened() || attempts == 20 {
            break error;
        }
    };
    assert!(matches!(error, ProposeError::NoLeader { .. }), "{error}");
    // Each member gets one call every 100 ms.
    assert!(first.proposals() + second.proposals() <= 14 * attempts, "{}", first.proposals());
}

#[tokio::test]
async fn a_command_whose_reply_is_lost_is_not_sent_again() {
    let refusals = [
        Reply::Status(Code::Unavailable),
        Reply::Status(Code::Internal),
        Reply::Status(Code::Unknown),
        Reply::Status(Code::Cancelled),
        Reply::Status(Code::DeadlineExceeded),
        Reply::Status(Code::ResourceExhausted),
        Reply::Refused(Reason::OutcomeUnknown),
        Reply::Refused(Reason::ReplyForgotten),
        Reply::Refused(Reason::Unspecified),
        Reply::Nothing,
        Reply::AppliedNowhere,
    ];
    let first = Member::start(1, Reply::Applied).await;
    let second = Member::start(2, Reply::Applied).await;
    let client = client(&[&first, &second]).await;
    client.propose(COMMAND, TIMEOUT).await.unwrap();
    let sent_before = first.proposals();
    let mut sent = 0;
    for refusal in refusals {
        first.now(refusal.clone());
        second.now(refusal.clone());
        let error = client.propose(COMMAND, TIMEOUT).await.unwrap_err();
        assert!(error.may_have_happened(), "{refusal:?}: {error}");
        sent += 1;
        assert_eq!(first.proposals() + second.proposals(), sent_before + sent, "{refusal:?}");
    }
}

#[tokio::test]
async fn a_read_whose_reply_is_lost_is_asked_elsewhere() {
    let broken = Member::start(1, Reply::Status(Code::Internal)).await;
    let leader = Member::start(2, Reply::Applied).await;
    let client = client(&[&broken, &leader]).await;
    assert_eq!(client.read_index(TIMEOUT).await.unwrap().term, 3);
    assert_eq!(broken.reads(), 1);
}

#[tokio::test]
async fn a_member_that_refuses_the_caller_at_the_door_is_left_for_the_next_one() {
    let doors = [Code::FailedPrecondition, Code::PermissionDenied, Code::Unauthenticated];
    for door in doors.into_iter().chain([Code::Unimplemented, Code::InvalidArgument]) {
        let strict = Member::start(1, Reply::Status(door)).await;
        let leader = Member::start(2, Reply::Applied).await;
        let client = client(&[&strict, &leader]).await;
        assert_eq!(client.propose(COMMAND, TIMEOUT).await.unwrap(), applied(1), "{door:?}");
        assert_eq!(strict.proposals(), 1);
    }
}

#[tokio::test]
async fn a_member_that_has_stopped_is_left_for_the_next_one() {
    let stopped = Member::start(1, Reply::Refused(Reason::Stopped)).await;
    let leader = Member::start(2, Reply::Applied).await;
    let client = client(&[&stopped, &leader]).await;
    assert_eq!(client.propose(COMMAND, TIMEOUT).await.unwrap(), applied(1));
    assert_eq!(stopped.proposals(), 1);
}

#[tokio::test]
async fn what_the_leader_refuses_is_told_with_its_reason_and_did_not_happen() {
    let (leader, client) = alone(Reply::Refused(Reason::TooLarge)).await;
    let error = client.propose(COMMAND, TIMEOUT).await.unwrap_err();
    assert!(matches!(error, ProposeError::TooLarge { .. }) && !error.may_have_happened());
    leader.now(Reply::Refused(Reason::Overloaded));
    let error = client.propose(COMMAND, TIMEOUT).await.unwrap_err();
    assert!(matches!(error, ProposeError::Overloaded) && !error.may_have_happened());
    leader.now(Reply::Refused(Reason::LowDisk));
    let error = client.propose(COMMAND, TIMEOUT).await.unwrap_err();
    assert!(matches!(error, ProposeError::LowDisk) && !error.may_have_happened());
    leader.now(Reply::Refused(Reason::VersionNotReadable));
    let error = client.propose(COMMAND, TIMEOUT).await.unwrap_err();
    assert!(matches!(&error, ProposeError::VersionNotReadable { version: 1, .. }), "{error}");
    assert!(!error.may_have_happened());
    let huge = Bytes::from(vec![0; (1 << 20) + 1]);
    let error = client.propose(huge, TIMEOUT).await.unwrap_err();
    assert!(matches!(error, ProposeError::TooLarge { .. }));
    assert_eq!(leader.proposals(), 4, "a command over our own limit was sent");
}

#[tokio::test]
async fn a_leader_that_never_answers_costs_the_deadline_and_the_outcome_is_unknown() {
    let (_silent, client) = alone(Reply::Never).await;
    let error = client.propose(COMMAND, SOON).await.unwrap_err();
    assert!(error.may_have_happened(), "{error}");
    let error = client.read_index(SOON).await.unwrap_err();
    assert!(matches!(error, ConnectError::Unreachable { .. }), "{error}");
}

/// Otherwise the member's reply would come too late, and the caller would have to report an unknown
/// outcome that the member knows.
#[tokio::test]
async fn a_member_is_given_less_time_than_its_caller_has() {
    let (leader, client) = alone(Reply::Applied).await;
    let told = (TIMEOUT - Duration::from_secs(1)).as_millis() as u64;
    client.propose(COMMAND, TIMEOUT).await.unwrap();
    assert!(leader.told_ms() <= told, "{} ms", leader.told_ms());
    client.read_index(TIMEOUT).await.unwrap();
    assert!(leader.told_ms() <= told, "{} ms", leader.told_ms());
}

#[tokio::test]
async fn a_killed_leader_is_left_for_the_next_one_and_no_command_is_sent_twice() {
    let old = Member::start(1, Reply::Applied).await;
    let new = Member::start(2, Reply::Applied).await;
    let client = client(&[&old, &new]).await;
    client.propose(COMMAND, TIMEOUT).await.unwrap();
    old.kill().await;
    // The connection loss may be noticed before or after the command is sent. The result must be
    // correct in both cases.
    match client.propose(COMMAND, TIMEOUT).await {
        Ok(outcome) => assert_eq!(outcome, applied(1)),
        Err(error) => {
            assert!(error.may_have_happened(), "{error}");
            assert_eq!(new.proposals(), 0, "sent again although it may have happened");
            assert_eq!(client.propose(COMMAND, TIMEOUT).await.unwrap(), applied(1));
        }
    }
    assert_eq!(new.proposals(), 1);
}

#[tokio::test]
async fn strangers_are_not_talked_to() {
    let other = Member::start_in([9; 16], 1, Reply::Applied).await;
    let wanting = ClientConfig { cluster_id: Some(CLUSTER.into()), ..config(&[&other.address]) };
    let error = Client::connect(wanting, SOON).await.unwrap_err();
    assert!(matches!(error, ConnectError::Unreachable { .. }), "{error}");

    let ours = Member::start(2, Reply::NotLeader(other.address.clone())).await;
    let client = client(&[&ours]).await;
    let error = client.propose(COMMAND, SOON).await.unwrap_err();
    assert!(matches!(error, ProposeError::NoLeader { .. }), "{error}");
    let nameless = Member::start(0, Reply::Applied).await;
    let error = Client::connect(config(&[&nameless.address]), SOON).await.unwrap_err();
    assert!(error.to_string().contains("which node"), "{error}");
    assert_eq!(other.proposals() + nameless.proposals(), 0);
}

#[tokio::test]
async fn nobody_there_is_said_before_the_deadline_is_long_over() {
    let dead = dead_address().await;
    let start = Instant::now();
    let error = Client::connect(config(&[&dead]), SOON).await.unwrap_err();
    assert!(
        matches!(&error, ConnectError::Unreachable { detail } if detail.contains(&dead)),
        "{error}"
    );
    assert!(start.elapsed() < TIMEOUT);
}

#[tokio::test]
async fn the_addresses_that_worked_are_kept_for_the_next_start() {
    let directory = tempfile::tempdir().unwrap();
    let leader = Member::start(2, Reply::Applied).await;
    let follower = Member::start(1, Reply::NotLeader(leader.address.clone())).await;
    let mut first = config(&[&follower.address]);
    first.discovery.cache_file = Some(directory.path().join("addresses.json"));
    let mut second = first.clone();
    second.discovery.static_list.clear();
    let client = Client::connect(first, TIMEOUT).await.unwrap();
    client.propose(COMMAND, TIMEOUT).await.unwrap();
    follower.kill().await;
    let client = Client::connect(second, TIMEOUT).await.unwrap();
    client.propose(COMMAND, TIMEOUT).await.unwrap();
    assert_eq!(leader.proposals(), 2);
}

#[tokio::test]
async fn a_hundred_calls_at_once_share_one_connection() {
    let (leader, client) = alone(Reply::Applied).await;
    let mut calls = tokio::task::JoinSet::new();
    for _ in 0..100 {
        let client = client.clone();
        calls.spawn(async move { client.propose(COMMAND, TIMEOUT).await });
    }
    let outcomes = calls.join_all().await;
    assert!(outcomes.iter().all(Result::is_ok), "{outcomes:?}");
    assert_eq!((leader.proposals(), leader.hellos()), (100, 1));
}

#[tokio::test]
async fn replies_find_their_commands_whatever_their_order() {
    let (leader, client) = alone(Reply::Applied).await;
    let commands: Vec<Bytes> = (0..1000).map(|n| Bytes::from(format!("command {n}"))).collect();
    let outcomes = client.propose_batch(commands.clone(), TIMEOUT).await;
    let replies: Vec<Bytes> = outcomes.into_iter().map(|outcome| outcome.unwrap().reply).collect();
    assert!(replies == commands, "a reply is another command's");
    assert!(leader.commands() == commands, "they were not sent in their order");
}

#[tokio::test]
async fn a_stream_of_commands_is_taken_no_faster_than_it_is_answered() {
    let (_silent, client) = alone(Reply::Never).await;
    let taken = AtomicUsize::new(0);
    let commands = stream::repeat_with(|| {
        taken.fetch_add(1, Ordering::SeqCst);
        COMMAND
    });
    let mut outcomes = std::pin::pin!(client.propose_stream(commands, SOON));
    let first = outcomes.next().await.unwrap();
    assert!(first.unwrap_err().may_have_happened());
    assert!(taken.load(Ordering::SeqCst) <= 4097, "{taken:?}");
}

#[tokio::test]
async fn a_command_of_a_session_is_sent_again_under_its_number_until_it_is_answered() {
    let (lossy, client) = alone(Reply::Applied).await;
    let session = client.open_session(TIMEOUT).await.unwrap();
    lossy.now(Reply::Status(Code::Unavailable));
    let proposing = tokio::spawn({
        let session = session.clone();
        async move { session.propose(COMMAND, TIMEOUT).await }
    });
    lossy.proposed(3).await;
    lossy.now(Reply::Applied);
    assert_eq!(proposing.await.unwrap().unwrap().reply, COMMAND);
    session.propose(COMMAND, TIMEOUT).await.unwrap();
    let stamps = lossy.stamps();
    assert!(stamps.iter().all(|stamp| *stamp.client_id == session.id()));
    let numbers: Vec<u64> = stamps.iter().map(|stamp| stamp.sequence).collect();
    assert_eq!((numbers.first(), numbers.last()), (Some(&0), Some(&2)));
    let between = &numbers[1..numbers.len() - 1];
    // The third attempt may already succeed, because it is counted before its reply is chosen.
    assert!(between.len() >= 2 && between.iter().all(|number| *number == 1), "{numbers:?}");
    assert_eq!(stamps.last().unwrap().lowest_unacknowledged, 2);
    assert_eq!(session.next_sequence(), 3);
    assert_eq!(lossy.commands(), [Bytes::new(), COMMAND, COMMAND]);
}

#[tokio::test]
async fn a_session_goes_on_where_its_owner_ended() {
    let (leader, client) = alone(Reply::Applied).await;
    let session = client.open_session_as([5; 16], TIMEOUT).await.unwrap();
    session.propose(COMMAND, TIMEOUT).await.unwrap();
    let next = session.next_sequence();
    drop(session);
    client.resume_session([5; 16].into(), next).propose(COMMAND, TIMEOUT).await.unwrap();
    let numbers: Vec<u64> = leader.stamps().iter().map(|stamp| stamp.sequence).collect();
    assert_eq!(numbers, [0, 1, 2]);
}

#[tokio::test]
async fn a_session_that_expired_is_told_and_that_of_somebody_before_may_have_had_the_command() {
    let (leader, client) = alone(Reply::Applied).await;
    let named = client.open_session_as("a name", TIMEOUT).await.unwrap();
    leader.now(Reply::Refused(Reason::SessionExpired));
    for (session, proposed) in [(&named, false), (&client.resume_session([5; 16].into(), 7), true)]
    {
        let error = session.propose(COMMAND, TIMEOUT).await.unwrap_err();
        assert!(matches!(error, ProposeError::SessionExpired { .. }), "{error}");
        assert_eq!(error.may_have_happened(), proposed);
    }
}

#[tokio::test]
async fn a_session_that_the_cluster_forgot_is_opened_anew_once_for_all_its_commands() {
    let (leader, client) = alone(Reply::Applied).await;
    let session = client.open_session(TIMEOUT).await.unwrap();
    let (old, commands) = (session.id(), 20);
    session.propose(COMMAND, TIMEOUT).await.unwrap();
    leader.forget(*old.as_bytes());
    let proposed = (0..commands).map(|_| session.propose(COMMAND, TIMEOUT));
    for outcome in futures_util::future::join_all(proposed).await {
        outcome.unwrap();
    }
    assert_ne!(session.id(), old);
    let (was, stamps): (Vec<_>, Vec<_>) =
        leader.stamps().into_iter().partition(|stamp| *stamp.client_id == old);
    assert!(was.len() <= 2 + commands, "{was:?}");
    assert!(stamps.iter().all(|stamp| *stamp.client_id == session.id()), "{stamps:?}");
    let mut numbers: Vec<u64> = stamps.iter().map(|stamp| stamp.sequence).collect();
    numbers.sort_unstable();
    // The session is opened once; the commands then keep their numbers.
    assert!(numbers.into_iter().eq((0..1).chain(2..2 + commands as u64)));
    assert_eq!(leader.commands().len(), 3 + commands, "each is applied once");
}

#[tokio::test]
async fn what_may_have_happened_in_a_forgotten_session_is_not_proposed_in_the_next() {
    let (leader, client) = alone(Reply::Applied).await;
    let session = client.open_session(TIMEOUT).await.unwrap();
    leader.now(Reply::Status(Code::Unavailable));
    let proposing = tokio::spawn({
        let session = session.clone();
        async move { session.propose("perhaps", TIMEOUT).await }
    });
    leader.proposed(2).await;
    leader.forget(*session.id().as_bytes());
    leader.now(Reply::Applied);
    let error = proposing.await.unwrap().unwrap_err();
    assert!(matches!(error, ProposeError::SessionExpired { proposed: true }), "{error}");
    assert!(!leader.commands().contains(&"perhaps".into()));
    session.propose(COMMAND, TIMEOUT).await.unwrap();
}

#[tokio::test]
async fn a_refusal_does_not_deny_that_an_earlier_attempt_may_have_succeeded() {
    for refusal in [Reason::VersionNotReadable, Reason::TooLarge] {
        let (leader, client) = alone(Reply::Applied).await;
        let session = client.open_session(TIMEOUT).await.unwrap();
        leader.now(Reply::Status(Code::Unavailable));
        let proposing = tokio::spawn({
            let session = session.clone();
            async move { session.propose(COMMAND, TIMEOUT).await }
        });
        leader.proposed(3).await;
        leader.now(Reply::Refused(refusal));
        let error = proposing.await.unwrap().unwrap_err();
        assert!(error.may_have_happened(), "{error}");
        // Without an earlier attempt, the refusal is certain.
        let error = session.propose(COMMAND, TIMEOUT).await.unwrap_err();
        assert!(!error.may_have_happened(), "{error}");
    }
}

#[tokio::test]
async fn a_session_whose_leader_never_answers_costs_the_deadline() {
    let (_silent, client) = alone(Reply::Never).await;
    let session = client.resume_session([5; 16].into(), 1);
    let error = session.propose(COMMAND, SOON).await.unwrap_err();
    assert!(error.may_have_happened(), "{error}");
}
