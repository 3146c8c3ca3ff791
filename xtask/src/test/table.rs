//! The table of all suites: name, tier, kind, needs and command (CONTRIBUTING.md).
//!
//! Suites start in this order, so the short ones of a tier come last. The first two tiers draw no random seed.
//! `tests/harness/test_tiers.py` checks that each case of the repository is in a tier.

use super::builds::*;
use super::needs::*;
use super::suite::Kind::{CargoTest, Exclusive, Lint, Test};
use super::suite::Tier::{Ci, Core, Nightly, OnRequest};
use super::suite::{Suite, suite};

/// Of the cases left out, three would count the emulator's memory, and two need more speed than it has.
macro_rules! not_in_an_emulator {
    () => {
        "-k 'not (test_requests_that_never_end or test_answers_that_the_client_does_not_read \
         or test_answers_of_nexus_endpoints_that_never_end or test_calls_that_are_cancelled_at_once \
         or test_requests_and_buffers_follow_the_limit_of_payloads)'"
    };
}

#[rustfmt::skip]
pub(super) const SUITES: &[Suite] = &[
    suite("rust", Core, CargoTest, &[],
        "cargo test --workspace --no-fail-fast"),
    suite("wire", Core, Test, &[],
        "tests/run --server pytest tests/wire -n 4 --dist worksteal -m 'not (needs or slow)'"),
    suite("functions", Core, Test, &[],
        "tests/run pytest tests/functions -n 4 --dist worksteal -m 'not (needs or slow)'"),
    suite("python-sdk", Core, Test, &[],
        "tests/run --server pytest tests/sdk/python -n 4 --dist worksteal -m 'not (needs or slow)'"),
    suite("bullmq", Core, Test, &[],
        "tests/run --server node --test --test-concurrency=3 clients/bullmq/test/*.test.js"),
    suite("small-sdk", Core, Test, &[],
        "tests/run node --test --test-concurrency=3 clients/workflows/test/*.test.js"),
    suite("promises", Core, Test, &[],
        "tests/run pytest tests/promises -n 2 --dist worksteal -m 'not (needs or slow)'"),

    // It comes before the linters, which would make it wait for cargo's lock.
    suite("rust-services", Ci, CargoTest, &[LINUX, POSTGRES, OPENSSL, USER_NAMESPACES],
        "cargo test --workspace --no-fail-fast --tests -- --ignored --skip nightly:: --skip on_replicas::"),
    suite("lint/format", Ci, Lint, &[RUSTFMT],
        "cargo fmt --all --check"),
    suite("lint/tidy", Ci, Lint, &[],
        "cargo xtask tidy"),
    suite("lint/samples-lock", Ci, Lint, &[],
        "cargo tree --locked --manifest-path samples/Cargo.toml --package embedded --depth 0"),
    suite("lint/scripts", Ci, Lint, &[GIT],
        "tests/lint/run"),
    suite("lint/clippy", Ci, Lint, &[CLIPPY],
        "cargo clippy --workspace --all-targets --keep-going --quiet -- --deny warnings"),
    suite("lint/cassandra", Ci, Lint, &[CLIPPY],
        "cargo clippy --package steadfast-cassandra --features driver --no-deps --quiet -- --deny warnings"),
    // These mostly wait, which leaves CPU time to the failovers of `rust-services`.
    suite("wire-services", Ci, Test, &[TEMPORAL, OPENSSL],
        "tests/run --server pytest tests/wire -n 6 --dist worksteal -m 'needs or slow'"),
    suite("steps", Ci, Test, &[POSTGRES, OPENSSL],
        "tests/run pytest tests/steps -n 4"),
    suite("python-sdk-services", Ci, Test, &[POSTGRES, TEMPORAL],
        "tests/run --server pytest tests/sdk/python -n 4 --dist worksteal -m 'needs or slow' -k 'not (large_payloads and nodes)'"),
    suite("races", Ci, Test, &[],
        "tests/run --server pytest tests/races -n 4 --dist worksteal"),
    suite("ui-main-pages", Ci, Test, &[LINUX, CHROMIUM, OPENSSL],
        "tests/run --server node --test --test-concurrency=2 \
         tests/ui/tests/{functions,hostile,job-queues,overview,pages,roles,schedules,sign-in,workflow,workflow-actions}.test.js"),
    suite("operations", Ci, Test, &[LINUX, POSTGRES, TEMPORAL, OPENSSL, PROMETHEUS, SEAWEEDFS, CURL, JQ, SQLITE, USER_NAMESPACES],
        "tests/run pytest tests/operations -n 4 --dist worksteal -k 'not test_runbook_ or full_disk'"),
    suite("nodes", Ci, Test, &[LINUX, POSTGRES, OPENSSL, PGBOUNCER, HAPROXY],
        "tests/run pytest tests/cluster -n 3 --dist worksteal"),
    suite("functions-services", Ci, Test, &[LINUX, POSTGRES],
        "tests/run pytest tests/functions -n 4 --dist worksteal -m 'needs or slow'"),
    suite("cron", Ci, Test, &[LINUX, OPENSSL],
        "tests/run pytest tests/cron -n 6 --dist worksteal"),
    suite("replay", Ci, Test, &[LINUX, TEMPORAL],
        "tests/run pytest tests/replay -n 3 --dist worksteal -k 'not test_changes or (blames and python)'"),
    suite("typescript-sdk", Ci, Test, &[OPENSSL],
        "tests/run --server tests/sdk/typescript/run"),
    suite("bullmq-services", Ci, Test, &[REDIS],
        "tests/run --server node --test --test-concurrency=2 clients/bullmq/test/services/*.test.js"),
    suite("bullmq-python", Ci, Test, &[POSTGRES, REDIS, OPENSSL],
        "tests/run pytest clients/bullmq-python/test -n 4 --dist loadfile"),
    suite("promises-services", Ci, Test, &[POSTGRES],
        "tests/run pytest tests/promises -n 2 --dist worksteal -m 'needs or slow'"),
    suite("streams", Ci, Test, &[LINUX, POSTGRES, CHROMIUM],
        "tests/run pytest tests/streams -n 4 --dist worksteal"),
    suite("run", Ci, Test, &[PS],
        "tests/prepare samples && tests/run pytest tests/start/test_root_run.py -n 4"),
    suite("samples", Ci, Test, &[],
        "tests/run --server tests/samples typescript steps jobs events first-look python && samples/run agent --check"),
    suite("site", Ci, Test, &[MDBOOK, CHROMIUM],
        "tests/run node --test tests/site/*.test.js"),
    suite("reference/sweep", Ci, Test, &[TEMPORAL],
        "tests/run --server --reference python tests/reference/sweep/sweep.py"),
    suite("reference/differential", Ci, Test, &[TEMPORAL],
        "tests/run --server --reference python tests/reference/differential/differential.py --seeds 1-12"),
    suite("mcp", Ci, Test, &[POSTGRES, OPENSSL],
        "tests/run pytest tests/mcp"),
    suite("small-sdk-services", Ci, Test, &[TEMPORAL],
        "tests/run node --test clients/workflows/test/services/*.test.js"),
    suite("wire-cold", Ci, Test, &[TEMPORAL],
        "tests/run python tests/wire/cold_mode.py tests/wire/test_history.py tests/wire/test_reset.py -n 4 -m 'not slow'"),
    suite("harness", Ci, Test, &[GIT],
        "tests/run pytest tests/harness && tests/run node --test tests/shared/node/*.test.js"),
    suite("bench-rules", Ci, Test, &[],
        "tests/run pytest bench -ra -p no:cacheprovider"),
    // On a busy machine, a debug build takes longer for such a payload than its lease lasts.
    suite("large-payloads", Ci, Exclusive, &[POSTGRES],
        "tests/run --server pytest tests/sdk/python -k 'large_payloads and nodes'"),

    suite("rust-nightly", Nightly, CargoTest, &[LINUX, POSTGRES],
        "cargo test --workspace --no-fail-fast --tests -- --ignored nightly::"),
    suite("dependencies", Nightly, Lint, &[CARGO_DENY],
        "cargo deny check bans licenses sources"),
    suite("lint/rustdoc", Nightly, Lint, &[],
        "RUSTDOCFLAGS='--deny warnings --allow rustdoc::private_intra_doc_links' \
         cargo doc --workspace --exclude steadfast-proto --lib --no-deps --document-private-items --quiet \
         --features tokio/test-util"),
    suite("macos", Nightly, Lint, &[LINUX, CROSS_TOOLCHAIN],
        "tests/platforms/check-macos"),
    suite("embedding", Nightly, Lint, &[],
        "cargo check --locked --manifest-path samples/Cargo.toml --package embedded --quiet --target-dir target/samples"),
    suite("ui", Nightly, Test, &[LINUX, CHROMIUM, TEMPORAL, OPENSSL],
        "tests/prepare samples && tests/run --server node --test --test-concurrency=2 tests/ui/tests/*.test.js"),
    suite("guides", Nightly, Test, &[CURL, PS],
        "tests/run pytest tests/guides -n 3"),
    suite("replay-changes", Nightly, Test, &[LINUX, TEMPORAL],
        "tests/run pytest tests/replay -n 3 --dist worksteal -k 'test_changes and not (blames and python)'"),
    suite("start", Nightly, Test, &[GIT, CURL, PS],
        "tests/prepare templates samples && tests/run pytest tests/start -n 4"),
    suite("packages", Nightly, Test, &[LINUX, DPKG, GIT, CURL],
        "tests/prepare wheels && tests/run pytest tests/packages"),
    suite("reference/cli", Nightly, Test, &[TEMPORAL],
        "tests/run --server --reference python tests/reference/cli/compare.py"),
    suite("agents", Nightly, Test, &[POSTGRES, CHROMIUM],
        "tests/run pytest tests/agents -n 2"),
    suite("deploy", Nightly, Test, &[LINUX, POSTGRES, OPENSSL, HELM, ACTIONLINT, SYSTEMD, GIT, HAPROXY, COMPOSE, ETCD, KUBE_APISERVER, KUBECTL],
        "tests/run pytest tests/deploy -n 2 -k 'not run_on_cassandra'"),
    suite("proxy", Nightly, Test, &[LINUX, NGINX, JAVA],
        "tests/run node --test tests/proxy/*.test.js"),
    suite("runbooks", Nightly, Test, &[LINUX, POSTGRES, TEMPORAL, OPENSSL, PROMETHEUS, SEAWEEDFS, CURL, JQ, SQLITE],
        "tests/run pytest tests/operations -n 4 --dist worksteal -k 'test_runbook_ and not full_disk'"),
    suite("cron-nightly", Nightly, Test, &[LINUX, POSTGRES],
        "tests/run pytest tests/cron -n 4 --dist worksteal -m nightly"),
    suite("patroni", Nightly, Test, &[LINUX, POSTGRES, PATRONI, ETCD],
        "tests/run pytest tests/patroni"),
    suite("small-sdk-bun", Nightly, Test, &[TEMPORAL],
        "tests/run clients/workflows/test/bun clients/workflows/test/*.test.js clients/workflows/test/services/*.test.js"),
    suite("small-sdk-nextjs", Nightly, Test, &[],
        "tests/prepare nextjs && tests/run node --test clients/workflows/test/nextjs/*.test.js"),
    suite("steps-nightly", Nightly, Test, &[POSTGRES, GIT, HISTORY],
        "tests/run pytest tests/steps -n 2 -m nightly"),
    suite("races-nightly/sqlite", Nightly, Test, &[],
        "tests/run --server pytest tests/races -n 4 --dist worksteal -m nightly"),
    suite("races-nightly/old-sdk", Nightly, Test, &[],
        "tests/prepare old-sdk \
         && tests/run --server target/old-sdk/bin/python -m pytest tests/races -n 4 --dist worksteal -m 'nightly or not nightly'"),
    // Temporal's dev server breaks the invariants when it is short of CPU time.
    suite("races-nightly/reference", Nightly, Exclusive, &[TEMPORAL],
        "tests/run --reference pytest tests/races -n 2 --dist worksteal -m 'nightly or not nightly'"),
    suite("cluster/races", Nightly, Test, &[POSTGRES],
        "tests/run --three-nodes pytest tests/races -n 3 --dist worksteal -m 'nightly or not nightly'"),
    suite("cluster/wire", Nightly, Test, &[POSTGRES, TEMPORAL, OPENSSL],
        "tests/run --three-nodes pytest tests/wire -n 4 --dist worksteal -m 'not (own_server or direct)'"),
    suite("cluster/ui", Nightly, Test, &[LINUX, POSTGRES, CHROMIUM, TEMPORAL, OPENSSL],
        "tests/prepare samples && tests/run --three-nodes node --test --test-concurrency=2 tests/ui/tests/*.test.js"),
    suite("cluster/functions", Nightly, Test, &[POSTGRES],
        "tests/run pytest tests/functions --three-nodes -n 3 --dist worksteal -m 'not (own_server or needs)'"),
    suite("cluster/python-sdk", Nightly, Test, &[POSTGRES, TEMPORAL],
        "tests/run --three-nodes pytest tests/sdk/python -n 4 --dist worksteal -k 'not (large_payloads and nodes)'"),
    suite("cluster/typescript-sdk", Nightly, Test, &[POSTGRES, OPENSSL],
        "tests/run --three-nodes tests/sdk/typescript/run"),
    suite("cluster/bullmq", Nightly, Test, &[POSTGRES, REDIS],
        "tests/run --three-nodes node --test --test-concurrency=3 clients/bullmq/test/*.test.js clients/bullmq/test/services/*.test.js"),
    suite("cluster/samples", Nightly, Test, &[POSTGRES],
        "tests/run --three-nodes tests/samples typescript jobs events first-look python agent"),
    suite("cluster/cli", Nightly, Test, &[POSTGRES, TEMPORAL],
        "tests/run --three-nodes --reference python tests/reference/cli/compare.py"),
    suite("cluster/sweep", Nightly, Test, &[POSTGRES, TEMPORAL],
        "tests/run --three-nodes --reference python tests/reference/sweep/sweep.py"),
    suite("cluster/differential", Nightly, Test, &[POSTGRES, TEMPORAL],
        "tests/run --three-nodes --reference python tests/reference/differential/differential.py --seeds 1-12"),
    suite("go-java/go", Nightly, Test, &[GO, POSTGRES],
        "tests/run --server tests/sdk/go/run -v && tests/run --three-nodes tests/sdk/go/run -v"),
    suite("go-java/functions", Nightly, Test, &[GO, POSTGRES],
        "tests/run pytest tests/functions -m nightly && tests/run pytest tests/functions --three-nodes -m nightly"),
    suite("go-java/replay", Nightly, Test, &[GO, JAVA],
        "tests/run pytest tests/replay -m nightly"),
    suite("go-java/java", Nightly, Test, &[JAVA, POSTGRES, OPENSSL],
        "tests/run --server tests/sdk/java/run && tests/run --three-nodes tests/sdk/java/run"),
    suite("go-java/samples", Nightly, Test, &[GO, JAVA, POSTGRES],
        "tests/run --server tests/samples go java && tests/run --three-nodes tests/samples go java \
         && gofmt -l samples/go | (! grep .) && go vet -C samples/go ./... \
         && mvn --quiet --batch-mode --file samples/java --activate-profiles lint"),
    suite("go-java/projects", Nightly, Test, &[GO, JAVA, CURL, PS],
        "tests/run pytest tests/start -m nightly"),
    suite("cluster/rust-sdk", Nightly, Exclusive, &[POSTGRES],
        "tests/run --three-nodes tests/sdk/rust/run && tests/run --three-nodes tests/samples rust && samples/run embedded")
        .after(&RUST_SDK),
    // Three replicas take both cores of a small machine.
    suite("cassandra/stores", Nightly, Exclusive, &[LINUX, JAVA],
        "tests/run --cassandra cargo test --workspace --test stores --features steadfast/cassandra --target-dir target/cassandra \
         -- --ignored on_replicas::")
        .after(&CASSANDRA_STORES),
    suite("cassandra/operations", Nightly, Exclusive, &[LINUX, JAVA, POSTGRES, OPENSSL],
        "tests/cassandra/run pytest tests/cassandra -k 'not (test_outages or test_full_disks or test_growth)'")
        .after(&CASSANDRA_SERVER),
    suite("cassandra/faults", Nightly, Exclusive, &[LINUX, JAVA, POSTGRES, OPENSSL],
        "tests/cassandra/run pytest tests/cassandra -k 'test_outages or test_full_disks or test_growth'")
        .after(&CASSANDRA_SERVER),
    suite("cassandra/chart", Nightly, Exclusive, &[LINUX, JAVA, HELM, OPENSSL],
        "tests/cassandra/run pytest tests/deploy -k run_on_cassandra")
        .after(&CASSANDRA_SERVER),
    suite("cassandra/wire", Nightly, Exclusive, &[LINUX, JAVA, TEMPORAL, OPENSSL],
        "tests/cassandra/run --cassandra --three-nodes pytest tests/wire -n 4 --dist worksteal -m 'not (own_server or direct)'")
        .after(&CASSANDRA_SERVER),
    suite("cassandra/python-sdk", Nightly, Exclusive, &[LINUX, JAVA, POSTGRES, TEMPORAL],
        "tests/cassandra/run --cassandra --three-nodes pytest tests/sdk/python -n 4 --dist worksteal -k 'not (large_payloads and nodes)'")
        .after(&CASSANDRA_SERVER),
    suite("cassandra/typescript-sdk", Nightly, Exclusive, &[LINUX, JAVA, OPENSSL],
        "tests/cassandra/run --cassandra --three-nodes tests/sdk/typescript/run")
        .after(&CASSANDRA_SERVER),
    suite("cassandra/go-java", Nightly, Exclusive, &[LINUX, JAVA, GO, OPENSSL],
        "tests/cassandra/run --cassandra --three-nodes sh -ec 'tests/sdk/go/run -v; tests/sdk/java/run'")
        .after(&CASSANDRA_SERVER),
    suite("cassandra/bullmq", Nightly, Exclusive, &[LINUX, JAVA],
        "tests/cassandra/run --cassandra --three-nodes node --test --test-concurrency=3 clients/bullmq/test/*.test.js")
        .after(&CASSANDRA_SERVER),
    suite("cassandra/functions", Nightly, Exclusive, &[LINUX, JAVA],
        "tests/cassandra/run --cassandra pytest tests/functions --three-nodes -n 2 --dist worksteal -m 'not (own_server or needs)'")
        .after(&CASSANDRA_SERVER),
    suite("cassandra/chaos", Nightly, Exclusive, &[LINUX, JAVA],
        "STEADFAST_TEST_CASSANDRA_RELAYS=1 tests/cassandra/run --cassandra steadfast-crash \
         --chaos 600 --cassandra --concurrency 2 --workers 2 --rest 2000")
        .after(&CASSANDRA_SERVER),
    suite("upgrade", Nightly, Exclusive, &[POSTGRES, GIT, HISTORY],
        "tests/run pytest tests/promises -m nightly")
        .after(&RELEASES),
    // Each of these three compiles the whole product, because that is what it tests.
    suite("installs/cargo", Nightly, Exclusive, &[LINUX, GIT, STRACE],
        "tests/prepare wheels && tests/run pytest tests/packages -v -m nightly -k test_cargo_installs"),
    suite("installs/pip", Nightly, Exclusive, &[LINUX, GIT, STRACE],
        "tests/prepare wheels && tests/run pytest tests/packages -v -m nightly -k test_pip_installs"),
    suite("installs/crates", Nightly, Exclusive, &[LINUX, GIT],
        "tests/run pytest tests/packages -v -m nightly -k 'not (test_cargo_installs or test_pip_installs)'"),
    suite("memory-limit", Nightly, Exclusive, &[LINUX],
        "tests/run pytest tests/operations -m nightly"),
    suite("guest/debian", Nightly, Exclusive, &[LINUX, QEMU, DPKG, SYSTEMD],
        "tests/run pytest tests/guest -m nightly -k 'not test_docker'"),
    suite("guest/docker", Nightly, Exclusive, &[LINUX, QEMU, DPKG, SYSTEMD],
        "tests/run pytest tests/guest -m nightly -k test_docker"),
    suite("windows", Nightly, Exclusive, &[LINUX, CROSS_TOOLCHAIN, WINE, WINDOWS_RUNTIMES, GIT],
        "tests/run pytest tests/platforms -m nightly")
        .after(&WINDOWS_SERVER),
    suite("arm64/wire", Nightly, Exclusive, &[LINUX, CROSS_TOOLCHAIN, ARM64],
        concat!("STEADFAST_BINARY=$PWD/tests/platforms/steadfast-arm64 \
         tests/run --server pytest tests/wire -n 3 --dist worksteal -m 'not (needs or slow)' ", not_in_an_emulator!()))
        .after(&ARM64_SERVER),
    suite("arm64/wire-services", Nightly, Exclusive, &[LINUX, CROSS_TOOLCHAIN, ARM64, TEMPORAL, OPENSSL],
        concat!("STEADFAST_BINARY=$PWD/tests/platforms/steadfast-arm64 \
         tests/run --server pytest tests/wire -n 3 --dist worksteal -m 'needs or slow' ", not_in_an_emulator!()))
        .after(&ARM64_SERVER),
    // These look for new faults, from seeds that no run has had. Their logs name the seeds.
    suite("new-seeds/machines", Nightly, Exclusive, &[],
        "export STEADFAST_FUZZ_FROM=$(date +%s) && echo STEADFAST_FUZZ_FROM=$STEADFAST_FUZZ_FROM \
         && STEADFAST_FUZZ_SEEDS=300 cargo test --workspace --lib -- random_ jobs::tests::"),
    suite("new-seeds/kills", Nightly, Exclusive, &[LINUX, POSTGRES],
        "STEADFAST_KILL_SEED=$(date +%s) cargo test --workspace --test kill_loop -- --include-ignored"),
    suite("new-seeds/steps", Nightly, Exclusive, &[POSTGRES],
        "export PYTEST_ADDOPTS=--first-seed=$(date +%s) \
         && tests/run pytest tests/steps -k 'test_random or test_rules' -n 4 -v -m 'nightly or not nightly' --seeds 400"),
    suite("new-seeds/worker-stops", Nightly, Exclusive, &[],
        "export STOPS_FIRST_SEED=$(date +%s) && tests/run --server node --test clients/bullmq/test/random/*.test.js"),
    suite("new-seeds/simulation", Nightly, Exclusive, &[LINUX],
        "cargo xtask sim --first $(date +%s) --seeds 5000")
        .after(&SIMULATION),
    suite("new-seeds/simulation-cassandra", Nightly, Exclusive, &[LINUX],
        "cargo xtask sim --cassandra --first $(date +%s) --seeds 2000")
        .after(&SIMULATION),

    suite("soak", OnRequest, Exclusive, &[LINUX, POSTGRES],
        r#"bench/soak "$@""#),
    suite("release/wire", OnRequest, Test, &[TEMPORAL, OPENSSL],
        "tests/run --server pytest tests/wire -n 4 --dist worksteal"),
    suite("release/packages", OnRequest, Test, &[DPKG, GIT, CURL],
        r#"tests/prepare wheels && STEADFAST_PACKAGES="$PWD/target/packages" tests/run pytest tests/packages"#),
];
