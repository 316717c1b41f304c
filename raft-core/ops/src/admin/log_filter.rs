//! Rules for a log filter that replaces the one of a running node.

/// Directives that are always added. At finer levels, the HTTP and TLS libraries may log headers,
/// and with them tokens. h2 logs only errors, because clients can trigger its warnings at will.
pub const QUIET: [&str; 4] = ["h2=error", "hyper=info", "hyper_util=info", "rustls=info"];

/// Answer of a node whose logging the application has set up.
pub const NOT_OURS: &str = "cannot change the log filter: the embedding program controls logging, \
                            so change it in that program's settings";

/// Returns the filter that an operator means by `given`. The word `default` stands for `default`.
pub fn complete(given: &str, default: &str, is_level: fn(&str) -> bool) -> anyhow::Result<String> {
    let filter = if given == "default" { default } else { given };
    // Any other word would be taken for the name of a crate, and silence all the rest.
    let is_clear = |part: &str| part.contains('=') || is_level(part);
    anyhow::ensure!(
        !filter.is_empty() && filter.split(',').all(is_clear),
        "{filter:?} is not a log filter such as `debug` or `info,raft_core=debug`"
    );
    // Without a level for the rest, its errors would be lost.
    let rest = if filter.split(',').all(|part| part.contains('=')) { "warn," } else { "" };
    Ok(format!("{rest}{filter}"))
}
