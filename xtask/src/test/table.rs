//! The table of all suites: name, tier, kind, needs, command, build and paths (CONTRIBUTING.md).
//!
//! Suites start in this order, so the short ones of a tier come last. The first two tiers draw no random seed.
//! `tests/harness/test_tiers.py` checks that each case of the repository is in a tier.
//!
//! The paths say which files choose a suite in `cargo xtask test changed`. They name its own tests, and the code in which it
//! could find a fault that the first two tiers miss. Most suites run the whole server, so all the code that they run would be a
//! useless list. A suite of the tier ci has paths only for files that no nightly suite tests. `pattern` has the syntax.

use super::areas::*;
use super::builds::*;
use super::needs::*;
use super::suite::Kind::{Background, CargoTest, Exclusive, Test};
use super::suite::Tier::{Ci, Core, Nightly, OnRequest};
use super::suite::{Suite, suite};

/// Of the cases left out, three would count the emulator's memory, and three need more speed than it has.
macro_rules! not_in_an_emulator {
    () => {
        "-k 'not (test_requests_that_never_end or test_answers_that_the_client_does_not_read \
         or test_answers_of_nexus_endpoints_that_never_end or test_calls_that_are_cancelled_at_once \
         or test_requests_and_buffers_follow_the_limit_of_payloads or test_a_worker_that_stops_cancels_its_polls)'"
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
    suite("rust-services", Ci, CargoTest, &[LINUX, POSTGRES, OPENSSL, GIT, USER_NAMESPACES],
        "cargo test --workspace --no-fail-fast --tests -- --ignored --skip fixed_seeds:: --skip many_seeds:: --skip nightly:: --skip on_replicas::"),
    suite("lint/format", Ci, Background, &[RUSTFMT],
        "cargo fmt --all --check"),
    suite("lint/tidy", Ci, Background, &[],
        "cargo xtask tidy"),
    suite("lint/samples-lock", Ci, Background, &[],
        "cargo tree --locked --manifest-path samples/Cargo.toml --package embedded --depth 0"),
    suite("lint/scripts", Ci, Background, &[GIT],
        "tests/lint/run"),
    suite("lint/clippy", Ci, Background, &[CLIPPY],
        "cargo clippy --workspace --all-targets --keep-going --quiet -- --deny warnings"),
    suite("lint/cassandra", Ci, Background, &[CLIPPY],
        "cargo clippy --package steadfast-cassandra --features driver --no-deps --quiet -- --deny warnings"),
    // Its time is simulated, so it can use the CPU time that the other suites leave.
    suite("simulation", Ci, Background, &[LINUX],
        "cargo test --workspace --test seeds -- --ignored fixed_seeds::"),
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
        "tests/run pytest tests/operations -n 4 --dist worksteal -k 'not test_runbook_ or full_disk'")
        .paths(&["ops/grafana"]),
    suite("nodes", Ci, Test, &[LINUX, POSTGRES, OPENSSL, PGBOUNCER, HAPROXY],
        "tests/run pytest tests/cluster -n 3 --dist worksteal"),
    suite("outbox", Ci, Test, &[LINUX, POSTGRES, PGBOUNCER],
        "tests/run pytest tests/outbox -n 3 --dist worksteal"),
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
        "tests/run pytest tests/mcp")
        .paths(&["crates/mcp crates/http-port/src/mcp*"]),
    suite("small-sdk-services", Ci, Test, &[TEMPORAL],
        "tests/run node --test clients/workflows/test/services/*.test.js"),
    suite("wire-cold", Ci, Test, &[TEMPORAL],
        "tests/run python tests/wire/cold_mode.py tests/wire/test_history.py tests/wire/test_reset.py -n 4 -m 'not slow'"),
    suite("harness", Ci, Test, &[GIT, POSTGRES],
        "tests/run pytest tests/harness && tests/run node --test tests/shared/node/*.test.js"),
    suite("bench-rules", Ci, Test, &[],
        "tests/run pytest bench -ra -p no:cacheprovider"),
    // On a busy machine, a debug build takes longer for such a payload than its lease lasts.
    suite("large-payloads", Ci, Exclusive, &[POSTGRES],
        "tests/run --server pytest tests/sdk/python -k 'large_payloads and nodes'"),

    suite("rust-nightly", Nightly, CargoTest, &[LINUX, POSTGRES],
        "cargo test --workspace --no-fail-fast --tests -- --ignored nightly::")
        .paths(&[SIMULATOR,
            "test-crates/{conformance,crash,test-postgres,test-stores} crates/{clock,filter,store} crates/node/src/{cluster,shard}"]),
    suite("dependencies", Nightly, Background, &[CARGO_DENY],
        "cargo deny check bans licenses sources")
        .paths(&[MANIFESTS, "test-crates/*/Cargo.toml deny.toml"]),
    suite("lint/rustdoc", Nightly, Background, &[],
        "RUSTDOCFLAGS='--deny warnings --allow rustdoc::private_intra_doc_links' \
         cargo doc --workspace --exclude steadfast-proto --lib --no-deps --document-private-items --quiet \
         --features tokio/test-util")
        .paths(&["{crates,test-crates}/*/src crates/*/proto"]),
    suite("macos", Nightly, Background, &[LINUX, CROSS_TARGETS],
        "tests/platforms/check-macos")
        .paths(&[PLATFORM, MANIFESTS, "test-crates/{conformance,crash,loadgen} test-crates/sim/src/{main,os}.rs tests/platforms/check-macos"]),
    suite("embedding", Nightly, Background, &[],
        "cargo check --locked --manifest-path samples/Cargo.toml --package embedded --quiet --target-dir target/samples")
        .paths(&[MANIFESTS, "crates/steadfast/src/{lib.rs,server*} samples/{Cargo.*,embedded}"]),
    suite("ui", Nightly, Test, &[LINUX, CHROMIUM, TEMPORAL, OPENSSL],
        "tests/prepare samples && tests/run --server node --test --test-concurrency=2 tests/ui/tests/*.test.js")
        .paths(&[RUNBOOKS,
            "tests/ui tests/shared/node crates/{access,sdk-failures,text,ui} crates/http-port/src/pages crates/engine/src/explain",
            "crates/telemetry/src/audit* samples/agent"]),
    suite("outbox-nightly", Nightly, Test, &[LINUX, POSTGRES, PGBOUNCER],
        "tests/prepare recipes && tests/run pytest tests/outbox -m nightly")
        .paths(&["tests/outbox docs/guides/outbox.md crates/store/src/postgres/outbox.sql"]),
    suite("guides", Nightly, Test, &[CURL, PS],
        "tests/run pytest tests/guides -n 3")
        .paths(&[BULLMQ,
            "tests/guides tests/start/projects.py docs/guides/{cancellation,child-workflows,deploying-code,failed-jobs,flow-control,job-steps,jobs}.md",
            "docs/guides/{long-waits,retries-and-timeouts,run-logs,sagas,search-attributes,signals-and-queries,starting-workflows,webhooks}.md",
            "docs/guides/{bounded-fan-out,existing-app,moving-deadlines,polling,rate-limited-apis,rescheduling-jobs,worker-affinity}.md",
            "docs/migrate/from-schedulers.md"]),
    suite("replay-changes", Nightly, Test, &[LINUX, TEMPORAL],
        "tests/run pytest tests/replay -n 3 --dist worksteal -k 'test_changes and not (blames and python)'")
        .paths(&["tests/replay crates/{replay,sdk-failures} crates/steadfast/src/{cli,config}/replay.rs"]),
    suite("start", Nightly, Test, &[GIT, CURL, PS],
        "tests/prepare templates samples && tests/run pytest tests/start -n 4")
        .paths(&[SMALL_SDK, BULLMQ, "clients/bullmq-python/{src,pyproject.toml} tests/{prepare,start} docs/start/first-*.md README.md run",
            "crates/steadfast/{build.rs,templates} crates/steadfast/src/{*.rs,run} crates/steadfast/src/cli/{init,project}"]),
    suite("packages", Nightly, Test, &[LINUX, DPKG, GIT, CURL],
        "tests/prepare wheels && tests/run pytest tests/packages")
        .paths(&[PACKING, "tests/packages deploy/{clients,debian,homebrew,install.sh,systemd} docs/start/install.md LICENSE",
            "clients/*/README.md clients/{bullmq,workflows}/package.json clients/workflows/{build.js,tsconfig.json} clients/bullmq-python/pyproject.toml"]),
    suite("reference/cli", Nightly, Test, &[TEMPORAL],
        "tests/run --server --reference python tests/reference/cli/compare.py")
        .paths(&["tests/reference/cli crates/api/src/{batch,deployment,namespace,schedule,task_queue,workflow}"]),
    suite("agents", Nightly, Test, &[POSTGRES, CHROMIUM],
        "tests/run pytest tests/agents -n 2")
        .paths(&["tests/agents tests/requirements.txt package-lock.json crates/engine/src/{streams,workflows/workflow_stream} crates/http-port/src/streams"]),
    suite("deploy", Nightly, Test, &[LINUX, POSTGRES, OPENSSL, HELM, ACTIONLINT, SYSTEMD, GIT, HAPROXY, COMPOSE, ETCD, KUBE_APISERVER, KUBECTL],
        "tests/run pytest tests/deploy -n 2 -k 'not run_on_cassandra'")
        .paths(&["tests/deploy deploy/{archive,compose,helm,systemd} ops/prometheus Dockerfile .dockerignore .gitattributes .github README.md",
            "crates/steadfast/src/config docs/operate/{cluster,deployment}.md docs/reference/configuration.md"]),
    suite("proxy", Nightly, Test, &[LINUX, NGINX, JAVA, MAVEN],
        "tests/run node --test tests/proxy/*.test.js")
        .paths(&["tests/proxy crates/{access,net,tls-trust} crates/http-port/src/pages crates/ui/src/public_path.rs docs/operate/{reverse-proxy,sign-in}.md"]),
    suite("runbooks", Nightly, Test, &[LINUX, POSTGRES, TEMPORAL, OPENSSL, PROMETHEUS, SEAWEEDFS, CURL, JQ, SQLITE],
        "tests/run pytest tests/operations -n 4 --dist worksteal -k 'test_runbook_ and not full_disk'")
        .paths(&[RUNBOOKS,
            "tests/operations ops/{keda,prometheus} crates/{client,cold,telemetry} crates/{api,node}/src/diagnosis crates/engine/src/explain",
            "crates/node/src/quotas crates/server/src/{alerts,cold_store} crates/steadfast/src/cli"]),
    suite("cron-nightly", Nightly, Test, &[LINUX, POSTGRES],
        "tests/run pytest tests/cron -n 4 --dist worksteal -m nightly -k 'not test_debian_cron'")
        .paths(&["tests/cron crates/{crontab,due-times} crates/engine/src/workflows/schedule crates/api/src/recurring",
            "crates/steadfast/src/{cli,config,run}/cron.rs"]),
    suite("debian-cron", Nightly, Test, &[LINUX, ROOT, DEBIAN_CRON],
        "tests/run pytest tests/cron -n 3 -m nightly -k test_debian_cron")
        .paths(&["tests/cron crates/{crontab,due-times}"]),
    suite("patroni", Nightly, Test, &[LINUX, POSTGRES, PATRONI, ETCD],
        "tests/run pytest tests/patroni")
        .paths(&["tests/patroni crates/store/src/{continuity*,postgres,replication*} crates/node/src/lost_commits*"]),
    suite("small-sdk-bun", Nightly, Test, &[TEMPORAL],
        "tests/run clients/workflows/test/bun clients/workflows/test/*.test.js clients/workflows/test/services/*.test.js")
        .paths(&[SMALL_SDK, "clients/workflows/test docs/guides/small-sdk{,-testing}.md"]),
    suite("small-sdk-nextjs", Nightly, Test, &[],
        "tests/prepare nextjs && tests/run node --test clients/workflows/test/nextjs/*.test.js")
        .paths(&[SMALL_SDK, "clients/workflows/test/{nextjs,project.js} docs/guides/small-sdk-nextjs.md"]),
    suite("ways-to-start", Nightly, Test, &[REDIS],
        "tests/prepare nextjs && tests/run --server node --test clients/bullmq/test/tools/*.test.js")
        .paths(&[BULLMQ, "clients/bullmq/test/tools"]),
    suite("steps-nightly", Nightly, Test, &[POSTGRES, GIT, HISTORY],
        "tests/run pytest tests/steps -n 2 -m nightly")
        .paths(&[SMALL_SDK, "tests/steps"]),
    suite("races-nightly/sqlite", Nightly, Test, &[],
        "tests/run --server pytest tests/races -n 4 --dist worksteal -m nightly")
        .paths(&[WORKFLOWS, "tests/races crates/engine/src/workflows/schedule crates/node/src/{calls,matching,shard}"]),
    suite("races-nightly/old-sdk", Nightly, Test, &[],
        "tests/prepare old-sdk \
         && tests/run --server target/old-sdk/bin/python -m pytest tests/races -n 4 --dist worksteal -m 'nightly or not nightly'")
        .paths(&["tests/races crates/engine/src/workflows/workflow"]),
    // Temporal's dev server breaks the invariants when it is short of CPU time.
    suite("races-nightly/reference", Nightly, Exclusive, &[TEMPORAL],
        "tests/run --reference pytest tests/races -n 2 --dist worksteal -m 'nightly or not nightly'")
        .paths(&["tests/races"]),
    suite("cluster/races", Nightly, Test, &[POSTGRES],
        "tests/run --three-nodes pytest tests/races -n 3 --dist worksteal -m 'nightly or not nightly'")
        .paths(&[CLUSTER, "tests/races crates/engine/src/routing crates/node/src/{calls,matching}"]),
    // A payload of megabytes takes a debug node half a second of CPU time. On two busy cores, that outlasts its lease.
    suite("cluster/wire", Nightly, Exclusive, &[POSTGRES, TEMPORAL, OPENSSL],
        "tests/cassandra/run --three-nodes pytest tests/wire -n 4 --dist worksteal -m 'not (own_server or direct)'")
        .after(&OPTIMISED_SERVER)
        .paths(&[CLUSTER, "tests/{cassandra/run,conftest.py,pytest.ini,run,shared,wire} crates/{api,base,chunks,http-port,node,proto,rpc,server}",
            "crates/engine/src/{search,streams} crates/store/src/{group,postgres}"]),
    // It needs the optimised server for the same reason: one of its calls adds 6,000 jobs.
    suite("cluster/ui", Nightly, Test, &[LINUX, POSTGRES, CHROMIUM, TEMPORAL, OPENSSL],
        "tests/prepare samples && tests/cassandra/run --three-nodes node --test --test-concurrency=2 tests/ui/tests/*.test.js")
        .after(&OPTIMISED_SERVER)
        .paths(&[CLUSTER, "tests/{cassandra/run,ui}"]),
    suite("cluster/functions", Nightly, Test, &[POSTGRES],
        "tests/run pytest tests/functions --three-nodes -n 3 --dist worksteal -m 'not (own_server or needs)'")
        .paths(&[CLUSTER, FUNCTIONS, "tests/functions crates/engine/src/owned_rows"]),
    suite("cluster/python-sdk", Nightly, Test, &[POSTGRES, TEMPORAL],
        "tests/run --three-nodes pytest tests/sdk/python -n 4 --dist worksteal -k 'not (large_payloads and nodes)'")
        .paths(&["tests/sdk/python tests/requirements.txt crates/chunks crates/node/src/{deployments,matching}"]),
    suite("cluster/typescript-sdk", Nightly, Test, &[POSTGRES, OPENSSL],
        "tests/run --three-nodes tests/sdk/typescript/run")
        .paths(&["tests/sdk/typescript package-lock.json crates/node/src/matching"]),
    suite("cluster/bullmq", Nightly, Test, &[POSTGRES, REDIS],
        "tests/run --three-nodes node --test --test-concurrency=3 clients/bullmq/test/*.test.js clients/bullmq/test/services/*.test.js")
        .paths(&[CLUSTER, JOBS, BULLMQ, "clients/bullmq/test crates/engine/src/owned_rows"]),
    suite("cluster/samples", Nightly, Test, &[POSTGRES],
        "tests/run --three-nodes tests/samples typescript jobs events first-look python agent")
        .paths(&["tests/samples samples/{agent,events,jobs,package*.json,python,run,typescript}"]),
    suite("cluster/cli", Nightly, Test, &[POSTGRES, TEMPORAL],
        "tests/run --three-nodes --reference python tests/reference/cli/compare.py")
        .paths(&["tests/reference/cli crates/api/src/forward.rs"]),
    suite("cluster/sweep", Nightly, Test, &[POSTGRES, TEMPORAL],
        "tests/run --three-nodes --reference python tests/reference/sweep/sweep.py")
        .paths(&["tests/reference/sweep crates/api/src/{forward.rs,table,validate*}"]),
    suite("cluster/differential", Nightly, Test, &[POSTGRES, TEMPORAL],
        "tests/run --three-nodes --reference python tests/reference/differential/differential.py --seeds 1-12")
        .paths(&["tests/reference/differential crates/api/src/forward.rs"]),
    suite("go-java/go", Nightly, Test, &[GO, POSTGRES],
        "tests/run --server tests/sdk/go/run -v && tests/run --three-nodes tests/sdk/go/run -v")
        .paths(&[WORKFLOWS, "tests/sdk/go crates/sdk-failures/src/go*"]),
    suite("go-java/functions", Nightly, Test, &[GO, POSTGRES],
        "tests/run pytest tests/functions -m nightly && tests/run pytest tests/functions --three-nodes -m nightly")
        .paths(&[FUNCTIONS, "tests/functions"]),
    suite("go-java/replay", Nightly, Test, &[GO, JAVA, MAVEN],
        "tests/run pytest tests/replay -m nightly")
        .paths(&["tests/replay crates/replay tests/sdk/{go/go.mod,java/pom.xml}"]),
    suite("go-java/java", Nightly, Test, &[JAVA, MAVEN, POSTGRES, OPENSSL],
        "tests/run --server tests/sdk/java/run && tests/run --three-nodes tests/sdk/java/run")
        .paths(&[WORKFLOWS, "tests/sdk/java crates/sdk-failures/src/java* crates/node/src/time_skipping crates/api/src/test_service*"]),
    suite("go-java/samples", Nightly, Test, &[GO, JAVA, MAVEN, POSTGRES],
        "tests/run --server tests/samples go java && tests/run --three-nodes tests/samples go java \
         && gofmt -l samples/go | (! grep .) && go vet -C samples/go ./... \
         && mvn --quiet --batch-mode --file samples/java --activate-profiles lint")
        .paths(&["tests/samples samples/{go,java,run}"]),
    suite("go-java/projects", Nightly, Test, &[GO, JAVA, MAVEN, CURL, PS],
        "tests/run pytest tests/start -m nightly")
        .paths(&["tests/start crates/steadfast/templates/{common,go,java} crates/steadfast/src/cli/{init,project}"]),
    suite("cluster/rust-sdk", Nightly, Exclusive, &[POSTGRES],
        "tests/run --three-nodes tests/sdk/rust/run && tests/run --three-nodes tests/samples rust && samples/run embedded")
        .after(&RUST_SDK)
        .paths(&["tests/{samples,sdk/rust} samples/{Cargo.*,embedded,run,rust} crates/steadfast/{src/server*,tests}"]),
    // The first install and each start of an application take both cores of a small machine.
    suite("applications", Nightly, Exclusive, &[POSTGRES, REDIS, NODE_24],
        "tests/prepare applications && tests/run --server node --test --test-concurrency=1 tests/applications/*.test.js")
        .paths(&[BULLMQ, "tests/applications"]),
    // Three replicas take both cores of a small machine.
    suite("cassandra/stores", Nightly, Exclusive, &[LINUX, JAVA_17, MAVEN],
        "tests/run --cassandra cargo test --workspace --test stores --features steadfast/cassandra --target-dir target/cassandra \
         -- --ignored on_replicas::")
        .after(&CASSANDRA_STORES)
        .paths(&[REPLICAS, "crates/{cassandra,filter} crates/store/src/{*.rs,group} test-crates/{conformance,test-stores}"]),
    suite("cassandra/operations", Nightly, Exclusive, &[LINUX, JAVA_17, MAVEN, POSTGRES, OPENSSL],
        "tests/cassandra/run pytest tests/cassandra -k 'not (test_outages or test_full_disks or test_growth)'")
        .after(&OPTIMISED_SERVER)
        .paths(&[REPLICAS, "tests/cassandra tests/operations/moved.py crates/{cassandra,transfer}"]),
    suite("cassandra/faults", Nightly, Exclusive, &[LINUX, JAVA_17, MAVEN, POSTGRES, OPENSSL],
        "tests/cassandra/run pytest tests/cassandra -k 'test_outages or test_full_disks or test_growth'")
        .after(&OPTIMISED_SERVER)
        .paths(&[REPLICAS, "tests/cassandra tests/operations/scraping.py crates/cassandra"]),
    suite("cassandra/chart", Nightly, Exclusive, &[LINUX, JAVA_17, MAVEN, HELM, OPENSSL],
        "tests/cassandra/run pytest tests/deploy -k run_on_cassandra")
        .after(&OPTIMISED_SERVER)
        .paths(&[REPLICAS, "tests/deploy/{kubelet,programs,test_chart}.py deploy/helm"]),
    suite("cassandra/wire", Nightly, Exclusive, &[LINUX, JAVA_17, MAVEN, TEMPORAL, OPENSSL],
        "tests/cassandra/run --cassandra --three-nodes pytest tests/wire -n 4 --dist worksteal -m 'not (own_server or direct)'")
        .after(&OPTIMISED_SERVER)
        .paths(&[REPLICAS, "tests/wire crates/cassandra/src/{lists,reads*,registry*}"]),
    suite("cassandra/python-sdk", Nightly, Exclusive, &[LINUX, JAVA_17, MAVEN, POSTGRES, TEMPORAL],
        "tests/cassandra/run --cassandra --three-nodes pytest tests/sdk/python -n 4 --dist worksteal -k 'not (large_payloads and nodes)'")
        .after(&OPTIMISED_SERVER)
        .paths(&[REPLICAS, "tests/sdk/python"]),
    suite("cassandra/typescript-sdk", Nightly, Exclusive, &[LINUX, JAVA_17, MAVEN, OPENSSL],
        "tests/cassandra/run --cassandra --three-nodes tests/sdk/typescript/run")
        .after(&OPTIMISED_SERVER)
        .paths(&[REPLICAS, "tests/sdk/typescript"]),
    suite("cassandra/go-java", Nightly, Exclusive, &[LINUX, JAVA, JAVA_17, MAVEN, GO, OPENSSL],
        "tests/cassandra/run --cassandra --three-nodes sh -ec 'tests/sdk/go/run -v; tests/sdk/java/run'")
        .after(&OPTIMISED_SERVER)
        .paths(&[REPLICAS, "tests/sdk/{go,java}"]),
    suite("cassandra/bullmq", Nightly, Exclusive, &[LINUX, JAVA_17, MAVEN],
        "tests/cassandra/run --cassandra --three-nodes node --test --test-concurrency=3 clients/bullmq/test/*.test.js")
        .after(&OPTIMISED_SERVER)
        .paths(&[REPLICAS, "clients/bullmq/test crates/cassandra/src/tree"]),
    suite("cassandra/functions", Nightly, Exclusive, &[LINUX, JAVA_17, MAVEN],
        "tests/cassandra/run --cassandra pytest tests/functions --three-nodes -n 2 --dist worksteal -m 'not (own_server or needs)'")
        .after(&OPTIMISED_SERVER)
        .paths(&[REPLICAS, "tests/functions crates/cassandra/src/tree"]),
    suite("cassandra/chaos", Nightly, Exclusive, &[LINUX, JAVA_17, MAVEN],
        "STEADFAST_TEST_CASSANDRA_RELAYS=1 tests/cassandra/run --cassandra steadfast-crash \
         --chaos 600 --cassandra --concurrency 2 --workers 2 --rest 2000")
        .after(&OPTIMISED_SERVER)
        .paths(&[REPLICAS, "crates/cassandra test-crates/{crash,workloads}"]),
    suite("upgrade", Nightly, Exclusive, &[POSTGRES, GIT, HISTORY],
        "tests/run pytest tests/promises -m nightly")
        .after(&RELEASES)
        .paths(&["tests/promises crates/*/proto crates/{chunks,codegen,peers,transfer} crates/cold/src/format* crates/node/src/formats*",
            "crates/engine/src/{machine/journal,values/formats}.rs crates/store/src/{postgres,sqlite}/schema*"]),
    // Each of these three compiles the whole product, because that is what it tests.
    suite("installs/cargo", Nightly, Exclusive, &[LINUX, GIT, STRACE],
        "tests/prepare wheels && tests/run pytest tests/packages -v -m nightly -k test_cargo_installs")
        .paths(&["tests/packages/{conftest,installed,test_from_source,user}.py Cargo.toml .cargo crates/*/build.rs crates/steadfast/Cargo.toml",
            "crates/store/src/sqlite/library.rs"]),
    suite("installs/pip", Nightly, Exclusive, &[LINUX, GIT, STRACE],
        "tests/prepare wheels && tests/run pytest tests/packages -v -m nightly -k test_pip_installs")
        .paths(&["tests/packages/{conftest,installed,test_from_source,user}.py pyproject.toml deploy/python"]),
    suite("installs/crates", Nightly, Exclusive, &[LINUX, GIT],
        "tests/run pytest tests/packages -v -m nightly -k 'not (test_cargo_installs or test_pip_installs)'")
        .paths(&["tests/packages/test_from_source.py Cargo.toml crates/*/{Cargo.toml,build.rs} crates/codegen crates/runbooks/manual"]),
    suite("memory-limit", Nightly, Exclusive, &[LINUX],
        "tests/cassandra/run pytest tests/operations -m nightly -k 'not test_overload'")
        .after(&OPTIMISED_SERVER)
        .paths(&["tests/operations crates/base/src/memory_* crates/rpc crates/api/src/admission* crates/http-port/src/{body,strangers}*",
            "tests/cassandra/run"]),
    suite("overload", Nightly, Exclusive, &[LINUX, POSTGRES],
        "tests/cassandra/run pytest tests/operations -m nightly -k test_overload -v")
        .after(&OPTIMISED_SERVER)
        .paths(&["tests/operations/*overload.py crates/base/src/memory_* crates/engine/src/routing/matching crates/api/src/method crates/chunks",
            "crates/node/src/{matching,memory,shard} crates/node/src/outbound/functions tests/cassandra/run"]),
    suite("guest/debian", Nightly, Exclusive, &[LINUX, QEMU, DPKG, SYSTEMD],
        "tests/run pytest tests/guest -m nightly -k 'not test_docker'")
        .paths(&["tests/guest deploy/{debian,systemd} docs/operate/{backup,deployment}.md"]),
    suite("guest/docker", Nightly, Exclusive, &[LINUX, QEMU, DPKG, SYSTEMD],
        "tests/run pytest tests/guest -m nightly -k test_docker")
        .paths(&["tests/guest Dockerfile deploy/compose crates/base/src/memory_* docs/operate/deployment.md"]),
    suite("windows", Nightly, Exclusive, &[LINUX, CROSS_TARGETS, WINE, WINDOWS_RUNTIMES, GIT],
        "tests/run pytest tests/platforms -m nightly")
        .after(&WINDOWS_SERVER)
        .paths(&[PLATFORM, PACKING,
            "tests/platforms .gitattributes crates/steadfast/{Cargo.toml,build.rs,templates/common} crates/steadfast/src/{run,stop.rs}",
            "crates/steadfast/src/cli/{init,project}"]),
    suite("arm64/wire", Nightly, Exclusive, &[LINUX, CROSS_TARGETS, ARM64],
        concat!("STEADFAST_BINARY=$PWD/tests/platforms/steadfast-arm64 \
         tests/run --server pytest tests/wire -n 3 --dist worksteal -m 'not (needs or slow)' ", not_in_an_emulator!()))
        .after(&ARM64_SERVER)
        .paths(&["tests/wire tests/platforms/{build-for,steadfast-arm64} crates/platform/src/unix Cargo.lock"]),
    suite("arm64/wire-services", Nightly, Exclusive, &[LINUX, CROSS_TARGETS, ARM64, TEMPORAL, OPENSSL],
        concat!("STEADFAST_BINARY=$PWD/tests/platforms/steadfast-arm64 \
         tests/run --server pytest tests/wire -n 3 --dist worksteal -m 'needs or slow' ", not_in_an_emulator!()))
        .after(&ARM64_SERVER)
        .paths(&["tests/wire tests/platforms/{build-for,steadfast-arm64}"]),
    suite("simulation-nightly", Nightly, Exclusive, &[LINUX],
        "cargo test --profile sim --package steadfast-sim --test seeds -- --ignored many_seeds::")
        .after(&SIMULATION)
        .paths(&[SIMULATOR, "crates/{cassandra,clock,cold,node,peers} crates/engine/{proto,src} crates/server/src/{*.rs,cold_store}"]),
    // These look for new faults, from seeds that no run has had. Their logs name the seeds.
    suite("new-seeds/machines", Nightly, Exclusive, &[],
        "export STEADFAST_FUZZ_FROM=$(date +%s) && echo STEADFAST_FUZZ_FROM=$STEADFAST_FUZZ_FROM \
         && STEADFAST_FUZZ_SEEDS=300 cargo test --workspace --lib -- random_ jobs::tests::")
        .paths(&["crates/{chunks,engine} crates/cassandra/src/{tests,tree}"]),
    suite("new-seeds/kills", Nightly, Exclusive, &[LINUX, POSTGRES],
        "STEADFAST_KILL_SEED=$(date +%s) cargo test --workspace --test kill_loop -- --include-ignored")
        .paths(&["test-crates/{crash,workloads} crates/store/src/{postgres,sqlite} crates/node/src/shard crates/platform/src/unix/files.rs"]),
    suite("new-seeds/steps", Nightly, Exclusive, &[POSTGRES],
        "export PYTEST_ADDOPTS=--first-seed=$(date +%s) \
         && tests/run pytest tests/steps -k 'test_random or test_rules' -n 4 -v -m 'nightly or not nightly' --seeds 400")
        .paths(&[SMALL_SDK, "tests/steps crates/api/src/multiplex"]),
    suite("new-seeds/worker-stops", Nightly, Exclusive, &[],
        "export STOPS_FIRST_SEED=$(date +%s) && tests/run --server node --test clients/bullmq/test/random/*.test.js")
        .paths(&[JOBS, BULLMQ, "clients/bullmq/test/{random,support.js}"]),
    suite("new-seeds/simulation", Nightly, Exclusive, &[LINUX],
        "cargo xtask sim --first $(date +%s) --seeds 5000")
        .after(&SIMULATION)
        .paths(&[SIMULATOR, "crates/{clock,cold,node,peers} crates/engine/{proto,src} crates/server/src/{*.rs,cold_store}"]),
    suite("new-seeds/simulation-cassandra", Nightly, Exclusive, &[LINUX],
        "cargo xtask sim --cassandra --first $(date +%s) --seeds 2000")
        .after(&SIMULATION)
        .paths(&[SIMULATOR, "crates/cassandra"]),

    suite("soak", OnRequest, Exclusive, &[LINUX, POSTGRES],
        r#"bench/soak "$@""#),
    suite("release/wire", OnRequest, Test, &[TEMPORAL, OPENSSL],
        "tests/run --server pytest tests/wire -n 4 --dist worksteal"),
    suite("release/packages", OnRequest, Test, &[DPKG, GIT, CURL],
        r#"tests/prepare wheels && STEADFAST_PACKAGES="$PWD/target/packages" tests/run pytest tests/packages"#),
];
