//! A log that cannot be written. The server must work and stop as usual.

use std::io::{ErrorKind, PipeReader, Write, pipe};
use std::os::fd::OwnedFd;

use rustix::fs::{OFlags, fcntl_setfl};
use steadfast_crash::process::Start;
use workloads::api;

use crate::scene::QUEUE;

/// Starts a server with a verbose log, checks that it works, and stops it.
async fn assert_serves(log: OwnedFd) {
    let folder = tempfile::tempdir().unwrap();
    let start = Start::on(&folder.path().join("steadfast.db")).unwrap();
    let start = start.on_free_ports().with(["--log-level", "debug"]);
    let mut server = start.log_to(log).serve().await.unwrap();
    for number in 0..8 {
        // Each call uses a new connection, because the server also logs when it accepts connections.
        let client = server.client().await.unwrap();
        let id = format!("w{number}");
        client.call(api::start(QUEUE, &id, None)).await.unwrap();
    }
    server.terminate().unwrap();
    assert_eq!(server.ended().await.unwrap().0.code(), Some(0));
}

#[cfg(target_os = "linux")]
#[tokio::test]
async fn a_full_disk() {
    let full = std::fs::File::options().write(true).open("/dev/full").unwrap();
    assert_serves(full.into()).await;
}

#[tokio::test]
async fn a_pipe_without_a_reader() {
    let (reader, writer) = pipe().unwrap();
    drop(reader);
    assert_serves(writer.into()).await;
}

/// Each write blocks while the reader is open.
pub(crate) fn full_pipe() -> (PipeReader, OwnedFd) {
    let (reader, mut writer) = pipe().unwrap();
    fcntl_setfl(&writer, OFlags::NONBLOCK).unwrap();
    let full = loop {
        if let Err(error) = writer.write(b"x") {
            break error;
        }
    };
    assert_eq!(full.kind(), ErrorKind::WouldBlock);
    fcntl_setfl(&writer, OFlags::empty()).unwrap();
    (reader, writer.into())
}

#[tokio::test]
async fn a_pipe_whose_reader_has_stopped() {
    let (_reader, writer) = full_pipe();
    assert_serves(writer).await;
}
