//! Compares the layout in which data was written with the one in which it is read.

use std::collections::BTreeSet;

use crate::schema::layout::{DEPTH_MAX, Kind, Layout, NODES_MAX, Node, Part};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Effect {
    /// Every value is read, under another name.
    Renamed,
    /// Some values fail to decode; all others are read right.
    Narrowed,
    /// The encoding is the same, but duplicates and order are lost in one direction.
    Regrouped,
    /// Values may be read wrong.
    Misread,
}

/// Types with one encoding, of which each reads all values of the ones before it.
const FAMILIES: [&[&str]; 3] =
    [&["u16", "u32", "u64", "u128"], &["i16", "i32", "i64", "i128"], &["char", "string", "bytes"]];

/// Returns the effect of reading one primitive as another; `None` if there is none.
pub(super) fn primitives(written: &str, read: &str) -> Option<Effect> {
    if written == read {
        return None;
    }
    let narrows = FAMILIES.iter().find_map(|family| {
        let rank = |name| family.iter().position(|member| *member == name);
        Some(rank(read)? < rank(written)?)
    });
    narrows.map_or(Some(Effect::Misread), |narrows| narrows.then_some(Effect::Narrowed))
}

/// Returns the differences, each with a text that begins with its path from `root`.
pub(super) fn compare(old: &Layout, new: &Layout, root: &str) -> Vec<(Effect, String)> {
    let mut walk = Walk { old, new, waiting: vec![(0, 0, root.to_owned())], found: Vec::new() };
    let mut seen = BTreeSet::new();
    while let Some((old, new, path)) = walk.waiting.pop() {
        if seen.len() < 4 * NODES_MAX && seen.insert((old, new)) {
            walk.nodes(old, new, &path);
        }
    }
    walk.found
}

struct Walk<'a> {
    old: &'a Layout,
    new: &'a Layout,
    waiting: Vec<(usize, usize, String)>,
    found: Vec<(Effect, String)>,
}

impl Walk<'_> {
    fn note(&mut self, effect: Effect, path: &str, what: &str) {
        self.found.push((effect, format!("{path}: {what}")));
    }

    fn nodes(&mut self, old_id: usize, new_id: usize, path: &str) {
        let (was, is) = (&self.old.nodes[old_id].name, &self.new.nodes[new_id].name);
        let (old_id, new_id) = (self.old.unwrapped(old_id), self.new.unwrapped(new_id));
        let (old, new) = (&self.old.nodes[old_id], &self.new.nodes[new_id]);
        let has = |layout: &Layout, name: &str| {
            !name.is_empty() && layout.nodes.iter().any(|node| node.name == name)
        };
        let is_wrapped = *was == new.name || *is == old.name;
        if was != is && !is_wrapped && has(self.new, was) && has(self.old, is) {
            return self.note(Effect::Misread, path, &format!("{was} became {is}"));
        }
        let (was, is) = (word(self.old, old), word(self.new, new));
        let became = format!("{was} became {is}");
        match (old.kind, new.kind) {
            (Kind::Unchecked | Kind::Any, _) | (_, Kind::Unchecked) => {}
            (_, Kind::Any) => self.note(Effect::Narrowed, path, &became),
            (Kind::Struct, Kind::Struct) if old.parts.len() == new.parts.len() => {
                self.parts(Kind::Struct, &old.parts, &new.parts, path);
            }
            (was, is) if was == is && was != Kind::Struct => {
                self.parts(was, &old.parts, &new.parts, path);
            }
            (Kind::List | Kind::Set | Kind::Map, Kind::List | Kind::Set | Kind::Map) => {
                self.note(Effect::Regrouped, path, &became);
                self.parts(Kind::List, &old.parts, &new.parts, path);
            }
            (Kind::Struct | Kind::Array(_), _) | (_, Kind::Struct | Kind::Array(_)) => {
                match (leaves(self.old, old_id), leaves(self.new, new_id)) {
                    (Some(old), Some(new)) if old.len() == new.len() => {
                        self.parts(Kind::Struct, &old, &new, path);
                    }
                    _ if old.kind == new.kind => self.fields(old, new, path),
                    _ => self.note(Effect::Misread, path, &became),
                }
            }
            _ => {
                if let Some(effect) = primitives(&was, &is) {
                    self.note(effect, path, &became);
                }
            }
        }
    }

    /// Compares parts by their position.
    fn parts(&mut self, kind: Kind, old: &[Part], new: &[Part], parent: &str) {
        for (index, was) in old.iter().enumerate() {
            let (path, is) = (was.path(parent, kind, index), new.get(index));
            if let Some(to) = moved(was, index, new) {
                let what = format!("moved from position {index} to {to}");
                self.note(Effect::Misread, &path, &what);
                continue;
            }
            let Some(is) = is else {
                self.note(Effect::Narrowed, &path, "was removed");
                continue;
            };
            if let (Some(name), false) = (is.names.last(), was.names.is_empty() || same(was, is)) {
                if moved(is, index, old).is_some() {
                    self.note(Effect::Misread, &path, &format!("was replaced by {name}"));
                    continue;
                }
                self.note(Effect::Renamed, &path, &format!("is now read as {name}"));
            }
            self.waiting.push((was.node, is.node, path));
        }
    }

    /// Names the fields that only the longer of two structs has.
    fn fields(&mut self, old: &Node, new: &Node, parent: &str) {
        let (longer, shorter, what) = match old.parts.len() < new.parts.len() {
            true => (&new.parts, &old.parts, "was added"),
            false => (&old.parts, &new.parts, "was removed"),
        };
        let before = self.found.len();
        for (index, part) in longer.iter().enumerate() {
            if !part.names.is_empty() && !shorter.iter().any(|other| same(part, other)) {
                self.note(Effect::Misread, &part.path(parent, Kind::Struct, index), what);
            }
        }
        if self.found.len() == before {
            let what = format!("{} fields became {}", old.parts.len(), new.parts.len());
            self.note(Effect::Misread, parent, &what);
        }
    }
}

fn word(layout: &Layout, node: &Node) -> String {
    if layout.is_bytes(node) { "bytes".to_owned() } else { node.kind.word() }
}

fn same(one: &Part, other: &Part) -> bool {
    one.names.iter().any(|name| other.is_named(name))
}

/// Returns the position among `others` of a name of `part` that is not at `index` there.
fn moved(part: &Part, index: usize, others: &[Part]) -> Option<usize> {
    let stayed = |name: &str| others.get(index).is_some_and(|other| other.is_named(name));
    let mut gone = part.names.iter().filter(|name| !stayed(name));
    gone.find_map(|name| others.iter().position(|other| other.is_named(name)))
}

/// Returns the values of nested structs and arrays in their order, each with all names on its
/// path; `None` if there are too many. Nesting leaves no trace in the encoding.
fn leaves(layout: &Layout, id: usize) -> Option<Vec<Part>> {
    let (mut leaves, mut waiting) = (Vec::new(), vec![Part::unnamed(id)]);
    for _ in 0..NODES_MAX {
        let Some(part) = waiting.pop() else { return Some(leaves) };
        let node = &layout.nodes[part.node];
        let inner = |inner: &Part| Part { names: [&*part.names, &inner.names].concat(), ..*inner };
        match node.kind {
            _ if waiting.len() > NODES_MAX || part.names.len() > DEPTH_MAX => break,
            Kind::Struct => waiting.extend(node.parts.iter().rev().map(inner)),
            Kind::Array(length) => {
                waiting.extend(node.parts.iter().cycle().take(length.min(NODES_MAX)).map(inner));
            }
            _ => leaves.push(part),
        }
    }
    None
}
