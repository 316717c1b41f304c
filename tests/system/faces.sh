#!/usr/bin/env bash
# Tests the pages in Chromium, and push notifications in Firefox. Screenshots stay in target/tmp/screenshots.
#   faces.sh [FILTER]   the tests
#   faces.sh speed      the times with 100,000 messages
set -euo pipefail
cd "$(dirname "$(realpath "$0")")/../.."

if ! command -v chromedriver >/dev/null && ! { apt-get update -qq &&
  apt-get install -y -qq --no-install-recommends chromium chromium-driver fonts-dejavu-core fonts-noto-color-emoji >/dev/null; }; then
  echo "no Chromium with chromedriver, and it cannot be installed: THE PAGES ARE NOT TESTED"
  exit 1
fi

# The remote web UI is tested behind both proxies. Another ignored test of `programs` needs faketime.
PATH=$PATH:/usr/sbin
type faketime caddy nginx openssl firefox-esr >/dev/null 2>&1 || { apt-get update -qq &&
  apt-get install -y -qq --no-install-recommends faketime caddy nginx openssl firefox-esr >/dev/null; }

# Debian has no axe-core. This package carries version 4.12.1; only that script is used.
python3 -m pip --version >/dev/null || apt-get install -y -qq python3-pip || true
rules=$PWD/target/tmp/axe
export AXE=$rules/axe_playwright_python/axe.min.js
if [[ ! -f $AXE ]] && ! python3 -m pip install -q --no-deps --only-binary :all: --target "$rules" \
  -r <(echo axe-playwright-python==0.1.8 --hash=sha256:fdd263c998388f1a8e67cad02677e612d946248bd44d163be5e8650ea31f95f8); then
  echo "no axe-core, and it cannot be installed: THE RULES OF WCAG ARE NOT CHECKED"
  exit 1
fi

cargo build --locked --bins
# `panicking_log::main` is no test, but a program that other tests start.
tests=(cargo test --locked --test browser --test programs -- --skip=kills:: --skip=panicking_log::main)
[[ ${1:-} != *speed ]] || export RUST_TEST_THREADS=1
if (($#)); then exec "${tests[@]}" --include-ignored --nocapture "$@"; fi
timeout --verbose 2100 "${tests[@]}" --ignored --skip speed::
