//! Asks all hosts at once, and keeps the connection to the one that is chosen.

use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};

use super::answer::{self, Answer, Role};
use super::choice::{self, Refusal};
use super::{Chosen, Primary};
use crate::postgres::address::PostgresAddress;
use crate::postgres::connection::{Connection, Purpose, within};
use crate::postgres::failure::Failure;

/// When the primary that was to be expected has answered, the other hosts get only this much more time. The lookout hears the rest.
const GRACE: Duration = Duration::from_millis(250);

type Opened = Result<(Connection, Answer), Failure>;

#[derive(Default)]
struct Survey {
    connections: Vec<Connection>,
    /// One for each connection.
    answers: Vec<Answer>,
    failures: Vec<(usize, Failure)>,
}

/// Returns the connection, and its number of [changes](Primary::changes). `first` is a host that was just asked.
pub(super) async fn of_all(
    address: &PostgresAddress,
    primary: &Primary,
    purpose: Purpose,
    first: Option<(usize, Opened)>,
) -> Result<(Connection, u64), Failure> {
    let before = primary.chosen();
    let mut survey = Survey::gather(address, &before, purpose, first).await;
    survey.settle_doubts(address).await?;
    let (index, changes) =
        primary.choose(&survey.answers).map_err(|refusal| survey.explain(refusal, address))?;
    let (connection, chosen) = (survey.connections.swap_remove(index), &survey.answers[index]);
    survey.connections.into_iter().for_each(Connection::close);
    if before.answer.is_some_and(|before| choice::is_newer(chosen, &before)) {
        let (host, timeline) = (address.host_name(chosen.host), chosen.server.timeline);
        tracing::warn!(host, timeline, "a standby was promoted, and this node uses it from now on");
    }
    Ok((connection, changes))
}

impl Survey {
    async fn gather(
        address: &PostgresAddress,
        before: &Chosen,
        purpose: Purpose,
        mut next: Option<(usize, Opened)>,
    ) -> Self {
        let (mut survey, mut asking, mut deadline) = (Self::default(), JoinSet::new(), None);
        for (host, _) in address.hosts() {
            if next.as_ref().is_none_or(|(first, _)| *first != host) {
                let address = address.clone();
                asking.spawn(async move { (host, answer::open(&address, host, purpose).await) });
            }
        }
        loop {
            match next {
                Some((_, Ok((connection, answer)))) => {
                    if is_expected(&answer, before) {
                        deadline.get_or_insert_with(|| Instant::now() + GRACE);
                    }
                    survey.connections.push(connection);
                    survey.answers.push(answer);
                }
                Some((host, Err(failure))) => survey.failures.push((host, failure)),
                None => {}
            }
            let joined = match deadline {
                Some(deadline) => timeout_at(deadline, asking.join_next()).await.ok().flatten(),
                None => asking.join_next().await,
            };
            let Some(joined) = joined else { return survey };
            next = joined.ok();
        }
    }

    /// Reads what the choice needs only in rare cases.
    async fn settle_doubts(&mut self, address: &PostgresAddress) -> Result<(), Failure> {
        let all = self.answers.clone();
        for (connection, it) in self.connections.iter_mut().zip(&mut self.answers) {
            if it.role != Role::Writable {
                continue;
            }
            if all.iter().any(|other| choice::seems_ahead(other, it)) {
                *it = answer::ask(connection, address, it.host).await?;
            }
            if all.iter().any(|other| other.role == Role::Writable && other.server != it.server) {
                // Without it, the timelines decide.
                let usage = within(address.connect_timeout(it.host), answer::usage(connection));
                it.usage = usage.await.ok();
            }
        }
        Ok(())
    }

    fn explain(&self, refusal: Refusal, address: &PostgresAddress) -> Failure {
        if refusal != Refusal::NoWritable {
            return Failure::Other(refusal.explain(address));
        }
        let unfit = self.answers.iter().map(|answer| {
            let cause = match answer.role {
                Role::Standby => "the database does not allow writes, because it is a standby",
                Role::ReadOnly => "the database does not allow writes, because it is read-only",
                Role::Writable => "it is another database, without the tables",
            };
            (answer.host, cause.to_owned())
        });
        let failed = self.failures.iter().map(|(host, failure)| (*host, failure.to_string()));
        let mut causes = Vec::from_iter(unfit.chain(failed));
        causes.sort();
        let is_one = causes.windows(2).all(|pair| pair[0].1 == pair[1].1);
        let named =
            |(host, cause): &(usize, String)| format!("{}: {cause}", address.host_name(*host));
        let text = match causes.first() {
            None => refusal.explain(address),
            Some((_, cause)) if is_one => cause.clone(),
            Some(_) => Vec::from_iter(causes.iter().map(named)).join("; "),
        };
        match self.failures.iter().any(|(_, failure)| matches!(failure, Failure::Crowded(_))) {
            true => Failure::Crowded(text),
            false => Failure::Other(text),
        }
    }
}

/// Whether this is the known primary, or its successor. In any other case, all hosts get their full time.
fn is_expected(answer: &Answer, before: &Chosen) -> bool {
    let Some(known) = before.answer.filter(|_| !before.is_disputed) else { return false };
    let has_restarted = answer.host == known.host && !choice::is_newer(&known, answer);
    answer.role == Role::Writable
        && (answer.server == known.server || has_restarted || choice::is_newer(answer, &known))
}
