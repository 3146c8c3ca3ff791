//! Errors that end a run. If the server does something wrong, this is a finding, not an error.

use std::io;

use proto::Request;
use tonic::Status;

#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The server program does not exist.
    #[error(
        "no server at {0}: build it with `cargo build --package steadfast`, or set STEADFAST_BINARY"
    )]
    NoServer(String),
    /// The server ended before it was ready.
    #[error("the server did not start ({status}): {stderr}")]
    Start { status: String, stderr: String },
    /// A command of the server's program has failed.
    #[error("steadfast {command}: {stderr}")]
    Command { command: String, stderr: String },
    /// Something did not happen in time.
    #[error("gave up waiting for {0}")]
    Late(String),
    /// The server refused a valid call.
    #[error("{method}: {status}")]
    Call { method: &'static str, status: Box<Status> },
    /// The operating system reported an error. The server is not the cause.
    #[error("cannot {what}: {source}")]
    Io { what: &'static str, source: io::Error },
    /// The recorder of writes cannot be loaded on this system.
    #[error("power failures need Linux")]
    NeedsLinux,
    /// The recorder of writes is not loaded, so the power failures would prove nothing.
    #[error("no write was recorded: power failures need a dynamically linked server with a file")]
    NotRecorded,
    /// The PostgreSQL database cannot be opened.
    #[error("--store: {0}")]
    Postgres(String),
    /// The keyspace cannot be opened.
    #[error(transparent)]
    Cassandra(#[from] cassandra::CassandraError),
    /// The replicas of `tests/run --cassandra` are missing, or have refused a command.
    #[error("--cassandra: {0}")]
    Ring(String),
    /// The fault belongs to another database.
    #[error("--faults: {0} does not exist with this database")]
    NoSuchFault(String),
    /// The store cannot be read.
    #[error(transparent)]
    Store(#[from] store::StoreError),
}

impl Error {
    /// Makes a function for `map_err`.
    pub fn io(what: &'static str) -> impl FnOnce(io::Error) -> Self {
        move |source| Self::Io { what, source }
    }

    /// For `map_err` of a call that must succeed.
    pub fn call<R: Request>(status: Status) -> Self {
        Self::Call { method: R::METHOD, status: Box::new(status) }
    }
}
