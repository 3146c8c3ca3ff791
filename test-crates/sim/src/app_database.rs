//! The outbox in an application's database. Statements take time, fail, and take effect without an answer.
//!
//! It follows `store/postgres/outbox.rs`, whose SQL `tests/outbox` runs on PostgreSQL.

use std::collections::BTreeMap;
use std::time::Duration;

use serde_json::Value;
use store::outbox::{Holder, Lane, Lease, Outbox, OutboxError, OutboxFuture, Row, Settled, Survey};
use uuid::Uuid;

use crate::faults::STORM;
use crate::scheduler::{self, Millis, sleep};
use crate::shared::Shared;
use crate::{chance, trace};

/// Few, so that a claim often ends in the middle of a transaction's rows.
const CLAIMED_MAX: usize = 5;

#[derive(Default)]
pub(crate) struct AppDatabase(Shared<Tables>);

#[derive(Default)]
struct Tables {
    /// The committed rows by id. One that is not claimed has the number 0.
    rows: BTreeMap<u64, (Lane, Row)>,
    last_id: u64,
    last_number: u64,
    /// With the end of its lease.
    holder: Option<(Uuid, Millis)>,
}

impl AppDatabase {
    /// Each row is a request and its data, with its lane. The ids are taken at once, and the commit comes later.
    pub(crate) async fn commit(&self, rows: Vec<(Lane, Value, Value)>) {
        let first = {
            let mut tables = self.0.lock();
            tables.last_id += rows.len() as u64;
            tables.last_id - rows.len() as u64
        };
        sleep(chance::one_of(&[0, 5, 300, 3_000])).await;
        let row = |(lane, request, data): (Lane, Value, Value)| {
            let (request, data) = (request.to_string().into(), data.to_string().into());
            (lane, Row { number: 0, request, data, age: Duration::ZERO })
        };
        self.0.lock().rows.extend((first..).zip(rows.into_iter().map(row)));
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.lock().rows.is_empty()
    }

    async fn statement<T>(&self, run: impl FnOnce(&mut Tables) -> T) -> Result<T, OutboxError> {
        let fails = || scheduler::now() < STORM && chance::percent(3);
        // A rare long wait outlasts the lease, so that two nodes deliver the same rows.
        let latency = || if fails() && chance::percent(10) { 5_000 } else { chance::within(1..4) };
        let broken = || OutboxError::Other("the connection broke".to_owned());
        sleep(latency()).await;
        if fails() {
            return Err(broken());
        }
        let result = run(&mut self.0.lock());
        sleep(latency()).await;
        if fails() { Err(broken()) } else { Ok(result) }
    }
}

impl Tables {
    fn claim(&mut self, holder: Uuid, lane: Lane) -> Vec<Row> {
        let of_lane = self.rows.values_mut().filter(|(its, _)| *its == lane).map(|(_, row)| row);
        let (mut claimed, free): (Vec<_>, Vec<_>) = of_lane.partition(|row| row.number > 0);
        if !claimed.is_empty() {
            trace::count("rows of the outbox that were delivered again");
        }
        let has_lease = self.holder.is_some_and(|(id, _)| id == holder);
        let room = if has_lease { CLAIMED_MAX - claimed.len() } else { 0 };
        for row in free.into_iter().take(room) {
            self.last_number += 1;
            row.number = self.last_number;
            claimed.push(row);
        }
        claimed.sort_by_key(|row| row.number);
        claimed.into_iter().map(|row| row.clone()).collect()
    }

    fn settle(&mut self, Settled { number, error }: &Settled) {
        let before = self.rows.len();
        self.rows.retain(|_, (_, row)| row.number != *number);
        match error {
            Some(error) if self.rows.len() < before => {
                trace::problem(format_args!("a row of the outbox is refused: {error}"));
            }
            Some(_) => trace::count("late deliveries of deleted rows"),
            None => {}
        }
    }
}

impl Outbox for AppDatabase {
    fn place(&self) -> String {
        "the application's database".to_owned()
    }

    fn lease<'a>(&'a self, holder: &'a Holder, time: Duration) -> OutboxFuture<'a, Lease> {
        Box::pin(self.statement(move |tables| {
            let now = scheduler::now();
            if let Some((id, _)) = tables.holder.filter(|(id, end)| *id != holder.id && now < *end)
            {
                return Lease::OfOther(id);
            }
            tables.holder = Some((holder.id, now + time.as_millis() as Millis));
            Lease::Held { outbox_id: "app".to_owned(), is_contested: false }
        }))
    }

    fn contest(&self) -> OutboxFuture<'_, ()> {
        Box::pin(self.statement(|_| ()))
    }

    fn waiting(&self) -> OutboxFuture<'_, Vec<Lane>> {
        Box::pin(self.statement(|tables| {
            let has_rows = |lane: &Lane| tables.rows.values().any(|(its, _)| its == lane);
            Lane::ALL.into_iter().filter(has_rows).collect()
        }))
    }

    fn claim<'a>(&'a self, holder: &'a Holder, lane: Lane, _: u64) -> OutboxFuture<'a, Vec<Row>> {
        Box::pin(self.statement(move |tables| tables.claim(holder.id, lane)))
    }

    fn settle<'a>(&'a self, rows: &'a [Settled]) -> OutboxFuture<'a, ()> {
        Box::pin(self.statement(|tables| rows.iter().for_each(|row| tables.settle(row))))
    }

    fn survey(&self) -> OutboxFuture<'_, Survey> {
        Box::pin(self.statement(|_| Survey::default()))
    }
}
