//! A propose stream carries commands to one member. A separate call per command would cost twenty
//! times as much as a place in a long-lived stream.
//!
//! One task owns the stream. It opens the stream when there is a command to send, puts the commands
//! that have gathered in the meantime into one message, and assigns the replies by their tags. When
//! the stream breaks, commands sent on it have an unknown outcome. The others are returned as not
//! processed, so that their callers can look for the current leader.

use std::collections::{HashMap, VecDeque};
use std::pin::pin;
use std::sync::{Arc, Mutex, PoisonError};

use prost::Message as _;
use telegraph_proto::raft;
use telegraph_proto::raft::raft_service_client::RaftServiceClient;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, timeout_at};
use tokio_stream::wrappers::ReceiverStream;
use tonic::Streaming;
use tonic::transport::Channel;

use crate::allowance::allowance_ms;
use crate::error::ProposeError;
use crate::rpc::propose::Patience;
use crate::rpc::reply::{CallResult, NotProcessed, read_reply};
use crate::rpc::status::{explain, was_not_sent};

/// Maximum number of commands in flight on a stream; as many others wait in the queue, and further
/// callers wait for a place in it. This is the default of `Config::max_pending_proposals`, beyond
/// which the leader refuses commands, and allows sixty thousand commands a second at a latency of a
/// quarter of a second.
pub const WINDOW: usize = 16_384;

/// Maximum number of commands in a message, enough to amortise its cost.
pub const MESSAGE_COMMANDS: usize = 1024;

/// Maximum size of the commands in a message, in bytes. A larger command is sent alone.
pub const MESSAGE_BYTES: usize = 1 << 20;

/// Messages queued for the connection: one being written and one behind it. Further commands gather
/// in this module instead.
const OUTBOX: usize = 2;

/// Service of a member, and the caller's identity for the first message of a stream to it.
pub type Target = (RaftServiceClient<Channel>, raft::Caller);

/// Time at which the member last said that it leads and still works on the commands sent to it.
type LastSign = Arc<Mutex<Option<Instant>>>;

type Requests = mpsc::Sender<raft::ProposeStreamRequest>;
type Replies = Streaming<raft::ProposeStreamReply>;

/// Sends commands to one member. Cheap to clone; clones share the stream.
#[derive(Clone, Debug)]
pub struct ProposeStream {
    queue: mpsc::Sender<QueuedCommand>,
    last_sign: LastSign,
}

/// A command whose caller waits for the answer.
#[derive(Debug)]
struct QueuedCommand {
    command: raft::Command,
    deadline: Instant,
    /// Notified when the command is sent. Fails if the caller has given up before.
    sending: oneshot::Sender<()>,
    answer: oneshot::Sender<CallResult>,
}

/// A sent command, as far as its reply needs it.
struct SentCommand {
    bytes: usize,
    version: u32,
    answer: oneshot::Sender<CallResult>,
}

type SentCommands = HashMap<u64, SentCommand>;

impl ProposeStream {
    /// Creates a stream, and the task that serves it until all handles are dropped. `target` is
    /// called each time the stream is opened, and returns `None` if the member is unknown.
    pub fn new<T>(target: T) -> (ProposeStream, impl Future<Output = ()> + Send + use<T>)
    where
        T: Fn() -> Option<Target> + Send + Sync + 'static,
    {
        let (queue, commands) = mpsc::channel(WINDOW);
        let last_sign = Arc::new(Mutex::new(None));
        let stream = ProposeStream { queue, last_sign: Arc::clone(&last_sign) };
        let task =
            StreamTask { target, commands, waiting: VecDeque::new(), next_tag: 0, last_sign };
        (stream, task.run())
    }

    /// Returns whether the task has ended, so that no command can be sent any more.
    #[must_use]
    pub fn is_closed(&self) -> bool {
        self.queue.is_closed()
    }

    /// Sends a command and waits for its outcome until the deadline. Cancel safe: a command that
    /// was not sent when the future is dropped will never be.
    pub async fn propose(&self, command: raft::Command, deadline: Instant) -> CallResult {
        self.propose_with(command, Patience::until(deadline)).await
    }

    /// The same, but it also ends if the member has been silent for too long.
    pub async fn propose_with(&self, command: raft::Command, patience: Patience) -> CallResult {
        let (sending, mut sent) = oneshot::channel();
        let (answer, answered) = oneshot::channel();
        let queued = QueuedCommand { command, deadline: patience.deadline, sending, answer };
        let mut carried = pin!(async {
            // If this fails, `answered` does as well.
            let _ = self.queue.send(queued).await;
            answered.await.ok()
        });

        let mut until = patience.after(Instant::now());
        let detail = loop {
            match timeout_at(until, &mut carried).await {
                Ok(Some(answer)) => return answer,
                Ok(None) => break "the connection was abandoned",
                Err(_) => {}
            }
            let last_sign = *self.last_sign.lock().unwrap_or_else(PoisonError::into_inner);
            match last_sign.map(|at| patience.after(at)) {
                Some(later) if later > until => until = later,
                _ => break "there was no reply before the deadline",
            }
        };

        // From here on the command cannot be sent.
        sent.close();
        unanswered(sent.try_recv().is_ok(), detail)
    }
}

/// Task that owns the stream.
struct StreamTask<T> {
    target: T,
    commands: mpsc::Receiver<QueuedCommand>,
    /// Commands taken from the queue and not sent yet, at most those of one message.
    waiting: VecDeque<QueuedCommand>,
    next_tag: u64,
    last_sign: LastSign,
}

impl<T: Fn() -> Option<Target>> StreamTask<T> {
    async fn run(mut self) {
        while let Some(queued) = self.commands.recv().await {
            self.waiting.push_back(queued);
            let mut sent = SentCommands::new();
            let first = self.next_message(&mut sent);
            if sent.is_empty() {
                continue;
            }
            let answer = match self.open(first).await {
                Ok((requests, replies)) => {
                    let detail = self.serve(requests, replies, &mut sent).await;
                    // The member has accepted the stream, so it may have read any message.
                    unanswered(true, detail)
                }
                Err(answer) => answer,
            };
            for (_, command) in sent {
                let _ = command.answer.send(answer.clone());
            }
            for queued in self.waiting.drain(..) {
                let _ = queued.answer.send(unanswered(false, "the stream has ended"));
            }
        }
    }

    /// Opens the stream with its first message. If this fails, returns the answer to the commands
    /// in that message.
    async fn open(
        &self,
        mut first: raft::ProposeStreamRequest,
    ) -> Result<(Requests, Replies), CallResult> {
        let target = (self.target)();
        let (mut service, caller) =
            target.ok_or_else(|| unanswered(false, "the member is not known"))?;
        first.caller = Some(caller);
        let (requests, outbox) = mpsc::channel(OUTBOX);
        requests.try_send(first).map_err(|error| unanswered(false, error.to_string()))?;
        match service.propose_stream(ReceiverStream::new(outbox)).await {
            Ok(replies) => Ok((requests, replies.into_inner())),
            Err(status) => Err(unanswered(!was_not_sent(&status), explain(&status))),
        }
    }

    /// Sends and receives until the stream ends or all handles are dropped, and returns the reason.
    /// `sent` contains the commands in flight: those that were sent and have no reply yet, at most
    /// [`WINDOW`].
    async fn serve(
        &mut self,
        requests: Requests,
        mut replies: Replies,
        sent: &mut SentCommands,
    ) -> String {
        let closed = "the connection was closed";
        loop {
            assert!(sent.len() <= WINDOW, "the window is kept");
            let has_room = sent.len() < WINDOW;
            tokio::select! {
                permit = requests.reserve(), if has_room && !self.waiting.is_empty() => {
                    let Ok(permit) = permit else { return closed.to_owned() };
                    let message = self.next_message(sent);
                    if !message.commands.is_empty() {
                        permit.send(message);
                    }
                }
                queued = self.commands.recv(), if has_room && self.waiting.is_empty() => {
                    match queued {
                        Some(queued) => self.waiting.push_back(queued),
                        None => return closed.to_owned(),
                    }
                }
                message = replies.message() => match message {
                    Ok(Some(message)) if message.replies.is_empty() => self.note_sign(),
                    Ok(Some(message)) => deliver(message, sent),
                    Ok(None) => return "the member ended the stream".to_owned(),
                    Err(status) => return explain(&status),
                },
            }
        }
    }

    /// Notes a sign of life. Replies do not count as one, because a deposed leader sends them too.
    fn note_sign(&self) {
        *self.last_sign.lock().unwrap_or_else(PoisonError::into_inner) = Some(Instant::now());
    }

    /// Creates a message from the waiting commands and further ones in the queue, within the limits
    /// of the window and of a message, and adds them to `sent`. Skips commands whose caller no
    /// longer waits.
    fn next_message(&mut self, sent: &mut SentCommands) -> raft::ProposeStreamRequest {
        while self.waiting.len() < MESSAGE_COMMANDS
            && let Ok(queued) = self.commands.try_recv()
        {
            self.waiting.push_back(queued);
        }
        let (mut commands, mut bytes) = (Vec::with_capacity(self.waiting.len()), 0_usize);
        let now = Instant::now();
        while commands.len() < MESSAGE_COMMANDS && sent.len() < WINDOW {
            let Some(next) = self.waiting.front() else { break };
            let length = next.command.encoded_len();
            if !commands.is_empty() && bytes.saturating_add(length) > MESSAGE_BYTES {
                break;
            }
            let Some(queued) = self.waiting.pop_front() else { break };
            let QueuedCommand { command, deadline, sending, answer } = queued;
            if sending.send(()).is_err() {
                continue;
            }
            bytes = bytes.saturating_add(length);
            let tag = self.next_tag;
            self.next_tag = tag.wrapping_add(1);
            let (bytes, version) = (command.payload.len(), command.version);
            sent.insert(tag, SentCommand { bytes, version, answer });
            let deadline_ms = allowance_ms(deadline.saturating_duration_since(now));
            commands.push(raft::TaggedCommand { tag, command: Some(command), deadline_ms });
        }
        raft::ProposeStreamRequest { caller: None, commands }
    }
}

/// Answer to a command without a reply. Its outcome is unknown if it was sent.
fn unanswered(sent: bool, detail: impl Into<String>) -> CallResult {
    match sent {
        true => Ok(Err(ProposeError::Timeout { detail: detail.into() })),
        false => Err(NotProcessed::Unavailable(detail.into())),
    }
}

/// Passes replies to their callers. Replies with an unknown tag are ignored.
fn deliver(message: raft::ProposeStreamReply, sent: &mut SentCommands) {
    for tagged in message.replies {
        let Some(SentCommand { bytes, version, answer }) = sent.remove(&tagged.tag) else {
            continue;
        };
        let reply = tagged.reply.and_then(|reply| reply.result);
        // The caller may no longer wait.
        let _ = answer.send(read_reply(reply, bytes, version));
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    type Caller = (oneshot::Receiver<()>, oneshot::Receiver<CallResult>);

    fn task() -> StreamTask<fn() -> Option<Target>> {
        let (_, commands) = mpsc::channel(1);
        let last_sign = LastSign::default();
        StreamTask { target: || None, commands, waiting: VecDeque::new(), next_tag: 7, last_sign }
    }

    fn queued(bytes: usize) -> (QueuedCommand, Caller) {
        let ((sending, sent), (answer, answered)) = (oneshot::channel(), oneshot::channel());
        let command = raft::Command { payload: vec![0; bytes].into(), ..Default::default() };
        let deadline = Instant::now() + Duration::from_secs(60);
        (QueuedCommand { command, deadline, sending, answer }, (sent, answered))
    }

    #[test]
    fn a_caller_that_gave_up_in_time_is_not_sent_and_one_that_did_not_knows_that_it_was() {
        let (mut task, mut sent) = (task(), SentCommands::new());
        let (given_up, (mut withdrawn, _answered)) = queued(1);
        let (waited_for, (mut sending, _answer)) = queued(1);
        withdrawn.close();
        task.waiting = VecDeque::from([given_up, waited_for]);
        assert_eq!(task.next_message(&mut sent).commands.len(), 1);
        assert!(sent.contains_key(&7) && task.waiting.is_empty());
        assert!(withdrawn.try_recv().is_err());
        sending.close();
        assert_eq!(sending.try_recv(), Ok(()));
    }

    #[test]
    fn a_message_is_bounded_and_a_command_larger_than_that_goes_alone() {
        let sizes = [600 << 10, 600 << 10, 8 << 20, 10, 10];
        let (mut task, mut sent) = (task(), SentCommands::new());
        let (commands, _callers): (_, Vec<_>) = sizes.into_iter().map(queued).unzip();
        task.waiting = commands;
        let mut counts = Vec::new();
        while !task.waiting.is_empty() {
            counts.push(task.next_message(&mut sent).commands.len());
        }
        assert_eq!(counts, [1, 1, 1, 2]);
    }

    #[test]
    fn the_window_is_kept() {
        let (mut task, mut sent) = (task(), SentCommands::new());
        let (commands, _callers): (_, Vec<_>) = (0..WINDOW + 5).map(|_| queued(0)).unzip();
        task.waiting = commands;
        loop {
            let next = task.next_message(&mut sent).commands.len();
            assert!(next <= MESSAGE_COMMANDS);
            if next == 0 {
                break;
            }
        }
        assert_eq!((sent.len(), task.waiting.len()), (WINDOW, 5));
    }

    #[test]
    fn answers_are_handed_out_by_tag_and_others_are_passed_over() {
        let (mut task, mut sent) = (task(), SentCommands::new());
        let (first, (_sending, mut answered)) = queued(1);
        task.waiting.push_back(first);
        task.next_message(&mut sent);
        let refused = raft::ProposalRefused { reason: 4, ..Default::default() };
        let result = Some(raft::propose_reply::Result::Refused(refused));
        let reply = |tag| raft::TaggedReply {
            tag,
            reply: Some(raft::ProposeReply { result: result.clone() }),
        };
        let replies = vec![reply(9), reply(7), reply(7)];
        deliver(raft::ProposeStreamReply { replies }, &mut sent);
        assert!(sent.is_empty());
        let answer = answered.try_recv().unwrap();
        assert!(matches!(answer, Ok(Err(ProposeError::Overloaded))), "{answer:?}");
    }

    #[tokio::test(start_paused = true)]
    async fn a_member_that_is_not_known_has_processed_nothing() {
        let (stream, task) = ProposeStream::new(|| None);
        tokio::spawn(task);
        let deadline = Instant::now() + Duration::from_secs(1);
        let answer = stream.propose(raft::Command::default(), deadline).await;
        assert!(matches!(answer, Err(NotProcessed::Unavailable(_))), "{answer:?}");
    }
}
