//! Ports, files and settings with which the server cannot start. It must print one line, end with exit code 1, and
//! change nothing.

use std::fs::{self, Permissions};
use std::net::TcpListener;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use rusqlite::Connection;
use steadfast_crash::process::{Start, program};
use tempfile::TempDir;

use crate::scene::Scene;

/// The id of the user `nobody`, who has only the permissions of all users.
const NOBODY: u32 = 65_534;

/// File permissions do not apply to root.
fn is_root() -> bool {
    rustix::process::geteuid().is_root()
}

/// Starts a server that must end with one line, which contains all of `words`.
async fn assert_refuses(start: Start, words: &[&str]) {
    let (status, stderr) = start.refuse().await.unwrap();
    assert_eq!(status.code(), Some(1), "{status}: {stderr}");
    assert_eq!(stderr.lines().count(), 1, "not one line:\n{stderr}");
    for word in words {
        assert!(stderr.contains(word), "{word:?} is not in {stderr:?}");
    }
}

/// Starts a server on this file. It must refuse the file and not change it.
async fn assert_file_refused(path: &Path, words: &[&str]) {
    let before = fs::read(path).unwrap();
    let name = path.to_str().unwrap();
    let start = Start::on(path).unwrap().on_free_ports();
    assert_refuses(start, &[&[name], words].concat()).await;
    assert!(fs::read(path).unwrap() == before, "the file was changed");
}

/// A database of a server that has stopped.
async fn database() -> (TempDir, PathBuf) {
    let scene = Scene::new().await;
    scene.start_workflow("w").await;
    let path = scene.database();
    let copy = tempfile::tempdir().unwrap();
    let copied = copy.path().join("steadfast.db");
    let folder = scene.folder.path().to_owned();
    let scene = stop(scene).await;
    assert!(folder.exists());
    fs::copy(path, &copied).unwrap();
    drop(scene);
    (copy, copied)
}

/// Stops the server and keeps its folder.
async fn stop(mut scene: Scene) -> TempDir {
    scene.server.terminate().unwrap();
    assert_eq!(scene.server.ended().await.unwrap().0.code(), Some(0));
    scene.folder
}

#[tokio::test]
async fn a_taken_port() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("steadfast.db");
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = taken.local_addr().unwrap().port().to_string();
    for (flag, other) in [("--port", "--http-port"), ("--http-port", "--port")] {
        let start = Start::on(&path).unwrap().with([flag, &port, other, "0"]);
        assert_refuses(start, &[&port, "in use", flag]).await;
    }
    assert!(!path.exists(), "a server that cannot serve touched the database");
}

#[tokio::test]
async fn a_database_that_another_server_has() {
    let scene = Scene::new().await;
    let run_id = scene.start_workflow("w").await;
    let start = Start::on(&scene.database()).unwrap().on_free_ports();
    let path = scene.database();
    assert_refuses(start, &[path.to_str().unwrap(), "in use by another process"]).await;
    // The first server still works.
    assert_eq!(scene.workflow_task().await.workflow_execution.unwrap().run_id, run_id);
    scene.stop().await;
}

#[tokio::test]
async fn a_read_only_file() {
    let (_folder, path) = database().await;
    fs::set_permissions(&path, Permissions::from_mode(0o444)).unwrap();
    assert_file_refused(&path, &["cannot be written", "read-only"]).await;
}

#[tokio::test]
async fn a_read_only_folder() {
    let (folder, path) = database().await;
    let start = as_nobody_if_root(&folder, Start::on(&path).unwrap().on_free_ports());
    fs::set_permissions(&path, Permissions::from_mode(0o666)).unwrap();
    fs::set_permissions(folder.path(), Permissions::from_mode(0o555)).unwrap();
    let before = fs::read(&path).unwrap();
    assert_refuses(start, &[path.to_str().unwrap(), "cannot be written"]).await;
    assert!(fs::read(&path).unwrap() == before, "the file was changed");
    fs::set_permissions(folder.path(), Permissions::from_mode(0o755)).unwrap();
}

/// File permissions do not apply to root. So if the test runs as root, the server runs as the user `nobody`, from a
/// folder that this user can read.
fn as_nobody_if_root(folder: &TempDir, start: Start) -> Start {
    if !is_root() {
        return start;
    }
    let copy = folder.path().join("steadfast");
    // If this process wrote the file, a child of another test could inherit it. Linux runs no file that is open for writing.
    assert!(Command::new("cp").arg(program().unwrap()).arg(&copy).status().unwrap().success());
    fs::set_permissions(&copy, Permissions::from_mode(0o755)).unwrap();
    start.as_user(NOBODY, copy)
}

#[tokio::test]
async fn a_folder_in_the_place_of_the_file() {
    let folder = tempfile::tempdir().unwrap();
    let start = Start::on(folder.path()).unwrap().on_free_ports();
    assert_refuses(start, &[folder.path().to_str().unwrap(), "folder"]).await;
}

/// The log of such a file would be outside of the mount, and lost with the container.
#[cfg(target_os = "linux")]
#[tokio::test]
#[ignore = "needs user namespaces"]
async fn a_file_that_is_mounted_without_its_folder() {
    use rustix::mount::{UnmountFlags, mount_bind, unmount};

    use crate::mounts::in_mount_namespace;

    in_mount_namespace("refused_start::a_file_that_is_mounted_without_its_folder", async {
        let (_folder, path) = database().await;
        let elsewhere = tempfile::tempdir().unwrap();
        let mounted = elsewhere.path().join("steadfast.db");
        fs::write(&mounted, "").unwrap();
        mount_bind(&path, &mounted).unwrap();
        assert_file_refused(&mounted, &["mount the folder"]).await;
        unmount(&mounted, UnmountFlags::DETACH).unwrap();
    })
    .await;
}

#[tokio::test]
async fn garbage() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("steadfast.db");
    for length in [10_usize, 600, 100_000] {
        let bytes: Vec<u8> = (0..length).map(|n| (n * 7 + n / 251) as u8).collect();
        fs::write(&path, bytes).unwrap();
        assert_file_refused(&path, &["not a usable database"]).await;
    }
}

#[tokio::test]
async fn a_truncated_file() {
    let (_folder, path) = database().await;
    let whole = fs::read(&path).unwrap();
    for length in [whole.len() / 2, 5_000, 100] {
        fs::write(&path, &whole[..length]).unwrap();
        assert_file_refused(&path, &["not a usable database"]).await;
    }
}

#[tokio::test]
async fn a_file_of_a_newer_version() {
    let (_folder, path) = database().await;
    let conn = Connection::open(&path).unwrap();
    conn.pragma_update(None, "user_version", 9_999).unwrap();
    conn.close().unwrap();
    assert_file_refused(&path, &["schema version 9999"]).await;
}

#[tokio::test]
async fn a_database_of_another_program() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("steadfast.db");
    let conn = Connection::open(&path).unwrap();
    conn.execute_batch("CREATE TABLE recipes (name TEXT); INSERT INTO recipes VALUES ('soup');")
        .unwrap();
    conn.close().unwrap();
    assert_file_refused(&path, &["another program"]).await;
}

#[tokio::test]
async fn invalid_settings() {
    let folder = tempfile::tempdir().unwrap();
    let start = || Start::on(&folder.path().join("steadfast.db")).unwrap().on_free_ports();
    assert_refuses(start().with(["--no-such-flag"]), &["--no-such-flag"]).await;
    assert_refuses(start().with(["--search-attribute", "Mine=Sometimes"]), &["Mine=Sometimes"])
        .await;
    let setting = "limit.historyCount.error=lots";
    assert_refuses(start().with(["--dynamic-config-value", setting]), &[setting]).await;
}
