# The tests that take too long for each change (CONTRIBUTING.md).
name: nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  # The matrix comes from the table of suites, so a new suite needs no change here.
  table:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    outputs:
      suites: ${{ steps.jobs.outputs.suites }}
    env:
      RUSTUP_TOOLCHAIN: "1.100"
    steps:
      - uses: actions/checkout@v5
      - id: jobs
        run: |
          rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
          suites="$(cargo xtask test jobs)"
          echo "suites=$suites" >>"$GITHUB_OUTPUT"

  suite:
    needs: table
    name: test ${{ matrix.suite }}
    strategy:
      fail-fast: false
      matrix:
        suite: ${{ fromJSON(needs.table.outputs.suites) }}
    runs-on: ubuntu-24.04
    # The suite and its own build have an hour each. The third hour is for the programs and the server.
    timeout-minutes: 180
    env:
      SUITE: ${{ matrix.suite }}
      RUSTUP_TOOLCHAIN: "1.100"
      CARGO_INCREMENTAL: "0"
      CARGO_PROFILE_DEV_DEBUG: "false"
    steps:
      - uses: actions/checkout@v5
        with:
          # The test of a rolling upgrade builds the released commits.
          fetch-depth: 0
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - uses: actions/setup-python@v6
        with:
          python-version: "3.15"
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: 25
      - uses: actions/setup-go@v6
        with:
          go-version-file: samples/go/go.mod
      # `cargo xtask setup` installs pinned programs with it.
      - uses: mamba-org/setup-micromamba@v3
      - name: Install what the runner lacks
        run: |
          rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --component clippy,rustfmt
          sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
          cargo xtask setup "$SUITE"
      - name: Make the image of the guest, which needs root
        if: startsWith(matrix.suite, 'guest/')
        run: sudo tests/guest/make-image target/guest
      - run: cargo xtask test "$SUITE"

  # The README's test command, with only what the README asks for.
  macos:
    strategy:
      fail-fast: false
      matrix:
        runner: [macos-15, macos-15-intel]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 120
    env:
      RUSTUP_TOOLCHAIN: "1.100"
      CARGO_INCREMENTAL: "0"
      CARGO_PROFILE_DEV_DEBUG: "false"
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - uses: actions/setup-python@v6
        with:
          python-version: "3.15"
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      - run: cargo xtask test

  # A first workflow, from a clone with the defaults of Git for Windows. No step uses bash.
  windows:
    runs-on: windows-latest
    timeout-minutes: 90
    defaults:
      run:
        shell: pwsh
    env:
      RUSTUP_TOOLCHAIN: "1.100"
      CARGO_INCREMENTAL: "0"
      CARGO_PROFILE_DEV_DEBUG: "false"
    steps:
      # The runner's own Git makes symbolic links.
      - run: |
          git config --global core.autocrlf true
          git config --global core.symlinks false
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - uses: actions/setup-python@v6
        with:
          python-version: "3.15"
      - run: rustup toolchain install $env:RUSTUP_TOOLCHAIN --profile minimal
      - run: cargo build --locked --package steadfast --features cassandra
      - run: Add-Content $env:GITHUB_PATH "$PWD\target\debug"
      # The project of the small SDK has files that are behind symbolic links in the repository.
      - name: Run the first workflows, and their tests
        working-directory: ${{ runner.temp }}
        run: |
          $PSNativeCommandUseErrorActionPreference = $true
          foreach ($project in 'python workflow', 'typescript workflow', 'typescript steps') {
            $language, $kind = -split $project
            steadfast init $project --language $language --kind $kind
            & ".\$project\run.cmd"
            & ".\$project\run.cmd" test
          }
