//! The RPCs about crontabs: their records, and the mail for `MAILTO` (docs/internals/crontabs.md#the-record).

use std::sync::Arc;
use std::time::Duration;

use engine::Namespace;
use engine::jobs::api::{Batch, Nothing, Operation, operation, outcome};
use futures_util::future::BoxFuture;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use prost::Message as _;
use proto::CRONTAB_QUEUE_PREFIX;
use proto::steadfast::api::v1 as own;
use proto::steadfast::api::v1::{Crontab, CrontabFile, RecurringWork, UnmailedOutput};

use crate::own_call::call;
use crate::{Call, Frontend, WireError};

const NAME_BYTES_MAX: usize = 500;
const TEXT_BYTES_MAX: usize = 16 << 10;
const RECIPIENTS_MAX: usize = 50;
const EXCERPT_CHARS: usize = 160;
const CALLS_AT_A_TIME: usize = 16;
/// A runner gives a call up after 30 seconds, and would then send the mail again.
const MAIL_TIMEOUT: Duration = Duration::from_secs(20);
const NO_SMTP: &str = "the server has no SMTP server; start it with --alert-smtp, --alert-email-from and --cron-mail-to";

/// The output of one run.
pub struct OutputMail {
    /// As the crontab has them. A name without a domain is a user of the machine.
    pub recipients: Vec<String>,
    pub subject: String,
    pub body: String,
}

/// Sends mail through the server's SMTP settings.
pub trait OutputMailer: Send + Sync {
    /// Whether mail for a user of the machine, such as `root`, reaches anybody.
    fn has_local_recipients(&self) -> bool;

    /// Sends it to those recipients that the configuration allows. The error says, for people, why any has not got it.
    fn send(&self, mail: OutputMail) -> BoxFuture<'_, Result<(), String>>;
}

pub(crate) async fn list(
    Call { frontend, request, namespace, .. }: Call<own::ListCrontabsRequest>,
) -> Result<own::ListCrontabsResponse, WireError> {
    let found = match request.name.as_str() {
        "" => frontend.node.crontabs.list(namespace.id),
        name => Vec::from_iter(frontend.node.crontabs.get(namespace.id, name)),
    };
    let (frontend, namespace) = (&frontend, &namespace);
    let described = found.into_iter().map(|crontab| async move {
        let runners = match request.includes_runners {
            true => runners(frontend, namespace, &crontab.name).await?,
            false => Vec::new(),
        };
        Ok::<_, WireError>(Crontab { runners, ..Crontab::clone(&crontab) })
    });
    let crontabs =
        stream::iter(Vec::from_iter(described)).buffered(CALLS_AT_A_TIME).try_collect().await?;
    let lacks_local_mail =
        !frontend.alerting.mailer.as_ref().is_some_and(|it| it.has_local_recipients());
    Ok(own::ListCrontabsResponse {
        crontabs,
        lacks_alert_receiver: !frontend.alerting.has_receiver,
        lacks_local_mail,
    })
}

/// As `HOST:PID`.
async fn runners(
    frontend: &Arc<Frontend>,
    namespace: &Namespace,
    crontab: &str,
) -> Result<Vec<String>, WireError> {
    let (queue, kind) =
        (format!("{CRONTAB_QUEUE_PREFIX}{crontab}"), Some(operation::Kind::Clients(Nothing {})));
    let batch = Batch {
        operations: vec![Operation { queue, kind, ..Default::default() }],
        ..Batch::default()
    };
    let request =
        own::ReadJobsRequest { namespace: namespace.name.to_string(), batch: Some(batch) };
    let outcome = call(frontend, request).await?.outcomes.pop().and_then(|it| it.kind);
    let Some(outcome::Kind::Clients(found)) = outcome else { return Ok(Vec::new()) };
    Ok(found.clients.into_iter().filter(|it| it.is_worker).filter_map(|it| it.name).collect())
}

pub(crate) async fn report(
    Call { frontend, request, namespace, .. }: Call<own::ReportCrontabRequest>,
) -> Result<own::ReportCrontabResponse, WireError> {
    check_name(&request.name)?;
    let file = request.file.as_ref().filter(|file| file.encoded_len() <= TEXT_BYTES_MAX);
    let file = file.ok_or_else(|| WireError::invalid("Set the file, with at most 16 KiB."))?;
    let node = &frontend.node;
    // A deployment mends a file by replacing its container, whose host then never reports again.
    let is_broken_copy = |other: &CrontabFile| {
        other.path == file.path && other.host != file.host && !other.error.is_empty()
    };
    let record = node.crontabs.get(namespace.id, &request.name);
    let runners = match record.is_some_and(|it| it.files.iter().any(is_broken_copy)) {
        true => runners(&frontend, &namespace, &request.name).await?,
        false => Vec::new(),
    };
    let runs_on = |host: &str| {
        runners.iter().any(|it| it.rsplit_once(':').is_some_and(|(its, _)| its == host))
    };
    let is_replaced = |other: &CrontabFile| is_broken_copy(other) && !runs_on(&other.host);
    node.crontabs
        .report::<WireError>(namespace.id, &request, is_replaced, node.clock.now())
        .await?;
    frontend.wake_alerts(namespace.id);
    Ok(own::ReportCrontabResponse {})
}

fn check_name(name: &str) -> Result<(), WireError> {
    if name.is_empty() || name.len() > NAME_BYTES_MAX || name.contains(['.', '\0']) {
        return Err(WireError::invalid("A crontab's name has 1 to 500 bytes, and no dot."));
    }
    Ok(())
}

pub(crate) async fn delete(
    Call { frontend, request, namespace, .. }: Call<own::DeleteCrontabRequest>,
) -> Result<own::DeleteCrontabResponse, WireError> {
    check_name(&request.name)?;
    let is_its_line =
        |work: &RecurringWork| work.place.as_ref().is_some_and(|it| it.crontab == request.name);
    if !request.keeps_removed_lines {
        frontend.node.removed_work.forget(namespace.id, is_its_line).await?;
    }
    let has_existed = frontend.node.crontabs.delete(namespace.id, &request.name).await?;
    frontend.wake_alerts(namespace.id);
    Ok(own::DeleteCrontabResponse { has_existed })
}

pub(crate) async fn mail(
    Call { frontend, request, namespace, .. }: Call<own::MailCrontabOutputRequest>,
) -> Result<own::MailCrontabOutputResponse, WireError> {
    let own::MailCrontabOutputRequest { name, schedule_id, run_id, host, user, recipients, .. } =
        &request;
    let texts = [schedule_id, run_id, host, user].into_iter().chain(recipients);
    if texts.map(String::len).sum::<usize>() > TEXT_BYTES_MAX {
        return Err(WireError::invalid("A mail has at most 16 KiB besides its output."));
    }
    let unknown =
        || WireError::not_found(format!("There is no crontab {:?}.", text::cut(name, 100)));
    let crontab = frontend.node.crontabs.get(namespace.id, name).ok_or_else(unknown)?;
    let Err(error) = send(frontend.alerting.mailer.as_deref(), &crontab, &request).await else {
        return Ok(own::MailCrontabOutputResponse::default());
    };
    let entry = UnmailedOutput {
        schedule_id: schedule_id.clone(),
        run_id: run_id.clone(),
        time: Some(frontend.node.clock.now().to_proto()),
        error: text::cut(&error, 2 * EXCERPT_CHARS),
        excerpt: excerpt(&request.output),
    };
    frontend
        .node
        .crontabs
        .note_unmailed(namespace.id, name, &entry)
        .await?
        .then_some(())
        .ok_or_else(unknown)?;
    frontend.wake_alerts(namespace.id);
    Ok(own::MailCrontabOutputResponse { error })
}

async fn send(
    mailer: Option<&dyn OutputMailer>,
    crontab: &Crontab,
    request: &own::MailCrontabOutputRequest,
) -> Result<(), String> {
    let own::MailCrontabOutputRequest { schedule_id, host, user, recipients, output, .. } = request;
    // Without `MAILTO`, cron also discards the output on a machine that has no mail.
    if recipients.is_empty() && !mailer.is_some_and(|it| it.has_local_recipients()) {
        return Ok(());
    }
    if recipients.len() > RECIPIENTS_MAX {
        return Err(format!("MAILTO has more than {RECIPIENTS_MAX} recipients"));
    }
    let line = crontab.lines.iter().find(|line| line.schedule_id == *schedule_id);
    let place = line
        .zip(crontab.files.first())
        .map(|(line, file)| format!(" (line {} of {})", line.number, file.path));
    let mail = OutputMail {
        recipients: if recipients.is_empty() { vec![user.clone()] } else { recipients.clone() },
        subject: format!("Cron <{user}@{host}> {schedule_id}{}", place.unwrap_or_default())
            .replace(char::is_control, " "),
        body: output.trim_end_matches('\n').to_owned(),
    };
    let sent = tokio::time::timeout(MAIL_TIMEOUT, mailer.ok_or(NO_SMTP)?.send(mail)).await;
    sent.map_err(|_| "the SMTP server has not taken the mail in time".to_owned())?
}

/// Its end, as one line.
fn excerpt(output: &str) -> String {
    let start = output.char_indices().nth_back(EXCERPT_CHARS).map_or(0, |(at, _)| at);
    let words = Vec::from_iter(output[start..].split_whitespace()).join(" ");
    format!("{}{}", if start > 0 { "…" } else { "" }, words.replace(char::is_control, " "))
}
