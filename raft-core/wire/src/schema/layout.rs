//! The layout of one type: the order and kind of its encoded values, with their names.

/// Maximum nesting that is followed. Deeper parts are unchecked.
pub(crate) const DEPTH_MAX: usize = 64;

/// Maximum number of nodes that are traced, which keeps a description within a file's header.
pub(crate) const NODES_MAX: usize = 4096;

/// Name of the newtype around the text of a `codec::Json`.
pub(crate) const JSON_NAME: &str = "RaftCoreJson";

/// Names of the types that have no parts.
pub(crate) const PRIMITIVES: [&str; 15] = [
    "bool", "u8", "u16", "u32", "u64", "u128", "i8", "i16", "i32", "i64", "i128", "f32", "f64",
    "char", "string",
];

/// A graph of nodes, with a cycle for each recursive type. Node 0 is the type itself, and every
/// part refers to an existing node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Layout {
    pub(crate) nodes: Vec<Node>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Node {
    pub(crate) kind: Kind,
    /// Name of the type; may be empty.
    pub(crate) name: String,
    /// Whether a visitor of unknown origin reads the parts, which may then differ between values.
    pub(crate) is_custom: bool,
    pub(crate) parts: Vec<Part>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Primitive(&'static str),
    Option,
    List,
    /// Encoded like a list, but drops duplicates.
    Set,
    /// Encoded like a list of pairs, but keeps one for each key.
    Map,
    Array(usize),
    /// Any fixed sequence of parts: also a tuple, a newtype or a unit.
    Struct,
    Enum,
    /// A type that needs a self-describing format.
    Any,
    /// A type that could not be traced.
    Unchecked,
}

/// A field, variant or element.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Part {
    /// Name and aliases; empty if the part has only a position.
    pub(crate) names: Vec<String>,
    pub(crate) node: usize,
}

impl Layout {
    pub(crate) fn unchecked() -> Layout {
        let mut layout = Layout::default();
        layout.add(Kind::Unchecked, Vec::new());
        layout
    }

    /// Adds a node without a name, and returns its number.
    pub(crate) fn add(&mut self, kind: Kind, parts: Vec<Part>) -> usize {
        self.nodes.push(Node { kind, name: String::new(), is_custom: false, parts });
        self.nodes.len() - 1
    }

    /// Returns the node inside any newtypes.
    pub(crate) fn unwrapped(&self, mut id: usize) -> usize {
        for _ in 0..DEPTH_MAX {
            match (self.nodes[id].kind, self.nodes[id].parts.as_slice()) {
                (Kind::Struct, [only]) if only.names.is_empty() => id = only.node,
                _ => break,
            }
        }
        id
    }

    /// Returns whether a node is a list of bytes.
    pub(crate) fn is_bytes(&self, node: &Node) -> bool {
        let is_byte =
            |part: &Part| self.nodes[self.unwrapped(part.node)].kind == Kind::Primitive("u8");
        node.kind == Kind::List && node.parts.iter().all(is_byte)
    }

    /// Returns path and kind of the parts whose layout is unknown.
    pub(crate) fn gaps(&self, root: String) -> Vec<(String, Kind)> {
        let mut seen = vec![false; self.nodes.len()];
        let (mut gaps, mut waiting) = (Vec::new(), vec![(0, root)]);
        while let Some((id, path)) = waiting.pop() {
            let node = &self.nodes[id];
            if matches!(node.kind, Kind::Any | Kind::Unchecked) || node.name == JSON_NAME {
                gaps.push((path, node.kind));
            } else if !std::mem::replace(&mut seen[id], true) {
                for (index, part) in node.parts.iter().enumerate().rev() {
                    waiting.push((part.node, part.path(&path, node.kind, index)));
                }
            }
        }
        gaps
    }
}

impl Kind {
    pub(crate) fn word(self) -> String {
        match self {
            Kind::Primitive(name) => name,
            Kind::Option => "option",
            Kind::List => "list",
            Kind::Set => "set",
            Kind::Map => "map",
            Kind::Array(length) => return format!("array{length}"),
            Kind::Struct => "struct",
            Kind::Enum => "enum",
            Kind::Any => "self-describing",
            Kind::Unchecked => "unchecked",
        }
        .to_owned()
    }
}

impl Part {
    pub(crate) fn unnamed(node: usize) -> Part {
        Part { names: Vec::new(), node }
    }

    pub(crate) fn is_named(&self, name: &str) -> bool {
        self.names.iter().any(|own| own == name)
    }

    /// Returns the path of this part, which has `index` in a node of `kind` at `parent`.
    pub(crate) fn path(&self, parent: &str, kind: Kind, index: usize) -> String {
        match (kind, self.names.last()) {
            (Kind::Enum, Some(name)) => format!("{parent}::{name}"),
            (_, Some(name)) => format!("{parent}.{name}"),
            (Kind::Struct, None) => format!("{parent}.{index}"),
            (Kind::Option, None) => parent.to_owned(),
            (_, None) => format!("{parent}[]"),
        }
    }
}
