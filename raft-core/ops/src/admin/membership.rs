//! Changes of the members and of the leader. Only the leader can make them; other nodes pass
//! them on.

use std::time::Duration;

use raft_core::Node;
use raft_core::error::{ChangeError, OperatorError};
use raft_core::membership::{self, Members, NodeId, QuorumHealth};
use telegraph_proto::admin::admin_service_client::AdminServiceClient;
use telegraph_proto::admin::change_request::Change;
use telegraph_proto::admin::{ChangeReply, ChangeRequest, Member, NewMember, Quorum, Replacement};
use tokio::time::{Instant, sleep, timeout};
use tonic::transport::Channel;
use tonic::{Code, Response, Status};

use crate::admin::status::{member_of, own_identity};
use crate::program::Program;

/// Maximum time for a change: a new member may have to receive a large state first.
const TIMEOUT_MAX: Duration = Duration::from_secs(600);

/// Time beyond that for the leader's answer: over twice the highest `--max-round-trip`.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

/// Pause before the leader is looked for again, for example after it has handed over to be removed.
const LEADER_PAUSE: Duration = Duration::from_millis(100);

/// Makes a change on the leader, wherever that is. If the leader is lost meanwhile, the next one is
/// asked to make the same change, which is a success if it was made.
pub(crate) async fn change_anywhere(
    node: &Node,
    program: Program,
    mut request: ChangeRequest,
) -> Result<ChangeReply, Status> {
    let deadline = Instant::now() + timeout_of(&request);
    request.caller = Some(own_identity(node));
    let before = node.members();
    request.change = request.change.map(|change| by_id(&before, change)).transpose()?;
    // Whether an attempt without an answer may have made the change.
    let mut may_be_made = false;
    loop {
        let left = deadline.saturating_duration_since(Instant::now());
        request.timeout_ms = u32::try_from(left.as_millis()).unwrap_or(u32::MAX);
        let changed = match node.status().leader {
            Some(leader) => match node.channel(leader) {
                None => change_as_leader(node, program, &request).await,
                Some(channel) => pass_on(channel, request.clone()).await,
            },
            None => Err(Status::aborted("no leader is known")),
        };
        match changed {
            Err(status)
                if may_succeed_later(&status) && Instant::now() + LEADER_PAUSE < deadline =>
            {
                may_be_made |= status.code() == Code::Unknown;
                sleep(LEADER_PAUSE).await;
            }
            done => {
                let mut reply = with_name(&before, done?);
                reply.is_unchanged &= !may_be_made;
                return Ok(reply);
            }
        }
    }
}

/// Returns the command of a change and its subject, for the audit log.
pub fn describe(change: &Change) -> (&'static str, String) {
    match change {
        Change::Add(NewMember { node_id, address, service_address }) => {
            ("member add", format!("{node_id}={address}/{service_address}"))
        }
        Change::Promote(given) => ("member promote", given.clone()),
        Change::Replace(Replacement { old, new }) => ("member replace", format!("{old} {new}")),
        Change::PassVote(Replacement { old, new }) => ("pass vote", format!("{old} {new}")),
        Change::Remove(given) => ("member remove", given.clone()),
        Change::Transfer(given) => ("transfer", given.clone()),
    }
}

/// Adds the name of a member that had left already when the leader was asked again.
fn with_name(before: &Members, mut reply: ChangeReply) -> ChangeReply {
    let member = reply.member.as_mut().filter(|member| member.name.is_empty());
    if let Some(member) = member
        && let Some(known) = before.get(member.node_id)
    {
        member.name.clone_from(&known.member.name);
    }
    reply
}

/// Returns `true` if another attempt may succeed: the node that was asked does not lead, cannot
/// make the change now, or has not said whether it did.
fn may_succeed_later(status: &Status) -> bool {
    matches!(status.code(), Code::Aborted | Code::Unavailable | Code::Unknown)
}

/// Names members by their ids, which still mean the same when the change was made. Fails if a name
/// could mean two members.
fn by_id(members: &Members, change: Change) -> Result<Change, Status> {
    let id = |given: String| match find(members, &given) {
        Ok(member) => Ok(member.node_id.to_string()),
        // The leader may know more.
        Err(status) if status.code() == Code::NotFound => Ok(given),
        Err(status) => Err(status),
    };
    Ok(match change {
        Change::Promote(given) => Change::Promote(id(given)?),
        Change::Remove(given) => Change::Remove(id(given)?),
        Change::Replace(Replacement { old, new }) => {
            Change::Replace(Replacement { old: id(old)?, new: id(new)? })
        }
        Change::Transfer(given) if !given.is_empty() => Change::Transfer(id(given)?),
        other => other,
    })
}

/// Has the leader make a change. The leader ends it at its timeout.
async fn pass_on(leader: Channel, request: ChangeRequest) -> Result<ChangeReply, Status> {
    let limit = timeout_of(&request) + ANSWER_TIMEOUT;
    let mut client = AdminServiceClient::new(leader);
    let made = timeout(limit, client.change(request)).await;
    let late = |_| {
        Status::unknown(
            "the leader does not answer: the change may have been made; check `member list`",
        )
    };
    made.map_err(late)?.map(Response::into_inner)
}

/// Makes a change, or describes its effect, as leader. Fails with [`Code::Aborted`] if this node
/// does not lead.
pub(crate) async fn change_as_leader(
    node: &Node,
    program: Program,
    request: &ChangeRequest,
) -> Result<ChangeReply, Status> {
    let change = request.change.as_ref();
    let change = change.ok_or_else(|| {
        Status::invalid_argument(
            "the request names no membership change; this is a bug in the calling program",
        )
    })?;
    let before = node.internal().quorum_after(None, None).map_err(refused)?;
    let planned = Planned::new(&node.members(), node.status().node_id, change)?;
    let after = node.internal().quorum_after(planned.leaving, planned.joining).map_err(refused)?;
    let mut member = planned.member.clone();
    if !request.dry_run && !planned.is_done {
        member =
            make(node, program, &planned, change, timeout_of(request)).await?.unwrap_or(member);
    }
    Ok(ChangeReply {
        member: Some(member),
        before: Some(quorum(before)),
        after: Some(quorum(after)),
        cluster_id: node.cluster_id().as_bytes().to_vec(),
        is_unchanged: request.dry_run || planned.is_done,
    })
}

/// A change whose members were found.
struct Planned {
    /// Member that the change is about.
    member: Member,
    /// Member that leaves for it, if it replaces one.
    replaced: Option<NodeId>,
    /// Voter that loses its vote.
    leaving: Option<NodeId>,
    /// Member that gets a vote.
    joining: Option<NodeId>,
    /// Whether the members are like this already.
    is_done: bool,
}

impl Planned {
    /// Finds the members of a change that `leader` is to make. Fails if it could not be made with
    /// them.
    #[expect(clippy::too_many_lines, reason = "older than this check")]
    fn new(members: &Members, leader: NodeId, change: &Change) -> Result<Planned, Status> {
        let voter = |id| Some(id).filter(|id| members.is_voter(*id));
        let plain = |member: Member| Planned {
            member,
            replaced: None,
            leaving: None,
            joining: None,
            is_done: false,
        };
        let removed = |given: &str| given.parse().ok().filter(|id| members.removed.contains(id));
        let find = |given: &str| find_by_id(members, given);
        let impossible = |why: String| Err(Status::failed_precondition(why));
        Ok(match change {
            Change::Add(NewMember { node_id, .. }) if members.removed.contains(node_id) => {
                return impossible(format!("{node_id} was removed forever: choose a new node id"));
            }
            Change::Add(new) => {
                let is_done = members.get(new.node_id).is_some_and(|known| {
                    // A node that has answered announces its address for clients itself.
                    let is_served = known.incarnation.is_some()
                        || known.member.service_address == new.service_address;
                    known.member.address == new.address && is_served
                });
                let member = Member {
                    node_id: new.node_id,
                    address: new.address.clone(),
                    service_address: new.service_address.clone(),
                    ..Member::default()
                };
                Planned { is_done, ..plain(member) }
            }
            Change::Promote(given) => {
                let member = find(given)?;
                let (joining, is_done) = (Some(member.node_id), member.is_voter);
                Planned { joining, is_done, ..plain(member) }
            }
            Change::Replace(Replacement { old, new }) if removed(old).is_some() => {
                let member = find(new)?;
                if !member.is_voter {
                    let why = format!("{old} was removed, but {new} has no vote: promote {new}");
                    return impossible(why);
                }
                Planned { is_done: true, ..plain(member) }
            }
            Change::Replace(Replacement { old, new }) => {
                let (old, member) = (find(old)?, find(new)?);
                let new = name(&member);
                if old.node_id == member.node_id {
                    return impossible(format!("{new} cannot take its own place"));
                }
                if old.is_voter && member.is_voter {
                    // Both vote between the steps of an earlier attempt at this very change.
                    if members.changing {
                        return Err(Status::aborted(
                            "a membership change is under way; retry later",
                        ));
                    }
                    let why = "already has a vote of its own: remove the old member instead";
                    return impossible(format!("{new} {why}"));
                }
                let leaving = voter(old.node_id);
                let joining = leaving.map(|_| member.node_id);
                Planned { replaced: Some(old.node_id), leaving, joining, ..plain(member) }
            }
            Change::PassVote(Replacement { old, new }) => {
                let member = find(new)?;
                let leaving = Some(find(old)?.node_id);
                Planned { leaving, joining: Some(member.node_id), ..plain(member) }
            }
            Change::Remove(given) if let Some(node_id) = removed(given) => {
                Planned { is_done: true, ..plain(Member { node_id, ..Member::default() }) }
            }
            Change::Remove(given) => {
                let member = find(given)?;
                Planned { leaving: voter(member.node_id), ..plain(member) }
            }
            Change::Transfer(given) if given.is_empty() => plain(Member::default()),
            Change::Transfer(given) => {
                let member = find(given)?;
                if !member.is_voter {
                    return impossible(format!("{} has no vote: promote it first", name(&member)));
                }
                Planned { is_done: member.node_id == leader, ..plain(member) }
            }
        })
    }
}

/// Makes the change. Returns the new leader, if that is what changes.
async fn make(
    node: &Node,
    program: Program,
    planned: &Planned,
    change: &Change,
    timeout: Duration,
) -> Result<Option<Member>, Status> {
    let id = planned.member.node_id;
    let changed = match change {
        Change::Add(new) => {
            let member = membership::Member {
                id,
                address: new.address.clone(),
                service_address: new.service_address.clone(),
                ..membership::Member::default()
            };
            node.add_learner(member, timeout).await
        }
        Change::Promote(_) => node.promote(id, timeout).await,
        Change::Replace(_) => node.replace(planned.replaced.unwrap_or_default(), id, timeout).await,
        Change::PassVote(_) => {
            node.internal().pass_vote(planned.leaving.unwrap_or_default(), id, timeout).await
        }
        Change::Remove(_) => node.remove(id, timeout).await,
        Change::Transfer(_) => return transfer(node, program, id).await.map(Some),
    };
    changed.map_err(refused)?;
    Ok(None)
}

/// Transfers leadership to a voter, or with id 0 to the best one, and returns the new leader.
async fn transfer(node: &Node, program: Program, to: NodeId) -> Result<Member, Status> {
    let transferred = node.transfer_leadership(Some(to).filter(|id| *id != 0)).await;
    let leader = transferred.map_err(|error| match error {
        OperatorError::NotLeader { .. } => Status::aborted(error.to_string()),
        OperatorError::Timeout => Status::unknown(error.to_string()),
        _ => Status::failed_precondition(error.to_string()),
    })?;
    let members = node.members();
    if to != 0 && leader != to {
        let instead = members.get(leader).map(|record| name(&member_of(&record.member, true)));
        let instead = instead.unwrap_or_else(|| leader.to_string());
        return Err(Status::failed_precondition(format!(
            "the chosen member could not take over in time, and {instead} leads now. The \
             chosen member's disk or machine may be slow: see `{} doctor` there",
            program.invocation()
        )));
    }
    let found = members.get(leader).map(|record| member_of(&record.member, true));
    Ok(found.unwrap_or(Member { node_id: leader, ..Member::default() }))
}

/// Returns the name of a node, or its id if it has none.
pub fn name(member: &Member) -> String {
    if member.name.is_empty() { member.node_id.to_string() } else { member.name.clone() }
}

/// Finds a member by its id or, if there is none with this id, by its name.
fn find_by_id(members: &Members, given: &str) -> Result<Member, Status> {
    match given.parse().ok().and_then(|id| members.get(id)) {
        Some(record) => Ok(member_of(&record.member, members.is_voter(record.member.id))),
        None => find(members, given),
    }
}

/// Finds a member by its name or id. Fails if that could mean two members.
fn find(members: &Members, given: &str) -> Result<Member, Status> {
    let id: Option<NodeId> = given.parse().ok();
    let matches = |member: &&membership::Member| member.name == given || Some(member.id) == id;
    let mut found = members.iter().map(|record| &record.member).filter(matches);
    match (found.next(), found.next()) {
        (Some(member), None) => Ok(member_of(member, members.is_voter(member.id))),
        (Some(one), Some(other)) => Err(Status::invalid_argument(format!(
            "{given:?} is the name of two members: give the id, {} or {}",
            one.id, other.id
        ))),
        (None, _) => {
            let all = members.iter().map(|record| match record.member.name.as_str() {
                "" => record.member.id.to_string(),
                name => name.to_owned(),
            });
            let all = all.collect::<Vec<_>>().join(", ");
            Err(Status::not_found(format!("{given:?} is no member; there are {all}")))
        }
    }
}

fn timeout_of(request: &ChangeRequest) -> Duration {
    Duration::from_millis(request.timeout_ms.into()).min(TIMEOUT_MAX)
}

fn quorum(health: QuorumHealth) -> Quorum {
    let count = |of: usize| u32::try_from(of).unwrap_or(u32::MAX);
    Quorum { voters: count(health.voters), answering: count(health.answering) }
}

fn refused(error: ChangeError) -> Status {
    let text = error.to_string();
    match error {
        ChangeError::NotLeader { .. } => Status::aborted(text),
        ChangeError::NotNow | ChangeError::Busy => Status::unavailable(text),
        ChangeError::Unknown => Status::unknown(text),
        _ => Status::failed_precondition(text),
    }
}
