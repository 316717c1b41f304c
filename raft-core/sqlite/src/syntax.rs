//! Reads as much of SQL as the inspection of a schema and the running of a script need.

use std::ops::Range;

/// Longest part of a statement that an error shows, in bytes.
const SHOWN_BYTES: usize = 200;

/// One statement of a script.
pub(crate) struct Statement<'a> {
    /// Its text without the comments around it, and without its semicolon.
    pub(crate) sql: &'a str,
    /// All that SQLite would read as part of it. A last comment can become part of the schema.
    pub(crate) whole: &'a str,
    /// The script up to the statement.
    before: &'a str,
}

impl Statement<'_> {
    /// Returns the words that tell an error where it has occurred.
    pub(crate) fn place(&self) -> String {
        format!("line {}: {}", self.before.matches('\n').count() + 1, shortened(self.sql))
    }
}

/// Returns the beginning of a statement, on one line.
pub(crate) fn shortened(sql: &str) -> String {
    let shown = &sql[..sql.floor_char_boundary(SHOWN_BYTES)];
    let words = Vec::from_iter(shown.split_whitespace()).join(" ");
    if shown.len() < sql.len() { words + " ..." } else { words }
}

/// Splits a script where SQLite would, and leaves out empty statements.
pub(crate) fn statements(script: &str) -> impl Iterator<Item = Statement<'_>> {
    let mut spans = spans(script).peekable();
    std::iter::from_fn(move || {
        while spans.next_if(|span| &script[span.clone()] == ";").is_some() {}
        let start = spans.peek()?.start;
        let is_trigger = is_trigger(&script[start..]);

        let mut end = start;
        let mut whole = &script[start..];
        let mut depth = 0_usize;
        let mut last_two = ["", ""];
        for span in spans.by_ref() {
            let token = &script[span.clone()];
            // A trigger has semicolons in its body, and the arguments of a module may have some.
            let has_body_ended = last_two[0] == ";" && last_two[1].eq_ignore_ascii_case("end");
            match token {
                ";" if depth == 0 && (!is_trigger || has_body_ended) => {
                    whole = &script[start..span.end];
                    break;
                }
                "(" => depth += 1,
                ")" => depth = depth.saturating_sub(1),
                _ => {}
            }
            last_two = [last_two[1], token];
            end = span.end;
        }
        Some(Statement { sql: &script[start..end], whole, before: &script[..start] })
    })
}

/// Leaves out a `BEGIN` and a `COMMIT` that enclose all other statements.
pub(crate) fn within_transaction<'a, 'b>(statements: &'a [&'b str]) -> &'a [&'b str] {
    let is_only = |sql: &str, verbs: &[&str]| {
        let may_follow = ["deferred", "immediate", "exclusive", "transaction"];
        let mut words = words(sql);
        words.next().is_some_and(|first| verbs.contains(&first.as_str()))
            && words.all(|word| may_follow.contains(&word.as_str()))
    };
    match statements {
        [first, within @ .., last]
            if is_only(first, &["begin"]) && is_only(last, &["commit", "end"]) =>
        {
            within
        }
        all => all,
    }
}

/// Returns whether a statement turns `PRAGMA defer_foreign_keys` on.
pub(crate) fn defers_keys(sql: &str) -> bool {
    let words = Vec::from_iter(words(sql).take(4));
    let [pragma, name, _, value] = &words[..] else { return false };
    pragma == "pragma" && name == "defer_foreign_keys" && is_on(value)
}

/// Returns whether a word is true as the value of a pragma.
pub(crate) fn is_on(value: &str) -> bool {
    let value = value.trim_matches('\'');
    matches!(value, "on" | "yes" | "true") || value.parse().is_ok_and(|number: u32| number > 0)
}

fn is_trigger(sql: &str) -> bool {
    let is_optional = |word: &String| {
        matches!(word.as_str(), "explain" | "query" | "plan" | "temp" | "temporary")
    };
    words(sql).filter(|word| !is_optional(word)).take(2).eq(["create", "trigger"])
}

/// Splits a statement into lower-case tokens, without comments. Names lose their quotes, and
/// strings keep them.
pub(crate) fn words(sql: &str) -> impl Iterator<Item = String> {
    unquoted(sql).map(str::to_ascii_lowercase)
}

/// Works like [`words`], but keeps the case, and so copies nothing.
pub(crate) fn unquoted(sql: &str) -> impl Iterator<Item = &str> {
    spans(sql).map(|span| sql[span].trim_matches(['"', '`', '[', ']']))
}

/// Returns the first word of a statement in lower case, or the one that follows its `WITH` clause.
pub(crate) fn verb(sql: &str) -> String {
    let mut words = words(sql);
    let first = words.next().unwrap_or_default();
    if first != "with" {
        return first;
    }

    let mut depth = 0_usize;
    let mut follows_group = false;
    for word in words {
        match word.as_str() {
            "," | "as" => {}
            _ if follows_group => return word,
            "(" => depth += 1,
            ")" => depth = depth.saturating_sub(1),
            _ => {}
        }
        follows_group = depth == 0 && word == ")";
    }
    first
}

/// Puts the chosen ones of the names in double quotes into backquotes, which never make a string.
pub(crate) fn in_backquotes(sql: &str, is_chosen: impl Fn(&str) -> bool) -> String {
    let mut changed = sql.to_owned();
    for span in spans(sql) {
        let name = sql[span.clone()].strip_prefix('"').and_then(|rest| rest.strip_suffix('"'));
        if let Some(name) = name.filter(|name| is_chosen(name)) {
            changed.replace_range(span, &format!("`{name}`"));
        }
    }
    changed
}

/// Returns the parameters in the order in which they occur, such as `?`, `?2` and `:name`.
pub(crate) fn parameters(sql: &str) -> impl Iterator<Item = &str> {
    let mut end = 0;
    spans(sql).filter_map(move |span| {
        let name = &sql[span.end..];
        let length = match &sql[span.clone()] {
            _ if span.start < end => return None,
            "?" => name.find(|it: char| !it.is_ascii_digit()).unwrap_or(name.len()),
            // The name of a column may have one within it.
            "$" if sql[..span.start].ends_with(|it| is_word(it) || it == '$') => return None,
            ":" | "@" | "$" => name_length(name),
            _ => return None,
        };
        end = span.end + length;
        Some(&sql[span.start..end])
    })
}

/// Returns the length of the name of a parameter, which may contain `$` and `::`.
fn name_length(text: &str) -> usize {
    let in_name = |it: char| is_word(it) || it == '$';
    let mut rest = text.trim_start_matches(in_name);
    while let Some(further) = rest.strip_prefix("::") {
        rest = further.trim_start_matches(in_name);
    }
    text.len() - rest.len()
}

/// Returns whether SQL calls a function of this name, which must be in lower case.
pub(crate) fn calls(tokens: &[String], function: &str) -> bool {
    tokens.array_windows().any(|[name, next]| name == function && next == "(")
}

/// Returns whether SQL resolves a conflict by `REPLACE`, and does not just call that function.
pub(crate) fn replaces(sql: &str) -> bool {
    let mut words = unquoted(sql).peekable();
    while let Some(word) = words.next() {
        if word.eq_ignore_ascii_case("replace") && words.peek() != Some(&"(") {
            return true;
        }
    }
    false
}

/// Returns the comments and white space before each token, and after the last.
pub(crate) fn gaps(sql: &str) -> impl Iterator<Item = &str> {
    let mut end = 0;
    let all = spans(sql).chain(std::iter::once(sql.len()..sql.len()));
    all.map(move |span| &sql[std::mem::replace(&mut end, span.end)..span.start])
}

pub(crate) fn tokens(sql: &str) -> Vec<String> {
    words(sql).collect()
}

fn is_word(character: char) -> bool {
    character.is_alphanumeric() || character == '_' || !character.is_ascii()
}

/// Finds the tokens. To SQLite, a byte order mark before a token is white space.
fn spans(sql: &str) -> impl Iterator<Item = Range<usize>> {
    let mut rest = sql;
    std::iter::from_fn(move || {
        loop {
            rest = rest.trim_start_matches(|it: char| it.is_ascii_whitespace() || it == '\u{feff}');
            let first = rest.chars().next()?;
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

            let start = sql.len() - rest.len();
            rest = &rest[length..];
            if !is_comment {
                return Some(start..start + length);
            }
        }
    })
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
