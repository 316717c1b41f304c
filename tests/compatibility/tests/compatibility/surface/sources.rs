//! Source code of the product, for the facts that no short run of a program shows.

use std::fs;
use std::path::Path;

/// Files and folders that hold no code of the product.
const SKIPPED: [&str; 8] =
    ["benches", "build.rs", "compatibility", "examples", "fuzz", "target", "tests", "tests.rs"];

pub(super) struct Source {
    /// Path of the module, from the name of its crate.
    pub(super) module: String,
    /// Code on one line, without indentation, lines of comment, and unit tests.
    pub(super) code: String,
}

impl Source {
    pub(super) fn new(module: &str, text: &str) -> Self {
        let lines = text.lines().take_while(|line| !line.ends_with("mod tests {")).map(str::trim);
        Self { module: module.into(), code: lines.filter(|line| !line.starts_with("//")).collect() }
    }

    /// Returns the code that follows each occurrence of `marker`.
    pub(super) fn after<'a>(&'a self, marker: &'a str) -> impl Iterator<Item = &'a str> {
        self.code.match_indices(marker).map(|(at, _)| &self.code[at + marker.len()..])
    }
}

/// Reads the modules of all crates of a checkout, wherever they lie.
pub(super) fn read(checkout: &Path) -> Vec<Source> {
    read_folder(checkout, "")
}

/// Splits the code that follows an opening bracket at its commas, up to the closing bracket.
pub(super) fn arguments(code: &str) -> Vec<&str> {
    let (mut found, mut start, mut depth, mut is_text) = (Vec::new(), 0, 0, false);
    let mut bytes = code.bytes().enumerate();
    while let Some((at, byte)) = bytes.next() {
        match byte {
            b'\\' => drop(bytes.next()),
            b'"' => is_text = !is_text,
            _ if is_text => {}
            b'(' | b'[' | b'{' => depth += 1,
            b')' | b']' | b'}' if depth > 0 => depth -= 1,
            b')' | b']' | b'}' | b',' if depth == 0 => {
                found.extend(Some(code[start..at].trim()).filter(|it| !it.is_empty()));
                start = at + 1;
                if byte != b',' {
                    break;
                }
            }
            _ => {}
        }
    }
    found
}

/// Returns the content of the string literal with which `code` begins.
pub(super) fn literal(code: &str) -> Option<&str> {
    code.trim_start().strip_prefix('"')?.split('"').next()
}

fn read_folder(folder: &Path, module: &str) -> Vec<Source> {
    let manifest = fs::read_to_string(folder.join("Cargo.toml")).unwrap_or_default();
    let manifest: toml::Table = manifest.parse().unwrap();
    let name =
        ["lib", "package"].into_iter().find_map(|it| manifest.get(it)?.get("name")?.as_str());
    let module = name.unwrap_or(module).replace('-', "_");
    let mut sources = Vec::new();
    for entry in fs::read_dir(folder).unwrap().map(Result::unwrap) {
        let name = entry.file_name().to_string_lossy().into_owned();
        let inner = match name.as_str() {
            name if name.starts_with('.') || SKIPPED.contains(&name) => continue,
            "src" | "lib.rs" | "main.rs" => module.clone(),
            name => format!("{module}::{}", name.trim_end_matches(".rs")),
        };
        if entry.file_type().unwrap().is_dir() {
            sources.extend(read_folder(&entry.path(), &inner));
        } else if name.ends_with(".rs") {
            sources.push(Source::new(&inner, &fs::read_to_string(entry.path()).unwrap()));
        }
    }
    sources
}
