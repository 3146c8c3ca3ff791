//! The long builds that suites need besides the server under test.
//!
//! A build runs before the first suite that names it, with its own log and its own timeout. So the timeout of a suite does
//! not depend on what an earlier run has left in `target`.

use super::suite::{Kind, Suite, Tier, suite};

const fn build(name: &'static str, command: &'static str) -> Suite {
    suite(name, Tier::Nightly, Kind::Exclusive, &[], command)
}

/// `tests/cassandra/run` builds an optimised server before it runs any command. Suites without Cassandra use it too, where
/// a debug build is too slow: to fill its memory as a real server does, or to renew its lease during large requests.
pub(super) const OPTIMISED_SERVER: Suite = build("build/optimised", "tests/cassandra/run true");

pub(super) const CASSANDRA_STORES: Suite = build(
    "build/cassandra-stores",
    "cargo test --workspace --test stores --features steadfast/cassandra --target-dir target/cassandra --no-run",
);

/// It takes the commits from the tests, so that there is only one list of them.
pub(super) const RELEASES: Suite = build(
    "build/releases",
    r#"grep -oE '"[0-9a-f]{8}"' tests/promises/test_releases.py | sort -u | xargs -n 1 python3 tests/promises/build_release.py"#,
);

pub(super) const RUST_SDK: Suite = build("build/rust-sdk", "samples/run compile");

pub(super) const SIMULATION: Suite =
    build("build/simulation", "cargo build --profile sim --package steadfast-sim");

/// It builds the last commit, in a clone with the defaults of Git for Windows.
pub(super) const WINDOWS_SERVER: Suite = build(
    "build/windows",
    "rm -rf target/clone && git clone --quiet -c core.autocrlf=true -c core.symlinks=false . target/clone \
     && tests/platforms/build-for windows --manifest-path target/clone/Cargo.toml",
);

pub(super) const ARM64_SERVER: Suite = build("build/arm64", "tests/platforms/build-for arm64");
