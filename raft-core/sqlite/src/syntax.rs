//! Reads as much of SQL as the inspection of a schema needs.

/// Splits a statement into lower-case tokens, without comments. Names lose their quotes, and
/// strings keep them.
pub(crate) fn tokens(sql: &str) -> Vec<String> {
    let is_word = |it: char| it.is_alphanumeric() || it == '_' || !it.is_ascii();
    let (mut rest, mut all) = (sql.trim_ascii_start(), Vec::new());
    while let Some(first) = rest.chars().next() {
        let through = |from: usize, end: &str| {
            rest[from..].find(end).map_or(rest.len(), |at| from + at + end.len())
        };
        let (length, is_comment) = match first {
            '-' if rest.starts_with("--") => (through(2, "\n"), true),
            '/' if rest.starts_with("/*") => (through(2, "*/"), true),
            '\'' | '"' | '`' => (through(1, &rest[..1]), false),
            '[' => (through(1, "]"), false),
            _ if is_word(first) => (rest.find(|it| !is_word(it)).unwrap_or(rest.len()), false),
            _ => (1, false),
        };
        if !is_comment {
            all.push(rest[..length].trim_matches(['"', '`', '[', ']']).to_ascii_lowercase());
        }
        rest = rest[length..].trim_ascii_start();
    }
    all
}

/// Returns the tokens within each pair of parentheses that follows `word`, such as the arguments
/// of a function.
pub(crate) fn groups<'a>(tokens: &'a [String], word: &str) -> Vec<&'a [String]> {
    let starts = (2..tokens.len()).filter(|at| tokens[at - 2] == word && tokens[at - 1] == "(");
    let group = |start: usize| {
        let mut depth = 1;
        let length = tokens[start..].iter().position(|token| {
            depth += i32::from(token == "(") - i32::from(token == ")");
            depth == 0
        });
        &tokens[start..start + length.unwrap_or(0)]
    };
    starts.map(group).collect()
}
