//! Suppresses openraft's log lines unless they are requested.
//!
//! openraft logs each of its steps at level `info`, and failed calls to an unreachable member at
//! `warn`. This crate reports everything that matters to an operator as events. openraft therefore
//! runs with a subscriber that drops openraft's own lines. It forwards all others, because code of
//! this crate also runs in openraft's tasks. If the subscriber accepts openraft's lines at level
//! `debug` when the node starts, none are dropped.

use std::future::Future;

use futures_util::stream::{self, BoxStream, Stream};
use tracing::instrument::WithSubscriber as _;
use tracing::level_filters::LevelFilter;
use tracing::span::{Attributes, Id, Record};
use tracing::subscriber::{Interest, NoSubscriber};
use tracing::{Dispatch, Event, Instrument as _, Level, Metadata, Span, Subscriber, dispatcher};
use tracing_core::span::Current;

/// Prefix of the targets of openraft's log lines.
const SOURCE: &str = "openraft";

/// Span and subscriber for all code that calls openraft and may make it log; cheap to clone.
#[derive(Clone, Debug)]
pub(crate) struct LogScope {
    node: Span,
    subscriber: Dispatch,
}

impl LogScope {
    /// Uses the current span, which is that of the node, and derives the subscriber.
    pub(crate) fn of_this_node() -> LogScope {
        let around = dispatcher::get_default(Dispatch::clone);
        let wanted = tracing::enabled!(target: SOURCE, Level::DEBUG);
        // If there is no subscriber yet, one may be set later.
        let subscriber = match wanted || around.is::<NoSubscriber>() {
            true => around,
            false => Dispatch::new(WithoutEngineLines(around)),
        };
        LogScope { node: Span::current(), subscriber }
    }

    /// Wraps a future so that it runs with this span and subscriber.
    pub(crate) fn wrap<T: Future>(&self, work: T) -> impl Future<Output = T::Output> + use<T> {
        work.instrument(self.node.clone()).with_subscriber(self.subscriber.clone())
    }

    /// Creates a stream with this span and subscriber, and also polls it with them, whichever task
    /// does so.
    pub(crate) fn wrap_stream<S: Stream + Send + 'static>(
        &self,
        make: impl FnOnce() -> S,
    ) -> BoxStream<'static, S::Item> {
        let log_scope = self.clone();
        let mut stream = Box::pin(log_scope.within(make));
        Box::pin(stream::poll_fn(move |context| {
            log_scope.within(|| stream.as_mut().poll_next(context))
        }))
    }

    fn within<T>(&self, what: impl FnOnce() -> T) -> T {
        self.node.in_scope(|| dispatcher::with_default(&self.subscriber, what))
    }
}

/// Returns the subscriber of the calling task, if it is one that drops openraft's lines.
pub(crate) fn inherited() -> Option<Dispatch> {
    dispatcher::get_default(|around| around.is::<WithoutEngineLines>().then(|| around.clone()))
}

/// Wraps a callback of openraft so that it runs with the subscriber of the calling task, whichever
/// thread calls it.
pub(crate) fn keep_subscriber<A>(callback: impl FnOnce(A)) -> impl FnOnce(A) {
    let subscriber = inherited();
    move |argument| match &subscriber {
        Some(subscriber) => dispatcher::with_default(subscriber, || callback(argument)),
        None => callback(argument),
    }
}

/// Subscriber that forwards everything except openraft's lines.
struct WithoutEngineLines(Dispatch);

fn is_ours(metadata: &Metadata<'_>) -> bool {
    !metadata.target().starts_with(SOURCE)
}

impl Subscriber for WithoutEngineLines {
    fn register_callsite(&self, metadata: &'static Metadata<'static>) -> Interest {
        match is_ours(metadata) {
            true => self.0.register_callsite(metadata),
            false => Interest::never(),
        }
    }

    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        is_ours(metadata) && self.0.enabled(metadata)
    }

    fn max_level_hint(&self) -> Option<LevelFilter> {
        // Adds nothing to the hint of the wrapped subscriber, which is asked as well.
        Some(LevelFilter::OFF)
    }

    fn new_span(&self, span: &Attributes<'_>) -> Id {
        self.0.new_span(span)
    }

    fn record(&self, span: &Id, values: &Record<'_>) {
        self.0.record(span, values);
    }

    fn record_follows_from(&self, span: &Id, follows: &Id) {
        self.0.record_follows_from(span, follows);
    }

    fn event(&self, event: &Event<'_>) {
        self.0.event(event);
    }

    fn enter(&self, span: &Id) {
        self.0.enter(span);
    }

    fn exit(&self, span: &Id) {
        self.0.exit(span);
    }

    fn clone_span(&self, id: &Id) -> Id {
        self.0.clone_span(id)
    }

    fn try_close(&self, id: Id) -> bool {
        self.0.try_close(id)
    }

    fn current_span(&self) -> Current {
        self.0.current_span()
    }
}
