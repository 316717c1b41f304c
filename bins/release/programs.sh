# shellcheck shell=bash disable=SC2034
# The programs of a release, and their crates. deploy/compile.sh must build each. Each answers
# `completions SHELL`, and `man` or `man DIR`. A service telegraph-NAME has the files
# telegraph-NAME.service, telegraph-NAME.sysusers and NAME.toml in deploy/systemd, or some of them.
declare -A programs=(
  [telegraph]=bins/client
  [telegraph-manager]=bins/manager
  [telegraph-relay]=bins/relay
)

# Prints a text from a crate's manifest, or else from that of the workspace.
field() { sed -n "/^$2 = /{s/[^\"]*\"\(.*\)\"/\1/p; q}" "$1/Cargo.toml" Cargo.toml; }

fail() { echo "$*" >&2; exit 1; }
