//! A disk that fails to sync the database during a checkpoint. Pages may then be only in the system's cache, so the server must
//! end and keep the WAL.

use std::fs;

use client::payload;
use steadfast_crash::preload;
use workloads::api;

use crate::log::full_pipe;
use crate::scene::{QUEUE, Scene};

/// A server whose next sync of the database fails.
async fn before_a_failed_sync(mut scene: Scene) -> Scene {
    let folder = scene.folder.path().canonicalize().unwrap();
    let (library, trigger) = (folder.join("failing_sync.so"), folder.join("trigger"));
    preload::compile(include_str!("../../preload/failing_sync.rs"), &library).unwrap();
    scene.start = (scene.start.with_variable("LD_PRELOAD", library))
        .with_variable("FAILING_FILE", folder.join("steadfast.db"))
        .with_variable("FAILING_TRIGGER", &trigger);
    scene.crash().await;
    scene.start_workflow("first").await;
    fs::write(trigger, "").unwrap();
    scene
}

async fn assert_ends_and_keeps(mut scene: Scene, id: &str) {
    let (status, stderr) = scene.server.ended().await.unwrap();
    assert_eq!(status.code(), Some(1), "{stderr}");
    assert!(stderr.contains("the disk has failed to sync"), "{stderr}");
    assert!(scene.folder.path().join("steadfast.db-wal").exists());
    scene.restart().await;
    assert_eq!(scene.events(id).await[0], "WorkflowExecutionStarted");
    scene.stop().await;
}

/// Returns the id of the last workflow whose start was acknowledged.
async fn write_until_it_ends(scene: &Scene) -> String {
    let mut last = String::new();
    // Enough for several checkpoints.
    for id in (0..60).map(|number| format!("w{number}")) {
        let input = payload::of_bytes(api::noise(1 << 20));
        if scene.client.call(api::start(QUEUE, &id, Some(input))).await.is_err() {
            break;
        }
        last = id;
    }
    last
}

#[tokio::test]
async fn a_failed_sync_under_load_ends_the_server() {
    let scene = before_a_failed_sync(Scene::new().await).await;
    let last = write_until_it_ends(&scene).await;
    assert_ends_and_keeps(scene, &last).await;
}

#[tokio::test]
async fn a_failed_sync_ends_the_server_also_if_nobody_reads_its_log() {
    let (_reader, log) = full_pipe();
    let mut scene = Scene::new().await;
    scene.start = scene.start.log_to(log);
    let mut scene = before_a_failed_sync(scene).await;
    write_until_it_ends(&scene).await;
    assert_eq!(scene.server.ended().await.unwrap().0.code(), Some(1));
}

#[tokio::test]
async fn a_failed_sync_during_a_stop_keeps_the_wal() {
    let scene = before_a_failed_sync(Scene::new().await).await;
    scene.server.terminate().unwrap();
    assert_ends_and_keeps(scene, "first").await;
}
