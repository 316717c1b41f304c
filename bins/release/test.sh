#!/usr/bin/env bash
# Installs the last commit outside the checkout, in each way that docs/messenger/install.md names, and uses it.
# Needs root, and what make.sh needs. To save a build, the release has the unoptimised programs that
# `cargo install` has made.
set -euo pipefail
cd "$(dirname "$0")/../.."
source bins/release/programs.sh
unset RUSTC_WORKSPACE_WRAPPER
export CARGO_INCREMENTAL=0 CARGO_PROFILE_DEV_DEBUG=false
cache=$(realpath -m "${CARGO_TARGET_DIR:-target}/outside")
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT

# `cargo install` would obey our [patch], so it gets a copy without that and the lock file. The same
# files give the same URL and commit, which cargo does not build again.
rm -rf "$cache/repository"
git init --quiet "$cache/repository"
git archive HEAD | tar -x --exclude Cargo.lock -C "$cache/repository"
(
  cd "$cache/repository"
  sed -i '/^\[patch/,/^$/d' Cargo.toml
  export GIT_{AUTHOR,COMMITTER}_{NAME=test,EMAIL=test@localhost,DATE=2000-01-01T00:00:00Z}
  git add --all --force
  git commit --quiet --no-gpg-sign --message 'Copy the last commit'
)
for crate in "${programs[@]}"; do
  env --chdir "$scratch" cargo install --quiet --debug --root "$scratch/cargo" --target-dir "$cache" \
    --git "file://$cache/repository" "$(field "$crate" name)"
done

bins/release/make.sh "$scratch/release" --programs "$scratch/cargo/bin"
bins/release/test-programs.sh "$scratch/release" "$scratch/cargo/bin"
bins/release/test-lookups.sh "$scratch/release"
raft-core/test-outside.sh "$scratch/release"
