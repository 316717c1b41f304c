//! Commands that behave the same for every user who runs the tests.

use std::env;
use std::ffi::OsStr;
use std::process::Command;

/// Beginnings of the variables that hold a user's settings.
const SETTINGS: [&str; 6] = ["TELEGRAPH_", "ETCD_", "RUST_LOG", "NO_COLOR", "LANGUAGE", "LC_"];

/// Prepares a program without the user's settings and proxies, in English and in UTC.
pub fn clean_command(program: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new(program);
    for (name, _) in env::vars_os().filter(|(name, _)| is_setting(&name.to_string_lossy())) {
        command.env_remove(name);
    }
    command.env("LC_ALL", "C").env("TZ", "UTC0");
    command
}

fn is_setting(name: &str) -> bool {
    SETTINGS.iter().any(|prefix| name.starts_with(prefix))
        || name.to_ascii_lowercase().ends_with("_proxy")
}

/// Prepares the running test program like [`clean_command`], for a test that needs a process.
pub fn this_test_program() -> Command {
    clean_command(env::current_exe().expect("this test has a path"))
}

/// Returns `command` as an argument of another program, such as `setsid` or `sh -c`. It keeps its
/// variables and its directory.
pub fn wrapped(wrapper: &[&str], command: &Command) -> Command {
    let mut outer = Command::new(wrapper[0]);
    outer.args(&wrapper[1..]).arg(command.get_program()).args(command.get_args());
    for (name, value) in command.get_envs() {
        match value {
            Some(value) => outer.env(name, value),
            None => outer.env_remove(name),
        };
    }
    if let Some(directory) = command.get_current_dir() {
        outer.current_dir(directory);
    }
    outer
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_and_proxies_are_told_from_other_variables() {
        for name in ["TELEGRAPH_JSON", "LC_MESSAGES", "https_proxy", "ALL_PROXY", "no_proxy"] {
            assert!(is_setting(name), "{name}");
        }
        assert!(!is_setting("PATH") && !is_setting("HOME"));
    }

    #[test]
    fn a_wrapped_command_keeps_its_variables_and_its_directory() {
        let mut inner = clean_command("sh");
        inner.args(["-c", "echo $LC_ALL $TZ ${HOME-none} $(pwd)"]);
        inner.env_remove("HOME").current_dir("/");
        let output = wrapped(&["env"], &inner).output().unwrap();
        assert_eq!(output.stdout, b"C UTC0 none /\n");
    }
}
