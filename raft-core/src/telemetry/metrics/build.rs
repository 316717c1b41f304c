//! The name of the running program's build.

use std::sync::OnceLock;

static BUILD: OnceLock<String> = OnceLock::new();

/// Names the build of this process, such as `2.3.0+4261216`, so that a rolling upgrade can be
/// followed in the label `build` of `raft_build_info`. Only the first call has an effect. Quotes,
/// backslashes and control characters are replaced by `_`.
pub fn set_build(name: &str) {
    BUILD.get_or_init(|| name.replace(|it: char| it.is_control() || "\"\\".contains(it), "_"));
}

/// Returns the name that [`set_build`] has set, or else the version of raft-core.
pub fn build() -> &'static str {
    BUILD.get().map_or(env!("CARGO_PKG_VERSION"), String::as_str)
}
