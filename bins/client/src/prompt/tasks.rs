//! Tasks that result from typed lines.
//!
//! Some of them must first ask managers, which may be unreachable. Only later tasks about the same
//! person wait for them.

use std::collections::{HashMap, HashSet, VecDeque};

use futures_util::StreamExt;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use peer_messaging::{Message, MessageId};
use telegraph_interface::commands::arguments::MessageRef;
use telegraph_interface::commands::entry::{Queue, Traits};
use telegraph_interface::commands::messages::Outgoing;
use telegraph_interface::commands::{Request, Response, perform};
use telegraph_proto::account::Username;
use telegraph_sdk::client::Client;
use telegraph_sdk::error::ClientError;

/// Maximum number of waiting tasks. Further lines stay in the queue of the input.
const MAX_QUEUED: usize = 100;
/// Maximum number of tasks that run at a time.
const MAX_ACTIVE: usize = 16;

/// Task that results from a typed line.
#[derive(Debug, Clone)]
pub(crate) enum Task {
    /// Puts a message into the outbox.
    Send { to: Username, text: String, reply: Option<MessageRef> },
    /// Checks whether a user has this name.
    Lookup(Username),
    /// Performs the request of another command.
    Perform(Request),
}

/// Result of a successful task.
#[derive(Debug)]
pub(crate) enum TaskOutput {
    /// Id of a message that is now in the outbox. The message is included if sent messages are
    /// shown.
    Queued(MessageId, Option<Box<Message>>),
    UserExists,
    Response(Box<Response>),
}

type TaskResult = (Task, Result<TaskOutput, ClientError>);

/// Queue of tasks. Tasks about the same person run one after the other.
///
/// - `futures` has one future for each entry of `active`, whose key is the subject of its task.
pub(crate) struct TaskQueue {
    client: Client,
    loads_sent: bool,
    queued: VecDeque<Task>,
    active: HashMap<String, Task>,
    futures: FuturesUnordered<BoxFuture<'static, TaskResult>>,
}

impl TaskQueue {
    /// Creates an empty queue. With `loads_sent`, messages are read back once they are in the
    /// outbox.
    pub(crate) fn new(client: Client, loads_sent: bool) -> Self {
        let (queued, active) = (VecDeque::new(), HashMap::new());
        Self { client, loads_sent, queued, active, futures: FuturesUnordered::new() }
    }

    /// Adds a task. It runs after all earlier tasks about the same person.
    pub(crate) fn add(&mut self, task: Task) {
        self.queued.push_back(task);
        self.start();
    }

    /// Returns `true` if more tasks may be added.
    pub(crate) fn has_room(&self) -> bool {
        self.queued.len() < MAX_QUEUED
    }

    /// Returns the next task that has succeeded or failed, or `None` if no task is running. No
    /// result is lost if the caller drops the future.
    pub(crate) async fn next(&mut self) -> Option<TaskResult> {
        let (task, outcome) = self.futures.next().await?;
        self.active.remove(task.subject());
        self.start();
        Some((task, outcome))
    }

    /// Returns the running tasks.
    pub(crate) fn active(&self) -> impl Iterator<Item = &Task> {
        self.active.values()
    }

    /// Cancels all tasks. Returns them, each with whether it was started. The started ones are
    /// first.
    pub(crate) fn cancel(&mut self) -> Vec<(Task, bool)> {
        self.futures.clear();
        let begun = self.active.drain().map(|(_, task)| (task, true));
        begun.chain(self.queued.drain(..).map(|task| (task, false))).collect()
    }

    fn start(&mut self) {
        let mut passed: HashSet<String> = HashSet::new();
        for task in std::mem::take(&mut self.queued) {
            let subject = task.subject();
            let is_free = !self.active.contains_key(subject) && !passed.contains(subject);
            if is_free && self.active.len() < MAX_ACTIVE {
                self.active.insert(subject.to_owned(), task.clone());
                self.futures.push(Box::pin(perform_task(
                    self.client.clone(),
                    task,
                    self.loads_sent,
                )));
            } else {
                passed.insert(subject.to_owned());
                self.queued.push_back(task);
            }
        }
    }
}

impl Task {
    pub(crate) fn is_long(&self) -> bool {
        matches!(self, Self::Perform(request) if request.traits().is_long)
    }

    /// Returns the person that the task is about, or otherwise a word that is not a valid username.
    fn subject(&self) -> &str {
        match self {
            Self::Send { to: who, .. } | Self::Lookup(who) => who.as_str(),
            Self::Perform(request) => match request.traits() {
                Traits { queue: Queue::User, user: Some(who), .. } => who,
                Traits { queue: Queue::Managers, .. } => "(managers)",
                Traits { is_long: true, .. } => "(disk)",
                _ => "(store)",
            },
        }
    }
}

async fn perform_task(client: Client, task: Task, loads_sent: bool) -> TaskResult {
    let outcome = match &task {
        Task::Send { to, text, reply } => {
            let (to, text, reply) = (to.to_string(), text.clone(), reply.clone());
            send(&client, Outgoing { to, text, reply, ..Outgoing::default() }, loads_sent).await
        }
        Task::Lookup(who) => {
            client.internal().expect_user(who).await.map(|_| TaskOutput::UserExists)
        }
        Task::Perform(request) => {
            perform(&client, request.clone()).await.map(|it| TaskOutput::Response(it.into()))
        }
    };
    (task, outcome)
}

async fn send(
    client: &Client,
    outgoing: Outgoing,
    loads_sent: bool,
) -> Result<TaskOutput, ClientError> {
    let id = MessageId::generate();
    perform(client, Request::Send(Outgoing { id: Some(id.to_string()), ..outgoing })).await?;
    // The message will be sent even if it cannot be read back.
    let message = if loads_sent { client.own_message(id).await.ok().map(Box::new) } else { None };
    Ok(TaskOutput::Queued(id, message))
}
