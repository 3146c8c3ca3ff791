//! The server on PostgreSQL: wrong addresses, and a node that others have replaced.

use std::time::Duration;

use steadfast_crash::process::Start;
use test_postgres::Postgres;
use tokio::time::Instant;
use workloads::api;

use crate::scene::QUEUE;

#[tokio::test]
async fn a_wrong_address_is_named_without_its_password() {
    for (url, words) in [
        (
            "postgres://me:secret@127.0.0.1:1/app",
            "--store postgres://me@127.0.0.1:1/app: cannot connect",
        ),
        ("postgres://me:secret@127.0.0.1/app?sslmode=yes", "--store: sslmode is"),
    ] {
        let start = Start::on_store(url).unwrap().on_free_ports().with(["--log-config"]);
        let (status, stderr) = start.refuse().await.unwrap();
        assert_eq!(status.code(), Some(1));
        assert!(stderr.contains(words) && !stderr.contains(":secret"), "{stderr}");
    }
}

#[tokio::test]
#[ignore = "needs PostgreSQL"]
async fn a_node_that_was_replaced_while_it_slept_joins_again() {
    let postgres = Postgres::start();
    let start = Start::on_store(&postgres.url()).unwrap().on_free_ports();
    let first = start.serve().await.unwrap();
    let started =
        first.client().await.unwrap().call(api::start(QUEUE, "order-1", None)).await.unwrap();
    first.pause().unwrap();
    let second = start.serve().await.unwrap();
    let poll = api::poll_workflow(api::queue(QUEUE), "w");
    let task = second.client().await.unwrap().call(poll).await.unwrap();
    assert_eq!(task.workflow_execution.unwrap().run_id, started.run_id);
    first.resume().unwrap();
    let shares = "SELECT count(*) FROM steadfast.shards GROUP BY node";
    let deadline = Instant::now() + Duration::from_secs(60);
    while postgres.sql(shares) != "32\n32" {
        assert!(Instant::now() < deadline, "{}", first.stderr());
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    assert!(
        first.stderr().contains("this node starts again, because other nodes have taken its place")
    );
}
