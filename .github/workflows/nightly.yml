# The tests that take too long for each change (CONTRIBUTING.md).
name: nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  all:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    env:
      RUSTUP_TOOLCHAIN: "1.95"
      CARGO_INCREMENTAL: "0"
      CARGO_PROFILE_DEV_DEBUG: "false"
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-go@v6
        with:
          go-version-file: samples/go/go.mod
      # The tests install the official command line and the linters of the deployment with it.
      - uses: mamba-org/setup-micromamba@v3
      - name: Install what the runner lacks
        run: |
          rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --component clippy,rustfmt
          sudo apt-get update
          sudo apt-get install -y --no-install-recommends haproxy pgbouncer postgresql prometheus redis-server strace
          cargo install --locked cargo-deny
      - run: cargo xtask test all
