//! The log filter of this process, which an operator can replace.

use std::sync::{Mutex, PoisonError};

use anyhow::{Context as _, Result, ensure};

/// Directives that are always added. At finer levels, the HTTP and TLS libraries may log headers,
/// and with them tokens. h2 logs only errors, because clients can trigger its warnings at will.
pub const QUIET: [&str; 4] = ["h2=error", "hyper=info", "hyper_util=info", "rustls=info"];

/// Answer of a node whose logging the application has set up.
const NOT_OURS: &str = "cannot change the log filter: the embedding program controls logging, so \
                        change it in that program's settings";

static FILTER: Mutex<Option<Filter>> = Mutex::new(None);

/// Makes a filter the one in force. Fails if it is malformed.
type Reload = Box<dyn Fn(&str) -> Result<()> + Send>;

struct Filter {
    text: String,
    default: &'static str,
    reload: Reload,
}

/// Lets an operator replace the filter `text`, with which this process has started its log.
pub fn offer(text: &str, default: &'static str, reload: Reload) {
    let filter = Filter { text: text.into(), default, reload };
    *FILTER.lock().unwrap_or_else(PoisonError::into_inner) = Some(filter);
}

pub fn is_level(word: &str) -> bool {
    let levels = ["", "off", "error", "warn", "info", "debug", "trace"];
    levels.contains(&&*word.to_lowercase()) || matches!(word.parse::<u8>(), Ok(0..=5))
}

/// Replaces the filter until the process ends, if one is given. Returns the one in force.
pub(crate) fn set(given: Option<&str>) -> Result<String> {
    let mut in_force = FILTER.lock().unwrap_or_else(PoisonError::into_inner);
    let in_force = in_force.as_mut().context(NOT_OURS)?;
    let Some(given) = given else { return Ok(in_force.text.clone()) };

    let filter = if given == "default" { in_force.default } else { given };
    // Any other word would be taken for the name of a crate, and silence all the rest.
    let is_clear = |part: &str| part.contains('=') || is_level(part);
    ensure!(
        !filter.is_empty() && filter.split(',').all(is_clear),
        "{filter:?} is not a log filter such as `debug` or `info,raft_core=debug`"
    );
    // Without a level for the rest, its errors would be lost.
    let rest = if filter.split(',').all(|part| part.contains('=')) { "warn," } else { "" };
    let text = format!("{rest}{filter}");
    (in_force.reload)(&text)?;
    in_force.text.clone_from(&text);
    Ok(text)
}
