//! Delays commit notifications briefly, so that they can be sent together with entries.
//!
//! openraft announces a new commit index immediately, in a separate request. If a client writes one
//! command after another, these requests would be as frequent as those with entries, although the
//! next request with entries contains the same information.
//!
//! A member without readers also learns of commits less often than it gets entries. It then applies
//! them in batches, and its state machine's thread wakes up once for each.

use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use futures_util::{Stream, StreamExt as _};
use openraft::raft::AppendEntriesRequest;
use tokio::time::{Instant, Sleep, sleep_until};

use crate::consensus::adapter::types::{LogId, TypeConfig};

type Request = AppendEntriesRequest<TypeConfig>;

/// Delay of a commit notification. tokio's timer may add up to the same time again. The delay is
/// about the time in which a client sends its next command after the reply to the previous one. If
/// no command follows, the other members apply entries, and can serve reads of them, later by this
/// time.
const COMMIT_DELAY: Duration = Duration::from_millis(1);

/// The delay for a member without readers, while entries follow each other within that time.
const UNREAD_DELAY: Duration = Duration::from_millis(10);

/// Stream of requests to one member. A request without entries is delayed, and dropped if one with
/// entries follows. That one is later, so its commit index is not lower.
///
/// - A delayed request has no entries, and is sent before the stream ends.
/// - Entries are never delayed, only the commit index that comes with them.
#[derive(Debug)]
pub(crate) struct CommitDelay<S> {
    /// `None` once the input has ended.
    input: Option<S>,
    held: Option<Held>,
    timer: Pin<Box<Sleep>>,
    /// Whether anybody may wait on the member. A change also applies to a held request.
    pub(crate) has_readers: bool,
    /// Whether a notification that is ready at the next poll leaves without a delay.
    is_released: bool,
    /// Time of the last request with entries.
    last_entries: Option<Instant>,
    /// Whether that came soon enough after the one before to expect another.
    expects_entries: bool,
    /// The commit index that the member was last told, and when that was.
    told: Option<(Option<LogId>, Instant)>,
}

#[derive(Debug)]
struct Held {
    request: Request,
    since: Instant,
}

impl<S> CommitDelay<S> {
    pub(crate) fn new(input: S) -> CommitDelay<S> {
        CommitDelay {
            input: Some(input),
            held: None,
            timer: Box::pin(sleep_until(Instant::now())),
            has_readers: true,
            is_released: false,
            last_entries: None,
            expects_entries: false,
            told: None,
        }
    }

    /// Lets the notification leave that is held or ready now. Later ones are delayed as usual.
    pub(crate) fn release(&mut self) {
        self.is_released = true;
    }

    fn hold(&mut self, request: Request) {
        // The first time is kept, so that frequent requests are not delayed indefinitely.
        let since = self.held.as_ref().map_or_else(Instant::now, |held| held.since);
        self.held = Some(Held { request, since });
    }

    fn pass_entries(&mut self) {
        let now = Instant::now();
        self.expects_entries = self.last_entries.is_some_and(|last| now < last + UNREAD_DELAY);
        self.last_entries = Some(now);
        self.held = None;
    }

    /// Leaves the news of a commit out of a request with entries, if they are not committed yet.
    /// Their own commit then causes a further request, which also has this news. A member's first
    /// reader may thus wait for one more round.
    fn withhold_commit(&mut self, request: &mut Request) {
        let is_open = request.entries.last().map(|entry| entry.id) > request.leader_commit;
        match self.told {
            Some((commit, at)) if is_open && !self.has_readers && at.elapsed() < UNREAD_DELAY => {
                request.leader_commit = commit;
            }
            _ => self.told = Some((request.leader_commit, Instant::now())),
        }
    }

    fn delay(&self) -> Duration {
        if self.expects_entries && !self.has_readers { UNREAD_DELAY } else { COMMIT_DELAY }
    }
}

impl<S: Stream<Item = Request> + Unpin> Stream for CommitDelay<S> {
    type Item = Request;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Request>> {
        while let Some(input) = &mut self.input {
            match input.poll_next_unpin(context) {
                Poll::Ready(Some(request)) if request.entries.is_empty() => self.hold(request),
                Poll::Ready(Some(mut request)) => {
                    self.pass_entries();
                    self.withhold_commit(&mut request);
                    return Poll::Ready(Some(request));
                }
                Poll::Ready(None) => self.input = None,
                Poll::Pending => break,
            }
        }

        let is_released = std::mem::take(&mut self.is_released) && self.held.is_some();
        if self.input.is_some() && !is_released {
            let Some(held) = &self.held else { return Poll::Pending };
            let due = held.since + self.delay();
            if self.timer.deadline() != due {
                self.timer.as_mut().reset(due);
            }
            ready!(self.timer.as_mut().poll(context));
        }
        self.told = None;
        Poll::Ready(self.held.take().map(|held| held.request))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::consensus::adapter::types::{LogEntry, Payload, Vote, log_id};
    use futures_util::FutureExt as _;
    use openraft::entry::RaftEntry as _;
    use raft_core_wire::position::Position;
    use tokio::sync::mpsc;
    use tokio::time::advance;
    use tokio_stream::wrappers::UnboundedReceiverStream;

    /// Creates a request with the commit index `committed`, and with the entry `index` if it is
    /// set.
    fn request(committed: u64, index: Option<u64>) -> Request {
        let at = |index| log_id(Position { term: 1, index });
        let entries = index.map(|index| LogEntry::new(at(index), Payload::Blank));
        AppendEntriesRequest {
            vote: Vote::new_committed(1, 1),
            prev_log_id: None,
            leader_commit: Some(at(committed)),
            entries: entries.into_iter().collect(),
        }
    }

    fn commit_delay()
    -> (mpsc::UnboundedSender<Request>, CommitDelay<UnboundedReceiverStream<Request>>) {
        let (sender, input) = mpsc::unbounded_channel();
        (sender, CommitDelay::new(UnboundedReceiverStream::new(input)))
    }

    /// Returns the commit index and the number of entries of the next request, or `None` if none is
    /// ready.
    fn now(
        commit_delay: &mut CommitDelay<UnboundedReceiverStream<Request>>,
    ) -> Option<(u64, usize)> {
        commit_delay.next().now_or_never().map(said)
    }

    fn said(next: Option<Request>) -> (u64, usize) {
        let next = next.expect("there is more");
        (next.leader_commit.unwrap().index, next.entries.len())
    }

    #[tokio::test(start_paused = true)]
    async fn a_word_of_commit_alone_waits_and_then_goes() {
        let (sender, mut commit_delay) = commit_delay();
        sender.send(request(4, None)).unwrap();
        assert_eq!(now(&mut commit_delay), None);
        assert_eq!(said(commit_delay.next().await), (4, 0));
        assert_eq!(now(&mut commit_delay), None);
    }

    #[tokio::test(start_paused = true)]
    async fn a_word_of_commit_before_entries_goes_with_them() {
        let (sender, mut commit_delay) = commit_delay();
        sender.send(request(4, None)).unwrap();
        assert_eq!(now(&mut commit_delay), None);
        sender.send(request(5, Some(6))).unwrap();
        assert_eq!(now(&mut commit_delay), Some((5, 1)));
        advance(COMMIT_DELAY * 4).await;
        assert_eq!(now(&mut commit_delay), None);
    }

    #[tokio::test(start_paused = true)]
    async fn a_notice_waits_longer_only_without_readers_and_between_frequent_entries() {
        for (has_readers, gap, delay) in [
            (false, UNREAD_DELAY / 2, UNREAD_DELAY),
            (false, UNREAD_DELAY, COMMIT_DELAY),
            (true, UNREAD_DELAY / 2, COMMIT_DELAY),
        ] {
            let (sender, mut commit_delay) = commit_delay();
            commit_delay.has_readers = has_readers;
            for index in [5, 6] {
                advance(gap).await;
                sender.send(request(4, Some(index))).unwrap();
                assert_eq!(now(&mut commit_delay), Some((4, 1)));
            }

            let began = Instant::now();
            sender.send(request(6, None)).unwrap();
            assert_eq!(said(commit_delay.next().await), (6, 0));
            assert!((delay..=delay + Duration::from_millis(1)).contains(&began.elapsed()));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_member_without_readers_learns_of_commits_in_batches_and_always_of_the_last() {
        let (sender, mut commit_delay) = commit_delay();
        commit_delay.has_readers = false;
        let mut told = Vec::new();
        for index in 5..=10 {
            sender.send(request(index - 1, Some(index))).unwrap();
            told.push(now(&mut commit_delay).unwrap().0);
            advance(UNREAD_DELAY * 2 / 5).await;
        }
        assert_eq!(told, [4, 4, 4, 7, 7, 7]);

        sender.send(request(10, None)).unwrap();
        assert_eq!(said(commit_delay.next().await), (10, 0));
    }

    #[tokio::test(start_paused = true)]
    async fn nothing_is_withheld_from_readers_or_with_entries_that_are_committed() {
        for (has_readers, committed) in [(true, 5), (false, 6)] {
            let (sender, mut commit_delay) = commit_delay();
            commit_delay.has_readers = has_readers;
            sender.send(request(4, Some(5))).unwrap();
            sender.send(request(committed, Some(6))).unwrap();
            assert_eq!(now(&mut commit_delay), Some((4, 1)));
            assert_eq!(now(&mut commit_delay), Some((committed, 1)));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_release_lets_the_present_notice_go_but_no_later_one() {
        let (sender, mut commit_delay) = commit_delay();
        sender.send(request(4, None)).unwrap();
        commit_delay.release();
        assert_eq!(now(&mut commit_delay), Some((4, 0)));

        commit_delay.release();
        assert_eq!(now(&mut commit_delay), None);
        sender.send(request(5, None)).unwrap();
        assert_eq!(now(&mut commit_delay), None);
    }

    #[tokio::test(start_paused = true)]
    async fn entries_never_wait() {
        let (sender, mut commit_delay) = commit_delay();
        sender.send(request(4, Some(5))).unwrap();
        sender.send(request(4, Some(6))).unwrap();
        assert_eq!(now(&mut commit_delay), Some((4, 1)));
        assert_eq!(now(&mut commit_delay), Some((4, 1)));
    }

    #[tokio::test(start_paused = true)]
    async fn the_last_of_many_words_goes_when_the_first_has_waited() {
        let (sender, mut commit_delay) = commit_delay();
        sender.send(request(4, None)).unwrap();
        assert_eq!(now(&mut commit_delay), None);
        advance(COMMIT_DELAY / 2).await;
        sender.send(request(5, None)).unwrap();
        assert_eq!(now(&mut commit_delay), None);
        advance(COMMIT_DELAY / 2 + Duration::from_millis(1)).await;
        assert_eq!(now(&mut commit_delay), Some((5, 0)));
    }

    #[tokio::test(start_paused = true)]
    async fn what_waits_at_the_end_goes_at_once() {
        let (sender, mut commit_delay) = commit_delay();
        sender.send(request(4, None)).unwrap();
        drop(sender);
        assert_eq!(now(&mut commit_delay), Some((4, 0)));
        assert!(commit_delay.next().await.is_none());
    }
}
