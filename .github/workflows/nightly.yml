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
        with:
          # The test of a rolling upgrade builds the released commits.
          fetch-depth: 0
      - uses: actions/setup-go@v6
        with:
          go-version-file: samples/go/go.mod
      # `cargo xtask setup` installs pinned programs with it.
      - uses: mamba-org/setup-micromamba@v3
      - name: Install what the runner lacks
        run: |
          rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --component clippy,rustfmt
          sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
          cargo xtask setup all
      - run: cargo xtask test all
