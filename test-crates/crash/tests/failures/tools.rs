//! The commands for people, against real servers and files.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use client::payload;
use proto::temporal::api::command::v1::FailWorkflowExecutionCommandAttributes;
use proto::temporal::api::failure::v1::failure::FailureInfo;
use proto::temporal::api::failure::v1::{ActivityFailureInfo, ApplicationFailureInfo, Failure};
use proto::temporal::api::history::v1::history_event::Attributes;
use proto::temporal::api::workflowservice::v1::RespondActivityTaskFailedRequest;
use rusqlite::Connection;
use steadfast_crash::process::program;
use tokio::process::Command;
use workloads::api;

use crate::scene::{QUEUE, Scene, activity};

/// Runs a command in Tokyo. Returns its exit code, its output and its errors.
async fn steadfast(arguments: &[&str]) -> (Option<i32>, String, String) {
    let mut command = Command::new(program().unwrap());
    command.args(arguments).env("TZ", "Asia/Tokyo");
    for variable in ["TEMPORAL_ADDRESS", "TEMPORAL_NAMESPACE", "STEADFAST_PORT"] {
        command.env_remove(variable);
    }
    let output = command.output().await.unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    (output.status.code(), text(output.stdout), text(output.stderr))
}

/// The error of an activity.
fn refused(non_retryable: bool) -> Failure {
    let info = ApplicationFailureInfo { non_retryable, ..Default::default() };
    Failure {
        message: "card refused".to_owned(),
        failure_info: Some(FailureInfo::ApplicationFailureInfo(info)),
        ..Default::default()
    }
}

#[tokio::test]
async fn why_says_what_is_wrong_and_which_command_helps() {
    let scene = Scene::new().await;
    scene.start_workflow("order 1").await;
    let why = async |more: &[&str]| {
        let address = ["why", "--address", &scene.server.address];
        steadfast(&[&address, more].concat()).await
    };
    let (code, page, _) = why(&["order 1"]).await;
    assert!(page.starts_with("No worker "), "{page}");
    assert_eq!(code, Some(0));
    assert!(page.contains(" JST") && !page.contains('\u{1b}'), "{page}");

    let task = scene.workflow_task().await;
    scene.complete(task.task_token, vec![activity("charge")]).await.unwrap();
    let failed = RespondActivityTaskFailedRequest {
        task_token: scene.activity_task().await.task_token,
        failure: Some(refused(false)),
        ..Default::default()
    };
    scene.client.call(failed).await.unwrap();
    let (_, page, _) = why(&["order 1", "--activity-id", "charge"]).await;
    assert!(page.lines().next().unwrap().contains("card refused"), "{page}");
    let retry = format!(
        "steadfast activity retry charge --workflow-id 'order 1' --address {}\n",
        scene.server.address
    );
    assert!(page.contains(&retry), "{page}");
    scene.stop().await;
}

#[tokio::test]
async fn why_says_how_a_failed_workflow_continues() {
    let scene = Scene::new().await;
    let input = payload::of_json(&"it's 7");
    scene.client.call(api::start(QUEUE, "order", Some(input))).await.unwrap();
    let task = scene.workflow_task().await;
    scene.complete(task.task_token, vec![activity("charge")]).await.unwrap();
    let failed = RespondActivityTaskFailedRequest {
        task_token: scene.activity_task().await.task_token,
        failure: Some(refused(true)),
        ..Default::default()
    };
    scene.client.call(failed).await.unwrap();
    let task = scene.workflow_task().await;
    let events = task.history.unwrap().events;
    let failed = events.into_iter().find_map(|event| match event.attributes {
        Some(Attributes::ActivityTaskFailedEventAttributes(failed)) => Some(failed),
        _ => None,
    });
    // As an SDK does it, if the workflow's code does not catch the error.
    let step = ActivityFailureInfo {
        scheduled_event_id: failed.as_ref().unwrap().scheduled_event_id,
        ..Default::default()
    };
    let failure = Failure {
        cause: failed.unwrap().failure.map(Box::new),
        failure_info: Some(FailureInfo::ActivityFailureInfo(step)),
        ..Default::default()
    };
    let fail = FailWorkflowExecutionCommandAttributes { failure: Some(failure) };
    scene.complete(task.task_token, vec![api::command(fail)]).await.unwrap();

    let (_, page, _) = steadfast(&["why", "order", "--address", &scene.server.address]).await;
    assert!(page.contains("steadfast workflow continue order"), "{page}");
    let again = r#"--task-queue q --id order --input '"it'\''s 7"' --address"#;
    assert!(page.contains("steadfast workflow start "), "{page}");
    assert!(page.contains(again), "{page}");
    scene.stop().await;
}

#[tokio::test]
async fn why_names_what_is_missing() {
    let scene = Scene::new().await;
    let address = scene.server.address.clone();
    for (arguments, words) in [
        (vec!["gone"], "there is no workflow gone in the namespace default"),
        (vec!["--schedule-id", "gone"], "there is no schedule gone in the namespace default"),
        (vec!["gone", "-n", "defualt"], "there is no namespace defualt; did you mean default?"),
    ] {
        let (code, _, error) =
            steadfast(&[&["why", "--address", &*address], &*arguments].concat()).await;
        assert!(error.contains(words) && error.lines().count() == 1, "{error}");
        assert_eq!(code, Some(1));
    }
    scene.stop().await;
    let (code, _, error) = steadfast(&["why", "gone", "--address", &address]).await;
    assert!(error.contains(&format!("no server answers at {address}")), "{error}");
    assert_eq!((code, error.lines().count()), (Some(1), 1));
}

fn contents(folder: &Path) -> BTreeMap<String, Vec<u8>> {
    let files = fs::read_dir(folder).unwrap().map(|file| file.unwrap());
    files.map(|file| (format!("{:?}", file.file_name()), fs::read(file.path()).unwrap())).collect()
}

#[tokio::test]
async fn doctor_examines_a_server_and_its_file() {
    let mut scene = Scene::new().await;
    scene.start_workflow("w").await;
    let port = scene.server.address.rsplit(':').next().unwrap().to_owned();
    let database = scene.database();
    let arguments = ["doctor", "--port", &port, "-f", database.to_str().unwrap()];
    let (code, page, _) = steadfast(&arguments).await;
    let own = format!("is in use by the server at {}", scene.server.address);
    assert!(page.contains(&own) && page.contains("takes work"), "{page}");
    assert_eq!(code, Some(0), "{page}");

    // After a kill, most of the data is in the log.
    scene.server.kill().await.unwrap();
    let before = contents(scene.folder.path());
    let (code, page, _) = steadfast(&arguments).await;
    assert!(page.contains("is not damaged") && page.contains("The ports are free"), "{page}");
    assert_eq!(code, Some(0), "{page}");
    assert!(contents(scene.folder.path()) == before, "doctor changed something");

    scene.restart().await;
    scene.server.terminate().unwrap();
    scene.server.ended().await.unwrap();
    let conn = Connection::open(&database).unwrap();
    assert!(conn.execute("DELETE FROM journal", ()).unwrap() > 0);
    conn.close().unwrap();
    let (code, page, _) = steadfast(&arguments).await;
    assert!(page.starts_with("fix ") && page.contains("is damaged"), "{page}");
    assert_eq!(code, Some(1), "{page}");
}
