//! Tells the migrations that only add from those after which the same data means something else.

use crate::syntax;

/// Returns the number of the last migration that a build's calls must wait for, or 0.
pub(crate) fn last_required(migrations: &[&str], harmless: &[u32]) -> u32 {
    let is_required =
        |number: &u32| !harmless.contains(number) && !is_additive(migrations[*number as usize - 1]);
    (1..=migrations.len() as u32).rfind(is_required).unwrap_or(0)
}

/// Returns whether a call has the same effect before and after a migration, unless it names
/// something new, and then does not compile.
fn is_additive(sql: &str) -> bool {
    let mut created = Vec::new();
    syntax::statements(sql).all(|statement| {
        let mut words = syntax::tokens(statement.sql);
        words.retain(|it| !matches!(it.as_str(), "if" | "not" | "exists" | "temp" | "temporary"));
        let words = Vec::from_iter(words.iter().map(|it| it.trim_matches('\'')));
        let changes_new_table = |before: &str| {
            let table = words.iter().skip_while(|it| **it != before).nth(1);
            table.is_some_and(|table| created.iter().any(|it| it == table))
        };

        match words[..] {
            ["create", "table", name, ..] | ["create", "virtual", "table", name, ..] => {
                // With `IF NOT EXISTS`, it may be an old table.
                if !syntax::words(statement.sql).take(5).any(|it| it == "if") && name != "main" {
                    created.push(name.to_owned());
                }
                true
            }
            ["create", "index" | "view", ..] | ["drop", "index", ..] => true,
            ["alter", "table", _, "add", next, ..] => !matches!(next, "check" | "constraint"),
            ["create", "unique" | "trigger", ..] => changes_new_table("on"),
            ["insert" | "replace", ..] => changes_new_table("into"),
            ["begin" | "commit" | "end" | "pragma" | "analyze" | "vacuum" | "reindex", ..] => true,
            _ => false,
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_new_objects_and_what_goes_into_them_are_additive() {
        for (sql, expected) in [
            ("", true),
            ("BEGIN; ALTER TABLE a ADD COLUMN b DEFAULT 1; CREATE INDEX i ON a (b); COMMIT", true),
            (
                "CREATE TABLE \"N\" (a); INSERT INTO n SELECT 1; CREATE UNIQUE INDEX u ON n (a)",
                true,
            ),
            ("CREATE TABLE IF NOT EXISTS n (a); INSERT INTO n VALUES (1)", false),
            ("CREATE UNIQUE INDEX u ON a (b)", false),
            ("CREATE TRIGGER t AFTER INSERT ON a BEGIN SELECT 1; END", false),
            ("ALTER TABLE a RENAME COLUMN b TO c", false),
            ("ALTER TABLE a ADD b; UPDATE a SET b = 1", false),
            ("DROP TABLE a", false),
        ] {
            assert_eq!(is_additive(sql), expected, "{sql}");
        }
        let all = ["DELETE FROM a", "DELETE FROM a", "CREATE TABLE b (c)"];
        assert_eq!([&[][..], &[2], &[1, 2]].map(|it| last_required(&all, it)), [2, 1, 0]);
    }
}
