//! What suites need of a machine, how to find out whether it is there, and where it comes from.

use std::process::Stdio;

use super::environment;
use super::suite::Suite;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Need {
    pub(super) name: &'static str,
    /// A command that succeeds if the need is met.
    probe: &'static str,
    pub(super) source: Source,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Source {
    /// The packages for apt, and those for Homebrew. If Debian and Ubuntu differ, `apt` has both, with " or " between them.
    System { apt: &'static str, brew: &'static str },
    /// Pinned packages of conda-forge, so that a new version cannot fail a change. They go to `target/programs/NAME`.
    Conda(&'static str),
    /// A command that needs no root.
    Command(&'static str),
    /// Advice for what `cargo xtask setup` cannot install.
    Manual(&'static str),
}

const fn need(name: &'static str, probe: &'static str, source: Source) -> Need {
    Need { name, probe, source }
}

const fn system(apt: &'static str, brew: &'static str) -> Source {
    Source::System { apt, brew }
}

/// All suites need these. Cargo has checked the version of Rust before this program runs.
const TOOLCHAINS: [Need; 3] = [
    need(
        "a C compiler",
        "${CC:-cc} --version",
        Source::Manual("apt-get install build-essential, or xcode-select --install"),
    ),
    need(
        "Node.js 26 or newer, with npm",
        "command -v npm && node -e 'process.exit(parseInt(process.versions.node) >= 26 ? 0 : 1)'",
        Source::Manual("brew install node, or see https://nodejs.org/en/download"),
    ),
    need(
        "Python 3.15 or newer, with venv",
        "python3 -c 'import ensurepip, sqlite3, ssl, sys, venv; sys.exit(sys.version_info < (3, 15))'",
        Source::Manual("brew install python, or see https://www.python.org/downloads"),
    ),
];

/// On another system, a suite with this need is skipped.
pub(super) const LINUX: Need =
    need("linux", "[[ $OSTYPE == linux* ]]", Source::Manual("use Linux"));

pub(super) const USER_NAMESPACES: Need = need(
    "user-namespaces",
    "unshare --user --map-root-user --mount true",
    Source::Manual(
        "allow them; on Ubuntu with sysctl kernel.apparmor_restrict_unprivileged_userns=0",
    ),
);

/// Debian's cron changes its user and groups, which a user namespace does not allow.
pub(super) const ROOT: Need =
    need("root", "unshare --mount true", Source::Manual("run it as root"));
/// It is only unpacked, so that no service starts.
pub(super) const DEBIAN_CRON: Need = need(
    "debian-cron",
    "test -x target/programs/debian-cron/usr/sbin/cron",
    Source::Command(
        "mkdir -p target/programs/debian-cron && cd target/programs/debian-cron && apt-get download cron && dpkg-deb -x cron_*.deb .",
    ),
);

pub(super) const POSTGRES: Need = need(
    "postgres",
    r#""${POSTGRES_BIN:+$POSTGRES_BIN/}initdb" --version | grep -E '\) (1[5-9]|[2-9][0-9])'"#,
    system("postgresql", "postgresql"),
);
pub(super) const CHROMIUM: Need = need(
    "chromium",
    r#"command -v "$CHROMIUM""#,
    system("chromium-headless-shell or chromium", "google-chrome"),
);
pub(super) const CURL: Need = need("curl", "command -v curl", system("curl", "curl"));
pub(super) const DPKG: Need =
    need("dpkg", "[[ $OSTYPE != linux* ]] || command -v dpkg-deb", system("dpkg", "dpkg"));
pub(super) const GIT: Need = need("git", "command -v git", system("git", "git"));
pub(super) const HAPROXY: Need =
    need("haproxy", "command -v haproxy", system("haproxy", "haproxy"));
pub(super) const JQ: Need = need("jq", "command -v jq", system("jq", "jq"));
pub(super) const NGINX: Need = need("nginx", "command -v nginx", system("nginx", "nginx"));
pub(super) const OPENSSL: Need =
    need("openssl", "command -v openssl", system("openssl", "openssl"));
pub(super) const PATRONI: Need =
    need("patroni", "command -v patroni", system("patroni python3-etcd", "patroni"));
pub(super) const PGBOUNCER: Need =
    need("pgbouncer", "command -v pgbouncer", system("pgbouncer", "pgbouncer"));
pub(super) const PROMETHEUS: Need = need(
    "prometheus",
    "command -v prometheus && command -v promtool",
    system("prometheus", "prometheus"),
);
pub(super) const PS: Need = need("ps", "command -v ps", system("procps", "procps"));
pub(super) const REDIS: Need =
    need("redis", "command -v redis-server", system("redis-server", "redis"));
pub(super) const SQLITE: Need = need("sqlite3", "command -v sqlite3", system("sqlite3", "sqlite"));
pub(super) const STRACE: Need = need("strace", "command -v strace", system("strace", "strace"));
pub(super) const SYSTEMD: Need =
    need("systemd", "command -v systemd-analyze", system("systemd", "systemd"));
pub(super) const ARM64: Need = need(
    "arm64",
    "command -v qemu-aarch64 && command -v aarch64-linux-gnu-gcc",
    system("qemu-user gcc-aarch64-linux-gnu libc6-dev-arm64-cross", "qemu"),
);
pub(super) const QEMU: Need = need(
    "qemu",
    "hash qemu-system-x86_64 debootstrap mke2fs strip",
    system("qemu-system-x86 debootstrap debian-archive-keyring e2fsprogs binutils", "qemu"),
);
pub(super) const WINE: Need = need(
    "wine",
    "command -v wine && command -v x86_64-w64-mingw32-gcc",
    system("wine wine64 gcc-mingw-w64-x86-64-win32", "wine-stable mingw-w64"),
);
pub(super) const MAVEN: Need = need("maven", "command -v mvn", system("maven", "maven"));

pub(super) const ACTIONLINT: Need =
    need("actionlint", "command -v actionlint", Source::Conda("actionlint=1.7.12"));
pub(super) const CARGO_DENY: Need =
    need("cargo-deny", "cargo deny --version", Source::Conda("cargo-deny=0.19.0"));
pub(super) const COMPOSE: Need =
    need("docker-compose", "command -v docker-compose", Source::Conda("docker-compose=5.5.1"));
pub(super) const ETCD: Need = need("etcd", "command -v etcd", Source::Conda("etcd=3.4.16"));
pub(super) const HELM: Need =
    need("helm", "command -v helm", Source::Conda("kubernetes-helm=4.2.0"));
pub(super) const KUBE_APISERVER: Need =
    need("kube-apiserver", "command -v kube-apiserver", Source::Conda("kubernetes-server=1.34.3"));
pub(super) const KUBECTL: Need =
    need("kubectl", "command -v kubectl", Source::Conda("kubernetes-client=1.34.3"));
pub(crate) const MDBOOK: Need =
    need("mdbook", "mdbook --version | grep -F v0.5.", Source::Conda("mdbook=0.5.2"));
/// Cassandra 5.0 runs on no newer Java. It is not on the PATH, so that the other suites keep the machine's version.
pub(super) const JAVA_17: Need =
    need("java-17", "test -x target/programs/java-17/bin/java", Source::Conda("openjdk=17.0.18"));
/// n8n needs it. It is not on the PATH, so that the other suites keep the machine's version.
pub(super) const NODE_24: Need =
    need("node-24", "test -x target/programs/node-24/bin/node", Source::Conda("nodejs=24.16.0"));
pub(super) const SEAWEEDFS: Need =
    need("weed", r#"command -v "$WEED""#, Source::Conda("seaweedfs=4.18"));
pub(super) const TEMPORAL: Need =
    need("temporal", r#"command -v "$TEMPORAL""#, Source::Conda("temporalio-cli=1.7.0"));
/// Python 3.12 crashes under Wine 8.
pub(super) const WINDOWS_RUNTIMES: Need = need(
    "windows-runtimes",
    "test -f target/programs/windows-runtimes/node.exe",
    Source::Conda("--platform win-64 python=3.11 nodejs=22"),
);
pub(super) const MICROMAMBA: Need = need(
    "micromamba",
    "command -v micromamba",
    Source::Manual("brew install micromamba, or see https://mamba.readthedocs.io"),
);

pub(super) const CLIPPY: Need =
    need("clippy", "cargo clippy --version", Source::Command("rustup component add clippy"));
pub(super) const RUSTFMT: Need =
    need("rustfmt", "cargo fmt --version", Source::Command("rustup component add rustfmt"));
pub(super) const CROSS_TARGETS: Need = need(
    "cross-targets",
    r#"cd "$(rustc --print sysroot)/lib/rustlib" && ls aarch64-apple-darwin aarch64-unknown-linux-gnu x86_64-pc-windows-gnu"#,
    Source::Command(
        "rustup target add aarch64-apple-darwin aarch64-unknown-linux-gnu x86_64-pc-windows-gnu",
    ),
);
pub(super) const JAVA: Need = need(
    "java",
    "javac --release 25 -version",
    Source::Manual("brew install openjdk, or get JDK 25 from https://adoptium.net"),
);
pub(super) const GO: Need = need(
    "go",
    "go list -C samples/go -m",
    Source::Manual("brew install go, or get Go 1.27 from https://go.dev/dl"),
);
pub(super) const HISTORY: Need =
    need("git-history", "git cat-file -e 30b8f571", Source::Manual("git fetch --unshallow"));

impl Need {
    pub(crate) fn is_met(&self) -> bool {
        let mut probe = environment::shell(self.probe);
        probe.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        probe.status().is_ok_and(|status| status.success())
    }

    /// One line that says how to get it.
    pub(super) fn advice(&self) -> String {
        let how = match self.source {
            Source::System { brew, .. } if cfg!(target_os = "macos") => {
                format!("brew install {brew}")
            }
            Source::System { apt, .. } => format!("apt-get install {apt}"),
            Source::Conda(packages) => format!("{packages} from conda-forge"),
            Source::Command(text) | Source::Manual(text) => text.to_owned(),
        };
        format!("  {}: {how}", self.name)
    }
}

pub(super) fn can_run_here(suite: &Suite) -> bool {
    cfg!(target_os = "linux") || !suite.needs.contains(&LINUX)
}

/// All that these suites need, each once.
pub(super) fn of(suites: &[&Suite]) -> Vec<Need> {
    let mut needs = TOOLCHAINS.to_vec();
    for need in suites.iter().filter(|suite| can_run_here(suite)).flat_map(|suite| suite.needs) {
        if !needs.contains(need) {
            needs.push(*need);
        }
    }
    needs
}

pub(super) fn missing(suites: &[&Suite]) -> Vec<Need> {
    of(suites).into_iter().filter(|need| !need.is_met()).collect()
}

/// Names all that is missing at once. `words` have chosen the suites.
pub(super) fn check(suites: &[&Suite], words: &[&str]) -> Result<(), String> {
    let missing = missing(suites);
    if missing.is_empty() {
        return Ok(());
    }
    let mut lines = vec!["No test has run, because this machine lacks:".to_owned()];
    lines.extend(missing.iter().map(Need::advice));
    let installable = missing.iter().filter(|need| !matches!(need.source, Source::Manual(_)));
    let names = Vec::from_iter(installable.map(|need| need.name)).join(", ");
    if !names.is_empty() {
        lines.push(format!("`cargo xtask setup {}` installs {names}.", words.join(" ")));
    }
    for variable in ["CC", "CHROMIUM", "POSTGRES_BIN", "TEMPORAL", "WEED"] {
        let is_used = missing.iter().any(|need| need.probe.contains(variable));
        if is_used && let Ok(value) = std::env::var(variable) {
            lines.push(format!("The search has used {variable}={value}."));
        }
    }
    Err(lines.join("\n"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test::suite::{Kind, Tier, suite};

    #[test]
    fn all_that_is_missing_is_named_once_with_its_remedy() {
        const NEEDS: &[Need] = &[
            need("absent", "false", Source::Command("get it")),
            need("present", "true", Source::Command("keep it")),
            need("rare", "false", Source::Manual("ask for it")),
        ];
        let suite = suite("s", Tier::Ci, Kind::Test, NEEDS, "");
        let error = check(&[&suite, &suite], &["s"]).unwrap_err();
        let end = "  absent: get it\n  rare: ask for it\n`cargo xtask setup s` installs absent.";
        assert!(error.ends_with(end), "{error}");
    }
}
