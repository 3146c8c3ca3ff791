//! Asks all hosts at once, and keeps the connection to the one that is chosen.

use std::collections::BTreeSet;
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};

use super::answer::{self, Answer, Role};
use super::choice::{self, Evidence, Refusal};
use super::usage::Usage;
use super::{Chosen, Primary};
use crate::postgres::address::PostgresAddress;
use crate::postgres::connection::{Connection, Purpose, within};
use crate::postgres::failure::Failure;

/// When the primary that was to be expected has answered, the other hosts get only this much more time. The health monitor hears the rest.
const GRACE: Duration = Duration::from_millis(250);

type Opened = Result<(Connection, Answer), Failure>;

#[derive(Default)]
struct Survey {
    connections: Vec<Connection>,
    /// One for each connection.
    answers: Vec<Answer>,
    failures: Vec<(usize, Failure)>,
    evidence: Evidence,
}

/// Returns the connection, and its number of [changes](Primary::changes). `first` is a host that was just asked.
pub(super) async fn of_all(
    address: &PostgresAddress,
    primary: &Primary,
    purpose: Purpose,
    first: Option<(usize, Opened)>,
) -> Result<(Connection, u64), Failure> {
    let before = primary.chosen();
    let mut survey = Survey::gather(address, &before, primary.rivals(), purpose, first).await;
    survey.answers.iter().for_each(|answer| primary.hear(answer.host, Some(*answer)));
    survey.failures.iter().for_each(|(host, _)| primary.hear(*host, None));
    Box::pin(survey.settle_doubts(address, &before)).await?;
    // The writer only asks when it has no connection.
    let is_writing = purpose != Purpose::Write && primary.has_sound_writer();
    survey.evidence.still_commits = survey.still_commits(&before, is_writing);
    let chosen = primary.choose(&survey.answers, &survey.evidence);
    let (index, changes) = chosen.map_err(|refusal| {
        if refusal.is_dispute() && before.answer.is_some() && before.refusal != Some(refusal) {
            tracing::warn!("this node takes no work: {}", refusal.explain(address));
        }
        survey.explain(refusal, address)
    })?;
    let (connection, chosen) = (survey.connections.swap_remove(index), &survey.answers[index]);
    survey.connections.into_iter().for_each(Connection::close);
    if before.answer.is_some_and(|before| choice::is_newer(chosen, &before)) {
        let (host, timeline) = (address.host_name(chosen.host), chosen.server.timeline);
        tracing::warn!(host, timeline, "a standby was promoted, and this node uses it from now on");
    }
    Ok((connection, changes))
}

impl Survey {
    /// The `rivals` get their full time. Otherwise, one that connects more slowly than the primary would never count.
    async fn gather(
        address: &PostgresAddress,
        before: &Chosen,
        mut rivals: BTreeSet<usize>,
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
            if let Some((host, _)) = &next {
                rivals.remove(host);
            }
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
            let joined = match deadline.filter(|_| rivals.is_empty()) {
                Some(deadline) => timeout_at(deadline, asking.join_next()).await.ok().flatten(),
                None => asking.join_next().await,
            };
            let Some(joined) = joined else { return survey };
            next = joined.ok();
        }
    }

    fn has_answer(&self, host: usize) -> bool {
        self.answers.iter().any(|answer| answer.host == host)
    }

    /// Whether the host in use has not answered, but may well run.
    fn still_commits(&self, before: &Chosen, is_writing: bool) -> bool {
        let Some(known) = before.answer.filter(|known| !self.has_answer(known.host)) else {
            return false;
        };
        match self.failures.iter().find(|(host, _)| *host == known.host) {
            // In a dispute, the writer has given its connection up, and each host has got its full time.
            Some((_, Failure::Crowded(_))) => is_writing || before.is_disputed,
            Some((_, Failure::Silent(_))) | None => is_writing && !before.is_disputed,
            Some(_) => false,
        }
    }

    /// Reads what the choice needs only in rare cases.
    async fn settle_doubts(
        &mut self,
        address: &PostgresAddress,
        before: &Chosen,
    ) -> Result<(), Failure> {
        self.evidence.absent =
            address.hosts().map(|(host, _)| host).find(|host| !self.has_answer(*host));
        let begins_blind = before.answer.is_none() && self.evidence.absent.is_some();
        let all = self.answers.clone();
        for (connection, it) in self.connections.iter_mut().zip(&mut self.answers) {
            if it.role != Role::Writable {
                continue;
            }
            if all.iter().any(|other| choice::seems_ahead(other, it)) {
                *it = answer::ask(connection, address, it.host).await?;
            }
            let has_rival =
                all.iter().any(|other| other.role == Role::Writable && other.server != it.server);
            if it.has_tables && (has_rival || begins_blind) {
                match within(address.connect_timeout(it.host), Usage::read(connection)).await {
                    Ok(usage) => _ = self.evidence.usages.insert(it.host, usage),
                    // Without it, no rival is chosen. The later checks of a start explain a missing permission.
                    Err(failure) if has_rival || failure.is_refusal() => {}
                    Err(failure) => return Err(failure),
                }
            }
        }
        Ok(())
    }

    fn explain(&self, refusal: Refusal, address: &PostgresAddress) -> Failure {
        if matches!(refusal, Refusal::Unproven { .. }) {
            let causes = self
                .failures
                .iter()
                .map(|(host, cause)| format!("; {}: {cause}", address.host_name(*host)));
            let causes = String::from_iter(BTreeSet::from_iter(causes));
            return Failure::Other(refusal.explain(address) + &causes);
        }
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
