//! A disk that becomes full while the server runs. The server must refuse writes with a clear error and lose no
//! acknowledged work. When there is space again, it must continue without a restart.

use std::ffi::CStr;
use std::fs::{self, File};
use std::io::Write;
use std::path::{Path, PathBuf};

use client::{Client, payload};
use proto::temporal::api::namespace::v1::NamespaceConfig;
use proto::temporal::api::workflowservice::v1::UpdateNamespaceRequest;
use rustix::mount::{MountFlags, UnmountFlags, mount, unmount};
use steadfast_crash::process::{Server, Start};
use tempfile::TempDir;
use tonic::{Code, Status};
use workloads::api;

use crate::mounts::in_mount_namespace;
use crate::scene::QUEUE;

/// A way to take all disk space from a server, and to give it back.
trait DiskLimit {
    fn fill(&mut self, server: &Server);
    fn release(&mut self, server: &Server);
    fn outlives_the_server(&self) -> bool;
}

/// A small file system for the test.
struct SmallDisk {
    place: PathBuf,
}

impl SmallDisk {
    fn mount(place: &Path, options: &CStr) -> Self {
        mount("tmpfs", place, "tmpfs", MountFlags::empty(), Some(options)).unwrap();
        Self { place: place.to_owned() }
    }

    fn ballast(&self) -> PathBuf {
        self.place.join("ballast")
    }

    fn take_all_room(&self) {
        let mut ballast = File::options().create(true).append(true).open(self.ballast()).unwrap();
        let mut size = 1 << 20;
        while size > 0 {
            if ballast.write_all(&vec![0; size]).is_err() {
                size /= 2;
            }
        }
    }
}

impl DiskLimit for SmallDisk {
    fn fill(&mut self, _server: &Server) {
        self.take_all_room();
    }

    fn release(&mut self, _server: &Server) {
        fs::remove_file(self.ballast()).unwrap();
    }

    fn outlives_the_server(&self) -> bool {
        true
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        unmount(&self.place, UnmountFlags::DETACH).unwrap();
    }
}

/// A limit on the size of files.
struct FileLimit;

impl DiskLimit for FileLimit {
    fn fill(&mut self, server: &Server) {
        server.limit_file_size(Some(4096)).unwrap();
    }

    fn release(&mut self, server: &Server) {
        server.limit_file_size(None).unwrap();
    }

    fn outlives_the_server(&self) -> bool {
        false
    }
}

async fn start(client: &Client, id: &str) -> Result<String, Status> {
    let input = payload::of_bytes(api::noise(100_000));
    client.call(api::start(QUEUE, id, Some(input))).await.map(|answer| answer.run_id)
}

/// Starts workflows until the server refuses one. Adds the others to `taken`.
async fn start_until_refused(
    client: &Client,
    name: &str,
    taken: &mut Vec<(String, String)>,
) -> Status {
    for number in 0..2_000 {
        let id = format!("{name}-{number}");
        match start(client, &id).await {
            Ok(run_id) => taken.push((id, run_id)),
            Err(status) => return status,
        }
    }
    panic!("the disk is never full");
}

/// Repeats a call until the server accepts it. Before that, the only allowed error is UNAVAILABLE. The shards notice
/// one after the other that there is space again.
async fn when_possible<T, F>(call: impl Fn() -> F) -> T
where
    F: Future<Output = Result<T, Status>>,
{
    let taken = async {
        loop {
            match call().await {
                Ok(answer) => return answer,
                Err(status) => assert_eq!(status.code(), Code::Unavailable, "{status}"),
            }
        }
    };
    tokio::time::timeout(api::SHORT, taken).await.expect("the server does not continue")
}

async fn lose_no_work(mut limit: impl DiskLimit, folder: &Path) {
    let database = folder.join("steadfast.db");
    let begin = Start::on(&database).unwrap().on_free_ports();
    let mut server = begin.serve().await.unwrap();
    let client = server.client().await.unwrap();
    let mut taken = Vec::new();
    for round in 0..3 {
        let sure = format!("before-{round}");
        let before = api::start(QUEUE, &sure, None);
        let run_id = when_possible(|| client.call(before.clone())).await.run_id;
        taken.push((sure.clone(), run_id));
        limit.fill(&server);
        let status = start_until_refused(&client, &format!("full-{round}"), &mut taken).await;
        assert_eq!(status.code(), Code::Unavailable, "{status}");
        // What is on the disk can still be read.
        let events = api::whole_history(&client, &sure, "").await.unwrap();
        assert_eq!(events.len(), 2, "{events:?}");
        let big = payload::of_bytes(api::noise(1 << 20));
        let signal = client.call(api::signal(&sure, "s", Some(big))).await;
        assert_eq!(signal.unwrap_err().code(), Code::Unavailable);
        limit.release(&server);
        let id = format!("after-{round}");
        let after = api::start(QUEUE, &id, None);
        let run_id = when_possible(|| client.call(after.clone())).await.run_id;
        taken.push((id, run_id));
        let signal = api::signal(&sure, "s", None);
        when_possible(|| client.call(signal.clone())).await;
    }
    assert!(server.is_running());
    assert!(!server.stderr().contains("panicked"), "{}", server.stderr());
    check_all(&client, &taken).await;
    server.kill().await.unwrap();
    let mut server = begin.serve().await.unwrap();
    let client = server.client().await.unwrap();
    check_all(&client, &taken).await;
    // A server on a full disk can still be stopped.
    limit.fill(&server);
    start_until_refused(&client, "last", &mut taken).await;
    server.terminate().unwrap();
    let (status, stderr) = server.ended().await.unwrap();
    assert_eq!(status.code(), Some(0), "{stderr}");
    let mut server = begin.serve().await.unwrap();
    let client = server.client().await.unwrap();
    if limit.outlives_the_server() {
        // A server that is killed and starts on a full disk also waits for space.
        start_until_refused(&client, "later", &mut taken).await;
        server.kill().await.unwrap();
        server = begin.serve().await.unwrap();
        limit.release(&server);
    }
    let client = server.client().await.unwrap();
    let end = api::start(QUEUE, "end", None);
    let run_id = when_possible(|| client.call(end.clone())).await.run_id;
    taken.push((String::from("end"), run_id));
    check_all(&client, &taken).await;
    server.terminate().unwrap();
    assert_eq!(server.ended().await.unwrap().0.code(), Some(0));
    let found = steadfast_crash::stored_data::check(&database).await.unwrap();
    assert_eq!(found.problems, Vec::<String>::new());
    assert!(found.runs >= taken.len() as u64);
}

async fn check_all(client: &Client, taken: &[(String, String)]) {
    for (id, run_id) in taken {
        let events = when_possible(|| api::whole_history(client, id, run_id)).await;
        let signals = usize::from(id.starts_with("before"));
        assert_eq!(events.len(), 2 + signals, "{id}: {events:?}");
    }
}

#[tokio::test]
#[ignore = "needs user namespaces"]
async fn a_full_disk() {
    in_mount_namespace("disk_full::a_full_disk", async {
        let folder = TempDir::new().unwrap();
        lose_no_work(SmallDisk::mount(folder.path(), c"size=48m"), folder.path()).await;
    })
    .await;
}

#[tokio::test]
async fn a_limit_on_the_size_of_files() {
    let folder = TempDir::new().unwrap();
    lose_no_work(FileLimit, folder.path()).await;
}

/// Starts a workflow that closes at once, with a timeout. That needs a commit which no caller asks for.
async fn start_brief(client: &Client, number: usize, bytes: usize) -> Result<(), Status> {
    let input = payload::of_bytes(api::noise(bytes));
    let mut start = api::start(QUEUE, &format!("brief-{number}"), Some(input));
    start.workflow_run_timeout = Some(proto::Duration { seconds: 0, nanos: 1_000_000 });
    client.call(start).await.map(drop)
}

/// Starts workflows until the server refuses even a small one. Returns how many it has taken.
async fn fill_database(client: &Client) -> usize {
    let mut taken = 0;
    for bytes in [100_000, 5_000, 10] {
        while start_brief(client, taken, bytes).await.is_ok() {
            taken += 1;
        }
    }
    taken
}

/// With `has_rival`, another program takes all room that is free, also while the server is stopped.
async fn expire_on_full_disk(has_rival: bool) {
    let folder = TempDir::new().unwrap();
    let disk = SmallDisk::mount(folder.path(), c"size=12m");
    let database = folder.path().join("steadfast.db");
    let begin = Start::on(&database).unwrap().on_free_ports().with([
        "--dynamic-config-value=system.namespaceMinRetentionLocal=1",
        "--dynamic-config-value=retention.gracePeriod=0",
    ]);
    let mut server = begin.serve().await.unwrap();
    let client = server.client().await.unwrap();
    let open = [(String::from("open"), start(&client, "open").await.unwrap())];
    assert!(fill_database(&client).await > 50);
    if has_rival {
        server.kill().await.unwrap();
        disk.take_all_room();
        server = begin.serve().await.unwrap();
        disk.take_all_room();
    }
    let client = server.client().await.unwrap();
    assert_eq!(start(&client, "refused").await.unwrap_err().code(), Code::Unavailable);
    let second = Some(proto::Duration { seconds: 1, nanos: 0 });
    let config = NamespaceConfig { workflow_execution_retention_ttl: second, ..Default::default() };
    let shorten = UpdateNamespaceRequest {
        namespace: "default".into(),
        config: Some(config),
        ..Default::default()
    };
    when_possible(|| client.call(shorten.clone())).await;
    // The refusals of these calls must not keep expiry from its work.
    for id in (0..30).map(|number| format!("after-{number}")) {
        let attempt = || {
            let started = start(&client, &id);
            let rival = async { has_rival.then(|| disk.take_all_room()) };
            async { tokio::join!(started, rival).0 }
        };
        when_possible(attempt).await;
    }
    check_all(&client, &open).await;
    server.terminate().unwrap();
    assert_eq!(server.ended().await.unwrap().0.code(), Some(0));
}

#[tokio::test]
#[ignore = "needs user namespaces"]
async fn expiry_frees_a_full_disk() {
    in_mount_namespace("disk_full::expiry_frees_a_full_disk", async {
        tokio::join!(expire_on_full_disk(false), expire_on_full_disk(true));
    })
    .await;
}
