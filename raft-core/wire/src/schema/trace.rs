//! Finds the layout of a type, with one run of its `Deserialize` for each part.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};

use serde::Deserialize;

use crate::schema::layout::{DEPTH_MAX, Kind, Layout, NODES_MAX, Part};
use crate::schema::probe::{Found, Probe, Step};
use crate::schema::request::{Asked, Form, Names, Request};

/// Maximum number of runs with other samples to reach one part.
pub(super) const RUNS_MAX: usize = 256;

/// Maximum number of elements of a tuple. A visitor may claim any number.
const ELEMENTS_MAX: usize = 256;

/// Input that makes the codec trace a type instead of decoding it. Recognised by its address.
static MARKER: [u8; 32] = [0xff; 32];

thread_local! {
    /// Layouts of the types that were to be decoded from [`MARKER`].
    static INTERCEPTED: RefCell<Vec<Layout>> = const { RefCell::new(Vec::new()) };
}

/// Returns the layout of a type.
pub(crate) fn layout_of<'de, T: Deserialize<'de>>() -> Layout {
    trace::<T>(cfg!(not(panic = "unwind")))
}

pub(super) fn trace<'de, T: Deserialize<'de>>(is_cautious: bool) -> Layout {
    let mut tracer = Tracer {
        run: |probe| drop(T::deserialize(Asked(probe))),
        probe: Probe::default(),
        layout: Layout::default(),
        known: BTreeMap::new(),
    };
    tracer.probe.samples.is_cautious = is_cautious;
    tracer.node();
    tracer.layout
}

/// Returns the layout of the type that a decoder asks the codec for; unchecked unless there is
/// exactly one.
pub(super) fn layout_read_by(decoder: impl FnOnce(&[u8]) -> bool) -> Layout {
    // A decoder may panic at the codec's error, but has named its type by then.
    let _ = catch_unwind(AssertUnwindSafe(|| decoder(&MARKER)));
    <[Layout; 1]>::try_from(INTERCEPTED.take()).map_or_else(|_| Layout::unchecked(), |[only]| only)
}

/// Traces `T` if `bytes` come from [`layout_read_by`], and returns whether they do.
pub(crate) fn intercept<'de, T: Deserialize<'de>>(bytes: &[u8]) -> bool {
    let is_marker = std::ptr::eq(bytes, MARKER.as_slice());
    if is_marker {
        let layout = layout_of::<T>();
        INTERCEPTED.with_borrow_mut(|layouts| layouts.push(layout));
    }
    is_marker
}

struct Tracer {
    run: fn(&mut Probe),
    probe: Probe,
    layout: Layout,
    /// Nodes of the named types, and of the others while they are being traced.
    known: BTreeMap<Request, usize>,
}

impl Tracer {
    /// Returns what is at the end of the probe's route.
    fn find(&mut self) -> Option<Found> {
        for _ in 0..RUNS_MAX {
            self.probe.depth = 0;
            let panicked = catch_unwind(AssertUnwindSafe(|| (self.run)(&mut self.probe))).is_err();
            if self.probe.found.is_some() || !self.probe.samples.retry(panicked) {
                break;
            }
        }
        self.probe.found.take()
    }

    /// Traces the type at the end of the probe's route, and returns its node.
    fn node(&mut self) -> usize {
        let has_room = self.probe.route.len() < DEPTH_MAX && self.layout.nodes.len() < NODES_MAX;
        let Some(Found::Request(request)) = has_room.then(|| self.find()).flatten() else {
            return self.layout.add(Kind::Unchecked, Vec::new());
        };
        if let Some(id) = self.known.get(&request) {
            return *id;
        }
        let id = self.layout.add(Kind::Unchecked, Vec::new());
        self.known.insert(request, id);
        let (mut kind, parts) = self.content(request);
        if request.name.is_empty() {
            self.known.remove(&request);
        }
        // An adjacently tagged enum poses as a struct, but not even its tag can be decoded.
        if let (Form::Struct(_), [tag, content]) = (request.form, parts.as_slice())
            && self.layout.nodes[tag.node].kind == Kind::Enum
            && self.layout.nodes[tag.node].name == request.name
            && self.layout.nodes[content.node].kind == Kind::Any
        {
            kind = Kind::Any;
        }
        let node = &mut self.layout.nodes[id];
        let is_sequence = matches!(request.form, Form::List | Form::Tuple(_) | Form::Struct(_));
        node.is_custom = is_sequence && request.is_custom();
        (node.kind, node.name, node.parts) = (kind, request.name.to_owned(), parts);
        id
    }

    fn content(&mut self, request: Request) -> (Kind, Vec<Part>) {
        let is_set = request.value.split('<').next().is_some_and(|name| name.ends_with("Set"));
        match request.form {
            Form::Primitive(name) => (Kind::Primitive(name), Vec::new()),
            Form::Bytes => {
                let byte = self.layout.add(Kind::Primitive("u8"), Vec::new());
                (Kind::List, vec![Part::unnamed(byte)])
            }
            Form::Option => (Kind::Option, self.elements(1)),
            Form::Unit | Form::Tuple(0) => (Kind::Struct, Vec::new()),
            Form::Newtype => (Kind::Struct, self.elements(1)),
            Form::List => (if is_set { Kind::Set } else { Kind::List }, self.elements(1)),
            Form::Any => (Kind::Any, Vec::new()),
            // A struct with a flattened field.
            Form::Map if request.is_derived() => (Kind::Any, Vec::new()),
            Form::Map => {
                let pair = self.layout.add(Kind::Struct, Vec::new());
                self.layout.nodes[pair].parts = self.elements(2);
                (Kind::Map, vec![Part::unnamed(pair)])
            }
            Form::Tuple(length) if request.value.starts_with('[') => {
                (Kind::Array(length), self.elements(1))
            }
            Form::Tuple(length) if length > ELEMENTS_MAX => (Kind::Unchecked, Vec::new()),
            Form::Tuple(length) => (Kind::Struct, self.elements(length)),
            Form::Enum([]) if request.is_custom() => (Kind::Unchecked, Vec::new()),
            Form::Struct(names) => (Kind::Struct, self.named(names, request.is_derived())),
            Form::Enum(names) => (Kind::Enum, self.named(names, request.is_derived())),
        }
    }

    fn elements(&mut self, length: usize) -> Vec<Part> {
        (0..length).map(|index| Part::unnamed(self.at(Some(index), "", Tracer::node))).collect()
    }

    fn named(&mut self, names: Names, is_derived: bool) -> Vec<Part> {
        let (mut parts, mut previous) = (Vec::<Part>::new(), None);
        for &name in names {
            let identity = if is_derived { self.at(None, name, Tracer::find) } else { None };
            match parts.last_mut().filter(|_| identity.is_some() && identity == previous) {
                Some(part) => part.names.push(name.to_owned()),
                None => {
                    let node = self.at(Some(parts.len()), name, Tracer::node);
                    parts.push(Part { names: vec![name.to_owned()], node });
                }
            }
            previous = identity;
        }
        parts
    }

    fn at<T>(&mut self, index: Option<usize>, name: &'static str, work: fn(&mut Tracer) -> T) -> T {
        self.probe.route.push(Step { index, name });
        let result = work(self);
        self.probe.route.pop();
        result
    }
}
