//! What the runners of a namespace share in the job queue `crontabs`: the list of crontabs, and who runs.

use std::collections::BTreeSet;

use proto::steadfast::jobs::v1::operation::Kind;
use proto::steadfast::jobs::v1::{Attend, ChangeData, Client, History, JobState, Json, NewJob};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::identity::{Crontabs, File};
use super::jobs::{self, Queue};
use crate::digest::Digest;
use crate::error::Error;
use crate::server::Server;

const ID: &str = "roster";

fn queue(server: &Server) -> Queue<'_> {
    jobs::queue(server, "crontabs")
}

/// The data of a completed job.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Roster {
    /// New with each write. `None` if the job does not exist.
    revision: Option<Uuid>,
    pub crontabs: Crontabs,
}

impl Roster {
    pub(super) async fn read(server: &Server) -> Result<Self, Error> {
        match queue(server).job(ID, false).await? {
            Some(job) => Ok(serde_json::from_str(&job.data.unwrap_or_default().text)?),
            None => Ok(Self::default()),
        }
    }

    /// Has no effect if somebody has written since the read. The next read shows who has won.
    pub(super) async fn write(mut self, server: &Server) -> Result<(), Error> {
        let read = self.revision.replace(Uuid::new_v4());
        let data = Some(Json { text: serde_json::to_string(&self)? });
        let kind = match read {
            Some(_) => Kind::ChangeData(ChangeData { id: ID.to_owned(), data }),
            None => Kind::Add(completed(data)),
        };
        jobs::change(queue(server), kind, read.map(|revision| format!("{ID}-{revision}"))).await
    }
}

fn completed(data: Option<Json>) -> NewJob {
    let history =
        Some(Box::new(History { state: JobState::Completed.into(), ..History::default() }));
    NewJob { id: Some(ID.to_owned()), name: ID.to_owned(), data, history, ..NewJob::default() }
}

/// Runners up to b91c58c1 report a problem of their file as a failed job. Returns whether there was one.
pub(super) async fn remove_failed_job(server: &Server, crontab: &str) -> Result<bool, Error> {
    jobs::remove_if(queue(server), &format!("reload-{crontab}"), |_| true).await
}

/// Tells the other runners about this one. The server forgets it after 30 seconds.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(super) struct Presence {
    /// The same for all processes that see the same file, such as a runner that was killed and the next one.
    pub reader: Digest,
    file: Digest,
}

impl Presence {
    pub(super) fn of(file: &File) -> Self {
        // These tell machines and containers with the same host name apart. Only Linux has them.
        let boot = std::fs::read_to_string("/proc/sys/kernel/random/boot_id").unwrap_or_default();
        let mounts = std::fs::read_link("/proc/self/ns/mnt").unwrap_or_default();
        let reader = Digest::of([&file.host, &file.path, &boot, &mounts.display().to_string()]);
        Self { reader, file: file.digest() }
    }

    pub(super) async fn attend(self, server: &Server, leaves: bool) -> Result<(), Error> {
        let name = Some(serde_json::to_string(&self)?);
        let client = Some(Client { id: self.reader.to_string(), name, is_worker: false });
        queue(server).read(Kind::Attend(Attend { client, leaves })).await.map(drop)
    }
}

/// The files that have a runner, apart from one reader.
pub(super) async fn running(server: &Server, except: Digest) -> Result<BTreeSet<Digest>, Error> {
    let clients = queue(server).clients().await?.clients;
    let all = clients.iter().filter_map(|it| serde_json::from_str::<Presence>(it.name()).ok());
    Ok(all.filter(|it| it.reader != except).map(|it| it.file).collect())
}
