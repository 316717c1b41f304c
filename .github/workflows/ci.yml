# Calls the gate. This workflow passes actionlint, but has not run on a hosted service.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 3 * * *"

permissions:
  contents: read

jobs:
  gate:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v7
        with:
          # The mixed-release tests build earlier commits.
          fetch-depth: 0
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3
      - run: rustup toolchain install 1.100 --profile minimal --component clippy,rustfmt && rustup default 1.100
      # Stages install packages, and create network namespaces and loop devices.
      - if: github.event_name != 'schedule'
        run: sudo --preserve-env env "PATH=$PATH" "HOME=$HOME" .ci/run
      # The stage `kubernetes` needs control groups of version 1, which these runners lack.
      - if: github.event_name == 'schedule'
        run: |
          mapfile -t stages < <(.ci/run --list | awk '$1 != "kubernetes" { print $1 }')
          sudo --preserve-env env "PATH=$PATH" "HOME=$HOME" .ci/run --full "${stages[@]}"
