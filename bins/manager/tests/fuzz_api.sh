#!/usr/bin/env bash
# Checks /openapi.json against a real manager with schemathesis, for at most two minutes.
# SEED=NUMBER repeats a run.
set -euo pipefail
cd "$(dirname "$0")/../../.."

tools=$PWD/target/tmp/schemathesis
export SCHEMATHESIS=$tools/bin/schemathesis
if [[ ! -x $SCHEMATHESIS ]]; then
  python3 -m venv "$tools" || { apt-get install -y -qq python3-venv && python3 -m venv "$tools"; }
  "$tools/bin/pip" install -q --disable-pip-version-check schemathesis==4.32.5 hypothesis==6.177.3
fi

tests=(cargo test --locked --workspace --test manager)
"${tests[@]}" --no-run
timeout --verbose 120 "${tests[@]}" -- --ignored --nocapture the_openapi_document
