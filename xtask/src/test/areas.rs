//! The files that several suites of the table depend on. `pattern` has the syntax.

/// What differs between a cluster and one server, and what starts a cluster for the tests.
pub(super) const CLUSTER: &str = "crates/peers crates/node/{proto,src/cluster} \
    crates/api/src/{cluster,forward.rs} crates/server/src/{drainage,hand_over,peer_requests}.rs \
    tests/cluster/balancer tests/shared/{members,postgres,serve}.py";

/// What each suite on real replicas needs to start them.
pub(super) const REPLICAS: &str =
    "tests/cassandra/{java.options,logback.xml,pom.xml,run} tests/shared/cassandra_*";

/// The code that differs between operating systems.
pub(super) const PLATFORM: &str = "crates/platform crates/crontab/src/runner \
    crates/store/src/sqlite/{files,library,open}.rs crates/store/src/postgres/address*";

/// The manifests, which say what is compiled and what a package holds.
pub(super) const MANIFESTS: &str = "Cargo.{toml,lock} crates/*/Cargo.toml";

pub(super) const WORKFLOWS: &str = "crates/engine/src/workflows/workflow crates/api/src/workflow";

pub(super) const JOBS: &str =
    "crates/{engine,http-port}/src/jobs crates/api/src/jobs* crates/proto/proto/steadfast/jobs";

pub(super) const FUNCTIONS: &str = "crates/engine/src/events crates/api/src/function \
    crates/node/src/outbound/functions crates/http-port/src/functions";

/// The pages that the program includes.
pub(super) const RUNBOOKS: &str =
    "crates/runbooks docs/operate/runbooks docs/start/why-is-it-stuck.md";

pub(super) const SMALL_SDK: &str = "clients/workflows/{src,build.js,package.json,tsconfig.json}";

pub(super) const BULLMQ: &str = "clients/bullmq/{src,package.json}";

/// What `cargo xtask dist` runs for each platform.
pub(super) const PACKING: &str = "xtask/src/dist deploy/{archive,npm,packer.sh,python}";

pub(super) const SIMULATOR: &str = "test-crates/{sim,workloads} xtask/src/sim.rs";
