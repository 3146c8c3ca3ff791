//! Lists queues, and their groups, schedulers and workers.

use std::time::Duration;

use client::jobs::all_queues;
use proto::steadfast::jobs::v1::{
    Client, Group, Limits, ListGroups, ListSchedulers, Queue, RateLimit, Scheduler,
};
use text::duration::precise;

use super::calls::{InQueue, existing, one_or_all};
use super::jobs::value;
use crate::cli::context::Context;
use crate::cli::error::Result;
use crate::cli::json::{Json, object};
use crate::cli::listing::{Item, Listing};
use crate::cli::table::Column::{self, Cut, Whole};
use crate::cli::words::{number, of_millis, rfc_3339, unless_zero};
use crate::config::calling::Limit;

pub(super) async fn queues(context: &Context<'_>) -> Result<()> {
    let none = "There is no job queue. steadfast job add QUEUE NAME adds a first job.";
    Listing::of(context, &all_queues(context).await?, none)
}

impl Item for Queue {
    const COLUMNS: &'static [Column] = &[
        Whole("QUEUE"),
        Whole("WAITING"),
        Whole("ACTIVE"),
        Whole("DELAYED"),
        Whole("PARENTS"),
        Whole("COMPLETED"),
        Whole("FAILED"),
        Cut("NOTE"),
    ];

    fn cells(&self, _: &Context<'_>) -> Vec<String> {
        let counts = self.counts.unwrap_or_default();
        vec![
            self.name.clone(),
            number(counts.waiting + counts.prioritized),
            number(counts.active),
            number(counts.delayed),
            unless_zero(counts.waiting_children),
            number(counts.completed),
            number(counts.failed),
            note(self.paused, self.limited_ms > 0, limits_of(self)),
        ]
    }

    fn json(&self, _: &Context<'_>) -> Json {
        let (counts, limits) = (self.counts.unwrap_or_default(), limits_of(self));
        object! {
            "name": self.name, "isPaused": self.paused,
            "waiting": counts.waiting + counts.prioritized, "active": counts.active,
            "delayed": counts.delayed, "waitingChildren": counts.waiting_children,
            "completed": counts.completed, "failed": counts.failed, "schedulers": self.schedulers,
            "concurrency": limits.concurrency, "rateLimit": limits.rate_limit,
        }
    }
}

fn limits_of(queue: &Queue) -> Limits {
    let settings = queue.settings.as_ref();
    let limits =
        settings.map(|it| Limits { concurrency: it.concurrency, rate_limit: it.rate_limit });
    limits.unwrap_or_default()
}

fn note(is_paused: bool, is_at_limit: bool, limits: Limits) -> String {
    let rate = |RateLimit { max, duration_ms }| {
        format!("{max} in {}", precise(Duration::from_millis(duration_ms)))
    };
    let parts = [
        is_paused.then(|| "paused".to_owned()),
        is_at_limit.then(|| "at its limit".to_owned()),
        limits.concurrency.map(|max| format!("{max} at a time")),
        limits.rate_limit.map(rate),
    ];
    Vec::from_iter(parts.into_iter().flatten()).join(", ")
}

pub(super) async fn groups(context: &Context<'_>, queue: &str) -> Result<()> {
    let usual = existing(context, queue).await?.settings.and_then(|it| it.group_limits);
    let usual = usual.unwrap_or_default();
    let (mut listing, mut cursor) = (Listing::new(context, Limit { limit: Some(0) }), None);
    loop {
        let mut page = context.job_queue(queue).groups(ListGroups { id: None, cursor }).await?;
        for group in &mut page.groups {
            let own = group.limits.get_or_insert_default();
            own.concurrency = own.concurrency.or(usual.concurrency);
            own.rate_limit = own.rate_limit.or(usual.rate_limit);
        }
        listing.add(&page.groups)?;
        cursor = page.cursor;
        if cursor.is_none() || listing.wanted() == 0 {
            return listing.end(false, "The queue has no group.");
        }
    }
}

impl Item for Group {
    const COLUMNS: &'static [Column] =
        &[Whole("GROUP"), Whole("WAITING"), Whole("ACTIVE"), Cut("NOTE")];

    fn cells(&self, _: &Context<'_>) -> Vec<String> {
        let note = note(self.paused, is_at_limit(self), self.limits.unwrap_or_default());
        vec![self.id.clone(), number(self.waiting), number(self.active), note]
    }

    fn json(&self, _: &Context<'_>) -> Json {
        let limits = self.limits.unwrap_or_default();
        object! {
            "id": self.id, "waiting": self.waiting, "active": self.active, "isPaused": self.paused,
            "isAtLimit": is_at_limit(self), "concurrency": limits.concurrency,
            "rateLimit": limits.rate_limit,
        }
    }
}

fn is_at_limit(group: &Group) -> bool {
    let concurrency = group.limits.and_then(|limits| limits.concurrency);
    group.is_at_concurrency
        || group.limited_ms > 0
        || concurrency.is_some_and(|max| group.active >= max)
}

pub(super) async fn schedulers(context: &Context<'_>, queue: Option<&str>) -> Result<()> {
    let mut all = Vec::new();
    for queue in one_or_all(context, queue).await?.iter().filter(|queue| queue.schedulers > 0) {
        let mut cursor = None;
        loop {
            let list = ListSchedulers { cursor, by_id: true, ..ListSchedulers::default() };
            let page = context.job_queue(&queue.name).schedulers(list).await?;
            all.extend(page.schedulers.into_iter().map(|it| InQueue(queue.name.clone(), it)));
            cursor = page.cursor;
            if cursor.is_none() {
                break;
            }
        }
    }
    all.sort_by_key(|InQueue(_, scheduler)| scheduler.next_at.unwrap_or(i64::MAX));
    Listing::of(context, &all, "There is no scheduler.")
}

impl Item for InQueue<Scheduler> {
    const COLUMNS: &'static [Column] =
        &[Whole("QUEUE"), Whole("SCHEDULER"), Whole("NEXT"), Cut("WHEN"), Cut("JOB"), Cut("ADDED")];

    fn cells(&self, context: &Context<'_>) -> Vec<String> {
        let Self(queue, it) = self;
        let when = match (&it.pattern, &it.time_zone) {
            (Some(pattern), Some(zone)) => format!("{pattern} ({zone})"),
            (Some(pattern), None) => pattern.clone(),
            (None, _) => format!("every {}", precise(Duration::from_millis(it.every_ms()))),
        };
        let name = it.job.as_ref().map(|job| job.name.clone()).unwrap_or_default();
        let next = context.short_time(of_millis(it.next_at));
        vec![queue.clone(), it.id.clone(), next, when, name, number(it.count)]
    }

    fn json(&self, _: &Context<'_>) -> Json {
        let Self(queue, it) = self;
        let job = it.job.clone().unwrap_or_default();
        object! {
            "queue": queue, "id": it.id, "pattern": it.pattern, "timeZone": it.time_zone,
            "everyMs": it.every_ms, "nextAt": rfc_3339(of_millis(it.next_at)), "count": it.count,
            "name": job.name, "data": value(&job.data),
        }
    }
}

pub(super) async fn workers(context: &Context<'_>, queue: Option<&str>) -> Result<()> {
    let (mut all, mut waiting) = (Vec::new(), 0);
    for queue in one_or_all(context, queue).await? {
        let found = context.job_queue(&queue.name).clients().await?;
        let workers = found.clients.into_iter().filter(|client| client.is_worker);
        all.extend(workers.map(|worker| InQueue(queue.name.clone(), worker)));
        waiting += found.waiting_takes;
    }
    let none = match waiting {
        0 => "No worker is connected.",
        _ => "No worker has given its name, but calls of `take` wait for jobs.",
    };
    Listing::of(context, &all, none)
}

impl Item for InQueue<Client> {
    const COLUMNS: &'static [Column] = &[Whole("QUEUE"), Whole("WORKER"), Cut("NAME")];

    fn cells(&self, _: &Context<'_>) -> Vec<String> {
        vec![self.0.clone(), self.1.id.clone(), self.1.name().to_owned()]
    }

    fn json(&self, _: &Context<'_>) -> Json {
        object! { "queue": self.0, "id": self.1.id, "name": self.1.name }
    }
}
