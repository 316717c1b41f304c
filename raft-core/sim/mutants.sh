#!/usr/bin/env bash
# Changes the code of HEAD in one place at a time, and counts the changes that unit tests notice.
#
#   mutants.sh [--seed S] [--sample N | --all] [PART...]   draws until N mutants (80) compile
#   mutants.sh --again [PART...]                           repeats those that were not killed
#
# The parts are log, sessions, apply and outbox. A seed draws the same mutants from the same code.
# Fails if less than 85 % of a part are killed or hang. Needs Linux and Python 3, and installs
# cargo-mutants. Works on a copy, which lies in target/mutants with the results. See docs/internals/fault-testing.md.
set -euo pipefail
cd "$(dirname "$0")/../.."
root=$PWD work=$PWD/target/mutants version=27.1.0
export CARGO_PROFILE_DEV_DEBUG=false PATH=$work/tool/bin:$PATH

if [[ ${1:-} == -h || ${1:-} == --help ]]; then
  sed -n '2,9s/^# \?//p' raft-core/sim/mutants.sh
  exit
fi
if [[ $(cargo mutants --version 2>/dev/null) != "cargo-mutants $version" ]]; then
  cargo install --locked --debug --root "$work/tool" "cargo-mutants@$version"
fi

commit=$(git rev-parse --short HEAD)
[[ -d $work/tree ]] || git clone --quiet --shared . "$work/tree"
cd "$work/tree"
git checkout --quiet --force --detach "$commit"
# As a dependency of its own tests, raft-core would be compiled twice for each build.
sed -i '/^raft-core = { path = "\."/d' raft-core/Cargo.toml
echo "commit $commit"
export CARGO_TARGET_DIR=$work/build CARGO_INCREMENTAL=1
exec python3 -u "$root/raft-core/sim/mutants.py" "$@"
