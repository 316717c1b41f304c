#!/usr/bin/env bash
# Builds the bot as docs/messenger/sdk.md describes, in a project outside the checkout, and tests it. The SDK
# comes from the last commit, without our lock file.
set -euo pipefail
cd "$(dirname "$0")/../.."
project=$(mktemp -d)
trap 'rm -rf "$project"' EXIT
mkdir "$project/src"
cp peer-messaging/sdk/examples/echo.rs "$project/src/main.rs"
{
  printf '[package]\nname = "outside-bot"\nedition = "2024"\n'
  # shellcheck disable=SC2016 # The backticks are Markdown's.
  sed -n '/^```toml/,/^```/p' docs/messenger/sdk.md | sed "1d; \$d; s|/path/to/telegraph|$PWD|"
} >"$project/Cargo.toml"
target=$(realpath -m "${CARGO_TARGET_DIR:-target}/outside")
(cd "$project" && env -u RUSTC_WORKSPACE_WRAPPER cargo build --quiet --target-dir "$target")
if grep -Ex 'name = "(clap|image|maud|ratatui)"' "$project/Cargo.lock"; then
  echo "the bot must not depend on these" >&2
  exit 1
fi
ECHO_BOT=$target/debug/outside-bot cargo test --locked --test client -- bot::
