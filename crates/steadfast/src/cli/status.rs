//! `steadfast status`: the server's health, the counts of a namespace, and all problems.

mod storage;

use std::process::ExitCode;

use self::storage::{seconds, size};
use api::Alerting;
use api::storage::problems::DISK_FILLS_UP;
use engine::explain::plain;
use engine::values::time::duration;
use jiff::tz::TimeZone;
use proto::steadfast::api::v1::{
    ClusterProblem, DescribeClusterRequest, DescribeClusterResponse, DescribeServerRequest,
    DescribeServerResponse, GetStatisticsRequest, Level, ListProblemsRequest, ListProblemsResponse,
    Problem, Reason, RecurringKind, Sites, Text,
};
use server::alerts::DISK_FREE_MIN;
use text::duration::rounded;
use ui::Runbook;

use super::context::Context;
use super::error::Result;
use super::json::{Json, given, object};
use super::page::printable;
use super::table::fields;
use super::words::{counted, number, of_wire, rfc_3339, word};
use super::{NEEDS_ATTENTION, function, runbook, web_ui};
use crate::config::work::StatusArguments;

type Health = (DescribeServerResponse, DescribeClusterResponse);

/// A problem of the server or of the namespace.
struct Row {
    level: Level,
    reason: String,
    summary: String,
    detail: String,
    count: i64,
    since: Option<jiff::Timestamp>,
    command: Option<String>,
}

/// The counts of one kind of work, as JSON and in words.
type Counts = (Json, String);

pub(super) async fn status(context: &Context<'_>, asked: &StatusArguments) -> Result<ExitCode> {
    let health = health(context).await?;
    let mut rows = health.as_ref().map(problems_of_server).unwrap_or_default();
    let report = storage::read(context, health.is_some()).await;
    let of_storage = report.iter().flat_map(|report| &report.problems);
    // A forecast says nothing new about a disk that is full.
    let is_full = health.as_ref().is_some_and(|(server, _)| full_disk(server).is_some());
    let of_storage = of_storage.filter(|problem| !(is_full && problem.reason == DISK_FILLS_UP));
    rows.extend(of_storage.map(|problem| Row::of(problem, Runbook::for_storage(problem))));
    let [workflows, jobs, functions] = match work(context).await {
        Ok((counts, problems)) => {
            let is_told = rows.iter().any(Row::is_refusal);
            let is_new = |it: &&Problem| !(is_told && it.reason() == Reason::ServerRefusesWrites);
            rows.extend(problems.iter().filter(is_new).map(|problem| row(context, problem)));
            counts
        }
        // A server in trouble may be unable to count, and then its trouble is the answer.
        Err(_) if rows.iter().any(|row| row.level == Level::Error) => Default::default(),
        Err(error) => return Err(error),
    };
    rows.extend(health.as_ref().and_then(|(server, _)| no_receiver(server)));
    let (server, about_server) = server(context, health.as_ref());
    let (sites, about_sites) =
        health.as_ref().and_then(|(_, it)| it.sites.as_ref()).map(sites).unzip();
    let urgent = rows.iter().filter(|row| row.level != Level::Info).count();
    let json = object! {
        "namespace": context.namespace, "needsAttention": urgent > 0, "server": server, "sites": sites,
        "storage": report.as_ref().map(storage::json),
        "workflows": workflows.0, "jobs": jobs.0, "functions": functions.0,
        "problems": Vec::from_iter(rows.iter().map(Row::json)),
    };
    let report = report.unwrap_or_default();
    let all = [
        ("Server", about_server),
        ("Sites", about_sites.unwrap_or_default()),
        ("Database", storage::database(&report)),
        ("Cold store", storage::cold_store(&report)),
        ("Namespace", context.namespace.clone()),
        ("Workflows", workflows.1),
        ("Jobs", jobs.1),
        ("Functions", functions.1),
        ("Stored", storage::namespace(&report, &context.namespace)),
    ];
    context.answer(&json, &(fields(&all, context.style) + &problems(context, &rows, urgent)))?;
    Ok(ExitCode::from(if asked.check && urgent > 0 { NEEDS_ATTENTION } else { 0 }))
}

/// `None` if the caller may only read its namespace.
async fn health(context: &Context<'_>) -> Result<Option<Health>> {
    if !web_ui::may_read_server(&context.client).await {
        return Ok(None);
    }
    let server = context.call(DescribeServerRequest {}).await?;
    Ok(Some((server, context.call(DescribeClusterRequest::default()).await?)))
}

fn server(context: &Context<'_>, health: Option<&Health>) -> (Option<Json>, String) {
    let address = &context.remote.address;
    let Some((server, cluster)) = health else {
        return (None, format!("answers at {address}; its health needs the role read in *"));
    };
    let (takes_work, nodes) = (server.fault.is_empty(), cluster.nodes.len().max(1));
    let disk_free = (server.disk_size > 0).then_some(server.disk_free);
    let json = object! {
        "address": address, "version": server.version, "takesWork": takes_work,
        "startedAt": rfc_3339(of_wire(server.start_time)), "nodes": nodes,
        "database": given(&server.database), "diskFree": disk_free, "memory": server.memory,
    };
    let parts = [
        Some(format!("{} at {address}", if takes_work { "takes work" } else { "refuses work" })),
        Some(format!("version {}", server.version)),
        cluster.is_cluster.then(|| counted(nodes, "node")),
        disk_free.map(|bytes| format!("{} free", size(bytes))),
        server.database.is_empty().then(|| "in memory".to_owned()),
    ];
    (Some(json), Vec::from_iter(parts.into_iter().flatten()).join(", "))
}

fn sites(sites: &Sites) -> (Json, String) {
    let words = |span: Option<proto::Duration>| rounded(duration(span.as_ref()));
    let other = sites.other.as_ref().map(|other| {
        object! {
            "name": given(&other.name), "isStandby": other.is_standby,
            "lagSeconds": seconds(other.lag), "error": given(&other.error),
        }
    });
    let json = object! {
        "this": given(&sites.this_site), "active": sites.active_site, "generation": sites.generation,
        "guardSeconds": seconds(sites.guard), "isGuardPaused": sites.is_guard_paused, "other": other,
    };
    let guard = match sites.guard {
        None => "no guard".to_owned(),
        guard if sites.is_guard_paused => format!("guard of {} (paused)", words(guard)),
        guard => format!("guard of {}", words(guard)),
    };
    let other = sites.other.as_ref().map_or("no --other-site".to_owned(), |other| {
        let name = given(&other.name).unwrap_or("the other site");
        match other.is_standby {
            _ if !other.error.is_empty() => format!("{name} cannot be reached"),
            false => format!("{name} is no standby"),
            true => format!("{name} follows, {} behind", words(other.lag)),
        }
    });
    (
        json,
        format!(
            "{} is active, generation {}, {guard}; {other}",
            sites.active_site, sites.generation
        ),
    )
}

fn problems_of_server((server, cluster): &Health) -> Vec<Row> {
    let is_told = cluster.problems.iter().any(|problem| problem.summary.contains(&server.fault));
    let fault = given(&server.fault).filter(|_| !is_told).map(|fault| Row {
        level: Level::Error,
        reason: "ServerRefusesWork".to_owned(),
        summary: format!("The server accepts no work: {fault}"),
        detail: String::new(),
        count: 1,
        since: of_wire(server.fault_time),
        command: Some(runbook::command(Runbook::SlowOrFailingServer)),
    });
    let of_cluster = cluster.problems.iter().map(|it| Row::of(it, Runbook::for_cluster(it)));
    let mut rows = Vec::from_iter(fault.into_iter().chain(of_cluster));
    if let Some(disk) = full_disk(server) {
        match rows.iter_mut().find(|row| row.is_refusal()) {
            // The full disk is the likely cause, so the two are one problem.
            Some(refusal) => {
                refusal.detail = format!("{} Everything that was accepted is safe.", disk.summary);
                refusal.command = disk.command;
            }
            None => rows.insert(0, disk),
        }
    }
    rows
}

/// It does not need attention, because a monitor may call `status --check` in place of alerts.
fn no_receiver(server: &DescribeServerResponse) -> Option<Row> {
    server.lacks_alert_receiver.then(|| Row {
        level: Level::Info,
        reason: "NoAlertReceiver".to_owned(),
        summary: Alerting::NO_RECEIVER.to_owned(),
        detail: Alerting::ADD_RECEIVER.to_owned(),
        count: 1,
        since: None,
        command: None,
    })
}

fn full_disk(server: &DescribeServerResponse) -> Option<Row> {
    (server.disk_size > 0 && server.disk_free < DISK_FREE_MIN.cast_signed()).then(|| Row {
        level: Level::Warning,
        reason: "DiskAlmostFull".to_owned(),
        summary: format!(
            "Only {} of {} are free on the server's disk.",
            size(server.disk_free),
            size(server.disk_size)
        ),
        detail: "When it is full, the server accepts no changes until there is room.".to_owned(),
        count: 1,
        since: None,
        command: Some(runbook::command(Runbook::FullDisk)),
    })
}

async fn work(context: &Context<'_>) -> Result<([Counts; 3], Vec<Problem>)> {
    let request = ListProblemsRequest { namespace: context.namespace.clone(), accept_old: false };
    let found = context.call(request).await?;
    let counts = [
        workflows(context, &found).await?,
        jobs(context).await?,
        functions(context, &found).await?,
    ];
    Ok((counts, found.problems))
}

async fn workflows(context: &Context<'_>, found: &ListProblemsResponse) -> Result<Counts> {
    let request = GetStatisticsRequest { namespace: context.namespace.clone(), start_time: None };
    let types = context.call(request).await?.workflow_types;
    let ended: i64 = types.iter().map(|it| it.closed_count).sum();
    let failed: i64 = types.iter().map(|it| it.failed_count).sum();
    let (running, stuck) = (found.running_count, found.stuck_count);
    let json =
        object! { "running": running, "stuck": stuck, "endedIn24h": ended, "failedIn24h": failed };
    let [running, stuck, ended, failed] = [running, stuck, ended, failed].map(number);
    Ok((
        json,
        format!("{running} running ({stuck} stuck); in 24 h, {ended} ended ({failed} failed)"),
    ))
}

async fn jobs(context: &Context<'_>) -> Result<Counts> {
    let queues = client::jobs::all_queues(context).await?;
    let mut sums = [0; 6];
    for it in queues.iter().filter_map(|queue| queue.counts) {
        let counts = [
            it.waiting + it.prioritized,
            it.active,
            it.delayed,
            it.waiting_children,
            it.completed,
            it.failed,
        ];
        sums = std::array::from_fn(|index| sums[index] + counts[index]);
    }
    let [waiting, active, delayed, parents, completed, failed] = sums;
    let json = object! {
        "queues": queues.len(), "waiting": waiting, "active": active, "delayed": delayed,
        "waitingChildren": parents, "completed": completed, "failed": failed,
    };
    let [waiting, active, delayed, completed, failed] =
        [waiting + parents, active, delayed, completed, failed].map(number);
    let open = format!("{waiting} waiting, {active} active, {delayed} delayed");
    Ok((
        json,
        format!(
            "{}: {open}, {completed} completed, {failed} failed",
            counted(queues.len(), "queue")
        ),
    ))
}

async fn functions(context: &Context<'_>, found: &ListProblemsResponse) -> Result<Counts> {
    let all = function::all_functions(context, true).await?;
    let (running, stuck) = (found.running_function_count, found.stuck_function_count);
    let completed: i64 = all.iter().map(|it| it.completed_count).sum();
    let failed: i64 = all.iter().map(|it| it.failed_count).sum();
    let json = object! {
        "functions": all.len(), "paused": all.iter().filter(|it| it.is_paused).count(),
        "running": running, "stuck": stuck, "completed": completed, "failed": failed,
    };
    let [running, stuck, completed, failed] = [running, stuck, completed, failed].map(number);
    let runs = format!("{running} running ({stuck} stuck), {completed} completed, {failed} failed");
    Ok((json, format!("{}: {runs}", counted(all.len(), "function"))))
}

fn row(context: &Context<'_>, problem: &Problem) -> Row {
    let zone = if context.is_json { &TimeZone::UTC } else { &context.zone };
    let words = |text: &Option<Text>| text.as_ref().map(|it| plain(it, zone)).unwrap_or_default();
    let help = || Runbook::for_listed(problem).map(runbook::command);
    Row {
        level: problem.level(),
        reason: problem.reason().as_str_name().to_owned(),
        summary: words(&problem.sentence),
        detail: words(&problem.detail),
        count: problem.count,
        since: of_wire(problem.since),
        command: why(context, problem).or_else(help),
    }
}

/// The command that explains one case of a problem.
fn why(context: &Context<'_>, problem: &Problem) -> Option<String> {
    let example = match &problem.recurring {
        Some(key) if key.id.is_empty() => {
            return context.command("schedule list --problems", &[], &[]);
        }
        Some(key) if problem.reason() == Reason::RecurringWorkRemoved => {
            let flags = [("--kind", key.kind().name()), ("--queue", key.job_queue.as_str())];
            return context.command("schedule show", &[&key.id], &flags);
        }
        None if problem.reason() == Reason::OutputNotMailed => {
            return context.command("schedule logs", &[&problem.schedule_id], &[]);
        }
        None if !problem.crontab.is_empty() => {
            return context.command("schedule crontabs", &[], &[]);
        }
        Some(key) if key.kind() == RecurringKind::CronWorkflow => Some(key.id.as_str()),
        _ => problem.example.as_ref().and_then(|example| given(&example.workflow_id)),
    };
    let flags = if !problem.schedule_id.is_empty() {
        vec![("--schedule-id", problem.schedule_id.as_str())]
    } else if !problem.job_queue.is_empty() {
        vec![("--job-queue", problem.job_queue.as_str()), ("--job-id", &problem.job_id)]
    } else if let Some(workflow) = example {
        return context.command("why", &[workflow], &[]);
    } else if !problem.event_name.is_empty() {
        vec![("--event-name", problem.event_name.as_str())]
    } else if problem.reason() == Reason::WorkersDiffer {
        vec![("--task-queue", problem.task_queue.as_str())]
    } else if !problem.function_run_id.is_empty() {
        vec![("--function-run", problem.function_run_id.as_str())]
    } else {
        vec![("--function-id", given(&problem.function_id)?)]
    };
    context.command("why", &[], &flags)
}

impl Row {
    fn of(problem: &ClusterProblem, help: Runbook) -> Self {
        Self {
            level: if problem.is_critical { Level::Error } else { Level::Warning },
            reason: problem.reason.clone(),
            summary: problem.summary.clone(),
            detail: problem.advice.clone(),
            count: 1,
            since: of_wire(problem.since),
            command: Some(runbook::command(help)),
        }
    }

    /// Whether the server or its cluster says that it accepts no changes.
    fn is_refusal(&self) -> bool {
        matches!(self.reason.as_str(), "ServerRefusesWork" | "ServerRefusesWrites")
    }

    fn json(&self) -> Json {
        object! {
            "level": word(self.level.as_str_name(), "LEVEL_"), "reason": self.reason,
            "summary": self.summary, "detail": given(&self.detail), "count": self.count,
            "since": rfc_3339(self.since), "command": self.command,
        }
    }
}

fn problems(context: &Context<'_>, rows: &[Row], urgent: usize) -> String {
    let (style, heading) = (
        context.style,
        match urgent {
            0 => "Nothing needs attention.".to_owned(),
            1 => "1 thing needs attention.".to_owned(),
            _ => format!("{urgent} things need attention."),
        },
    );
    let mut text = format!("\n{}\n", style.bold(&heading));
    for row in rows {
        let mark = if row.level == Level::Info { "-".to_owned() } else { style.red("!") };
        text += &format!("  {mark} {}\n", printable(&row.summary));
        text.extend(given(&row.detail).map(|detail| format!("    {}\n", printable(detail))));
        text.extend(row.command.iter().map(|command| format!("    {}\n", style.dim(command))));
    }
    text
}
