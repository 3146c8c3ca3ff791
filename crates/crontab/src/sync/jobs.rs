//! Changes of a job queue that several runners may make at once.

use client::{JobCaller, JobQueue};
use proto::steadfast::jobs::v1::operation::Kind;
use proto::steadfast::jobs::v1::{Job, Refusal, Remove};

use crate::error::Error;
use crate::server::Server;

pub(super) type Queue<'a> = JobQueue<'a, Server>;

impl JobCaller for Server {
    type JobError = Error;

    fn namespace(&self) -> String {
        Server::namespace(self)
    }

    fn refused(queue: &str, Refusal { code, message }: Refusal) -> Error {
        Error::Refused { queue: queue.to_owned(), code, message }
    }
}

pub(super) fn queue<'a>(server: &'a Server, name: &str) -> Queue<'a> {
    JobQueue { is_numbered: true, ..JobQueue::new(server, name) }
}

/// Of all changes with the same `key`, only the first takes effect. It is no error if another was first, or if the job is gone.
pub(super) async fn change(queue: Queue<'_>, kind: Kind, key: Option<String>) -> Result<(), Error> {
    let queue =
        Queue { compares_repeats: key.is_some(), session: key.unwrap_or_default(), ..queue };
    match queue.change(kind).await {
        Err(Error::Refused { code, .. }) if code == "key-reused" || code == "job-not-found" => {
            Ok(())
        }
        outcome => outcome.map(drop),
    }
}

/// Returns whether the job was there and has fitted.
pub(super) async fn remove_if(
    queue: Queue<'_>,
    id: &str,
    fits: fn(&Job) -> bool,
) -> Result<bool, Error> {
    let is_meant = queue.job(id, false).await?.as_ref().is_some_and(fits);
    if is_meant {
        let remove = Remove { id: id.to_owned(), ..Remove::default() };
        change(queue, Kind::Remove(remove), None).await?;
    }
    Ok(is_meant)
}
