//! Where histories come from: a server, or files.

mod deployed;
mod files;
mod server;

use std::path::PathBuf;
use std::sync::Arc;

use futures_util::StreamExt as _;
use futures_util::stream::{self, LocalBoxStream};
use proto::temporal::api::common::v1::WorkflowExecution;
use tokio::sync::SemaphorePermit;

pub(crate) use self::deployed::{ActivityWorkers, Deployed};
pub use self::files::Files;
pub(crate) use self::files::save;
pub use self::server::{Selection, Server};
use crate::error::Result;
use crate::history::Run;

pub enum Source {
    Server(Box<Server>),
    Files(Files),
}

/// A run in a list.
#[derive(Clone)]
pub(crate) struct Entry {
    execution: WorkflowExecution,
    /// Empty for a run of a server.
    file: PathBuf,
    pub(crate) pinned_version: Option<String>,
}

pub(crate) struct Loaded<'a> {
    pub(crate) run: Arc<Run>,
    /// Only one large history is in memory at a time.
    _permit: Option<SemaphorePermit<'a>>,
}

impl Entry {
    pub(crate) fn of_server(execution: WorkflowExecution, pinned_version: Option<String>) -> Self {
        Self { execution, file: PathBuf::new(), pinned_version }
    }
}

impl Source {
    pub(crate) fn server(&self) -> Option<&Server> {
        match self {
            Self::Server(server) => Some(server),
            Self::Files(_) => None,
        }
    }

    /// What a report calls its runs.
    pub(crate) fn noun(&self) -> &'static str {
        if self.server().is_some_and(|server| server.only_open) { "open run" } else { "run" }
    }

    /// The runs of one task queue or of all, with their count.
    pub(crate) async fn list(
        &self,
        queue: Option<&str>,
    ) -> Result<(u64, LocalBoxStream<'_, Result<Entry>>)> {
        match self {
            Self::Server(server) => server.list(queue).await,
            Self::Files(files) => {
                let entries = files.list(queue);
                Ok((entries.len() as u64, stream::iter(entries).map(Ok).boxed_local()))
            }
        }
    }

    /// `None` if the run has been deleted.
    pub(crate) async fn read(&self, entry: &Entry) -> Result<Option<Loaded<'_>>> {
        match self {
            Self::Server(server) => server.read(&entry.execution).await,
            Self::Files(files) => {
                Ok(Some(Loaded { run: Arc::new(files.read(&entry.file)?), _permit: None }))
            }
        }
    }

    /// How many runs are on other task queues than these, and some of their names.
    pub(crate) async fn elsewhere(&self, queues: &[String]) -> Result<(u64, String)> {
        const NAMES_MAX: usize = 5;
        let (count, mut names) = match self {
            Self::Server(server) => server.elsewhere(queues).await?,
            Self::Files(files) => files.elsewhere(queues),
        };
        names.sort();
        names.dedup();
        let more = if names.len() > NAMES_MAX { " and more" } else { "" };
        names.truncate(NAMES_MAX);
        Ok((count, names.join(", ") + more))
    }
}
