//! The stored form of a layout: one line for each part, indented below its parent.
//!
//! A line has the names of the part (`-` if there is none), its kind (with `*` if it is custom) and
//! the name of its type. A type that recurs has a number behind its name, and the kind `see` from
//! its second line on.

use std::collections::BTreeMap;
use std::fmt;

use crate::schema::layout::{Kind, Layout, PRIMITIVES, Part};

pub(super) fn write(layout: &Layout, to: &mut impl fmt::Write) -> fmt::Result {
    let root = Part::unnamed(0);
    let mut uses = vec![0_usize; layout.nodes.len()];
    for part in layout.nodes.iter().flat_map(|node| &node.parts).chain([&root]) {
        uses[part.node] += 1;
    }
    let (mut labels, mut waiting) = (BTreeMap::new(), vec![(&root, 2)]);
    while let Some((part, indent)) = waiting.pop() {
        let node = &layout.nodes[part.node];
        let names: Vec<String> = part.names.iter().map(|name| escape(name)).collect();
        let names = if names.is_empty() { "-".to_owned() } else { names.join("|") };
        write!(to, "{:indent$}{names}: ", "")?;
        if let Some(label) = labels.get(&part.node) {
            writeln!(to, "see {label}")?;
            continue;
        }
        let mut label = escape(&node.name);
        if uses[part.node] > 1 {
            label = format!("{label}#{}", labels.len() + 1);
            labels.insert(part.node, label.clone());
        }
        let star = if node.is_custom { "*" } else { "" };
        writeln!(to, "{}", format!("{}{star} {label}", node.kind.word()).trim_end())?;
        waiting.extend(node.parts.iter().rev().map(|part| (part, indent + 2)));
    }
    Ok(())
}

pub(super) fn read<'a>(lines: impl Iterator<Item = &'a str>) -> Option<Layout> {
    let (mut layout, mut labels) = (Layout::default(), BTreeMap::new());
    let mut parents: Vec<usize> = Vec::new();
    for line in lines {
        let text = line.trim_start_matches(' ');
        let depth = ((line.len() - text.len()) / 2).checked_sub(1)?;
        if depth > parents.len() || (depth == 0) != layout.nodes.is_empty() {
            return None;
        }
        parents.truncate(depth);
        let parent = parents.last().copied();
        let (names, rest) = text.split_once(": ")?;
        let (word, label) = rest.split_once(' ').unwrap_or((rest, ""));
        if word != "see" {
            let id = layout.add(kind(word.trim_end_matches('*')), Vec::new());
            layout.nodes[id].name = unescape(label.split('#').next()?)?;
            layout.nodes[id].is_custom = word.ends_with('*');
            labels.insert(label, id);
            parents.push(id);
        }
        let names = names.split('|').filter(|name| *name != "-").map(unescape);
        let part = Part { names: names.collect::<Option<_>>()?, node: *labels.get(label)? };
        if let Some(parent) = parent {
            layout.nodes[parent].parts.push(part);
        }
    }
    let is_sound = layout.nodes.iter().all(|node| {
        let has_one =
            matches!(node.kind, Kind::Option | Kind::List | Kind::Set | Kind::Map | Kind::Array(_));
        !has_one || node.parts.len() == 1
    });
    (is_sound && !layout.nodes.is_empty()).then_some(layout)
}

/// Reads a kind. One of a later release is unchecked.
fn kind(word: &str) -> Kind {
    let array = word.strip_prefix("array").and_then(|length| length.parse().ok()).map(Kind::Array);
    let others =
        [Kind::Option, Kind::List, Kind::Set, Kind::Map, Kind::Struct, Kind::Enum, Kind::Any];
    let mut kinds = others.into_iter().chain(PRIMITIVES.map(Kind::Primitive)).chain(array);
    kinds.find(|kind| kind.word() == word).unwrap_or(Kind::Unchecked)
}

fn escape(name: &str) -> String {
    let escaped = |letter: char| match letter.is_alphanumeric() || letter == '_' {
        true => letter.to_string(),
        false => format!("%{:x}%", u32::from(letter)),
    };
    name.chars().map(escaped).collect()
}

fn unescape(text: &str) -> Option<String> {
    let piece = |(index, piece): (usize, &str)| match index % 2 {
        0 => Some(piece.to_owned()),
        _ => Some(char::from_u32(u32::from_str_radix(piece, 16).ok()?)?.to_string()),
    };
    text.split('%').enumerate().map(piece).collect()
}
