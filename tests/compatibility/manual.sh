#!/usr/bin/env bash
# Follows the manual of the last release, its pages and examples, with the present crates and programs.
# The patches and moves in breaks/ are first applied to that manual. Needs the ports of the host's tutorial.
set -euo pipefail
cd "$(dirname "$0")/../.."
here=$PWD/tests/compatibility
target=$(realpath -m "${CARGO_TARGET_DIR:-target}")
release=$("$here/build-release.sh" "$(tail -n 1 "$here/releases/order.txt")")
work=$target/previous-manual
# The tests and scripts below read these two in place of today's pages and examples.
export PAGES=$work/pages EXAMPLES=$work/examples

echo "-- the manual of $(basename "$release")"
rm -rf "$work"
mkdir -p "$PAGES" "$EXAMPLES"
git archive "$(basename "$release")" -- '*.md' '*/examples/*' '*/tests/recipes/*' ':!tests' ':!*/tests/examples/*' |
  tar -x --touch -C "$PAGES"
for patch in "$here"/breaks/*.patch; do
  [[ ! -e $patch ]] || patch --quiet --strip 1 --directory "$PAGES" <"$patch"
done
while read -r former present; do
  mkdir -p "$PAGES/${present%/*}"
  mv "$PAGES/$former" "$PAGES/$present"
done <"$here/breaks/moves.txt"

echo "-- its examples and blocks of Rust"
python3 -B "$here/manual/project.py" "$release/source" "$PAGES" "$work/project"
as_a_user() {
  env -u RUSTC_WORKSPACE_WRAPPER CARGO_TARGET_DIR="$work-build" CARGO_INCREMENTAL=0 \
    cargo "$1" --manifest-path "$work/project/Cargo.toml" "${@:2}"
}
as_a_user build --lib --examples --message-format json-render-diagnostics >"$work/built.json"
find "$work-build/debug/examples" -type f -executable ! -name '*-????????????????' -exec cp -t "$EXAMPLES" {} +
as_a_user test --doc

echo "-- the names in its text"
cargo build --locked --bins --examples
python3 -B "$here/manual/names.py" "$release" "$PAGES" "$target/debug" "$work/built.json"

echo "-- its commands"
# Each block of commands in these copies leaves a mark. A test that follows today's page leaves none.
followed=(docs/library/{tutorial,existing-service}.md docs/messenger/{one-machine,rest-api}.md)
for page in "${followed[@]}"; do
  MARK="touch $(printf %q "$PAGES/$page.followed")" \
    awk '{ print } $0 == "```sh" { print ENVIRON["MARK"] }' "$PAGES/$page" >"$work/marked"
  mv "$work/marked" "$PAGES/$page"
done
(
  "$EXAMPLES/readme" serve --dev &
  trap 'kill $! && wait' EXIT
  curl --silent --fail --noproxy '*' --retry 60 --retry-delay 1 --retry-all-errors \
    localhost:8000/v1/commands --json '{"Add": 5}' | jq --exit-status '.value.Total == 5'
)
# These two choose the same ports.
cargo test --locked --test quick -- --include-ignored --test-threads=1 walkthrough::the_commands walkthrough::the_session
PATH=$EXAMPLES:$PATH raft-core/host/test-outside.sh clone guide
for page in "${followed[@]}"; do
  [[ -e $PAGES/$page.followed ]] || { echo "no test has followed the release's copy of $page" >&2; exit 1; }
done

echo "-- its examples at work, also on the data of the release"
"$EXAMPLES/counter"
cargo test --locked --test compatibility -- --include-ignored \
  stored::{members_open_whole,a_backup_of_members,host::,ledger::,retries::}
cargo test --locked --test programs -- operators::alike::
ECHO_BOT=$EXAMPLES/echo cargo test --locked --test client -- bot::
