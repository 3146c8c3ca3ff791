//! Lets a test mount file systems as any user. No other process sees these mounts, and they end with the test.

use std::env;

use tokio::process::Command;

/// This variable is set in the process that has the namespaces.
const INSIDE: &str = "INSIDE_MOUNT_NAMESPACE";

/// Runs `body` in a new user and mount namespace. `test` is the full name of the calling test.
///
/// A process with several threads cannot enter a user namespace, so the test runs in a child process.
pub(crate) async fn in_mount_namespace(test: &str, body: impl Future<Output = ()>) {
    if env::var_os(INSIDE).is_some() {
        return body.await;
    }
    let output = Command::new("unshare")
        .args(["--user", "--map-root-user", "--mount"])
        .arg(env::current_exe().unwrap())
        .args(["--include-ignored", "--exact", test])
        .env(INSIDE, "1")
        .env("STEADFAST_BINARY", steadfast_crash::process::program().unwrap())
        .output()
        .await
        .expect("this test needs the program unshare, from util-linux");
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert!(output.status.success(), "the test or its user namespace has failed:\n{text}");
    assert!(text.contains(" 1 passed;"), "there is no test {test}:\n{text}");
}
