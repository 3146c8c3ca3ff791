//! A closed loop: a fixed number of workflows is in flight, and the next one begins when one ends.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use tokio::task::JoinSet;

use crate::cli::{Limit, Options};
use crate::connections::Connections;
use crate::error::Error;
use crate::meter::{Costs, Meter};
use crate::stats::Latencies;
use crate::usage::Processes;

/// Says which of the workflows (or jobs, queries, ...) count.
#[derive(Debug, Clone, Copy)]
struct Window {
    /// A workflow that ends earlier does not count.
    opens: Instant,
    /// A workflow that ends later does not count, and no further one begins.
    closes: Option<Instant>,
    /// How many workflows begin at most.
    count: Option<u64>,
}

/// Warms up with the load itself, then measures it.
///
/// With a time limit, the loop does not stop between warm-up and measurement, and each workflow that ends during the
/// measurement counts. So neither the start of the loop nor a slow last workflow distorts the rate. With a limit of
/// workflows, all of them count.
pub(crate) async fn measure<S, F, Fut>(
    options: &Options,
    processes: Option<Processes>,
    client: &Connections,
    shared: &Arc<S>,
    once: F,
) -> Result<(Costs, Latencies), Error>
where
    S: Send + Sync + 'static,
    F: Fn(Arc<S>, u64) -> Fut + Send + Sync + 'static,
    Fut: Future<Output = Option<Duration>> + Send,
{
    let once = Arc::new(once);
    let warm = Instant::now() + options.warmup();
    match options.limit() {
        Limit::Count(count) => {
            let warmup = Window { opens: warm, closes: Some(warm), count: None };
            lanes(options.concurrency, warmup, shared, &once).join_all().await;
            let meter = Meter::start(processes, Some(client))?;
            let window = Window { opens: Instant::now(), closes: None, count: Some(count) };
            let latencies = merged(lanes(options.concurrency, window, shared, &once)).await;
            Ok((meter.stop(Some(client))?, latencies))
        }
        Limit::Time(time) => {
            let closes = warm + time;
            let window = Window { opens: warm, closes: Some(closes), count: None };
            let lanes = lanes(options.concurrency, window, shared, &once);
            tokio::time::sleep_until(warm.into()).await;
            let meter = Meter::start(processes, Some(client))?;
            tokio::time::sleep_until(closes.into()).await;
            let costs = meter.stop(Some(client))?;
            Ok((costs, merged(lanes).await))
        }
    }
}

/// Calls `once` with 0, 1, 2, … below `count`. `once` returns its latency, or `None` if it failed.
pub(crate) async fn closed_loop<S, F, Fut>(
    concurrency: usize,
    count: u64,
    shared: &Arc<S>,
    once: F,
) -> Latencies
where
    S: Send + Sync + 'static,
    F: Fn(Arc<S>, u64) -> Fut + Send + Sync + 'static,
    Fut: Future<Output = Option<Duration>> + Send,
{
    let window = Window { opens: Instant::now(), closes: None, count: Some(count) };
    merged(lanes(concurrency, window, shared, &Arc::new(once))).await
}

fn lanes<S, F, Fut>(
    concurrency: usize,
    window: Window,
    shared: &Arc<S>,
    once: &Arc<F>,
) -> JoinSet<Latencies>
where
    S: Send + Sync + 'static,
    F: Fn(Arc<S>, u64) -> Fut + Send + Sync + 'static,
    Fut: Future<Output = Option<Duration>> + Send,
{
    let next = Arc::new(AtomicU64::new(0));
    let mut lanes = JoinSet::new();
    for _ in 0..concurrency.max(1) {
        let (shared, once, next) = (Arc::clone(shared), Arc::clone(once), Arc::clone(&next));
        lanes.spawn(async move {
            let mut latencies = Latencies::default();
            loop {
                let number = next.fetch_add(1, Ordering::Relaxed);
                let enough = window.count.is_some_and(|count| number >= count);
                if enough || window.is_closed() {
                    return latencies;
                }
                let latency = once(Arc::clone(&shared), number).await;
                if let Some(latency) = latency.filter(|_| window.is_open()) {
                    latencies.record(latency);
                }
            }
        });
    }
    lanes
}

impl Window {
    fn is_closed(&self) -> bool {
        self.closes.is_some_and(|closes| Instant::now() >= closes)
    }

    fn is_open(&self) -> bool {
        Instant::now() >= self.opens && !self.is_closed()
    }
}

async fn merged(lanes: JoinSet<Latencies>) -> Latencies {
    let mut all = Latencies::default();
    for latencies in lanes.join_all().await {
        all.merge(&latencies);
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_count_is_exact_and_failures_have_no_latency() {
        let once =
            |_: Arc<()>, number| async move { (number != 4).then_some(Duration::from_millis(1)) };
        assert_eq!(closed_loop(3, 10, &Arc::default(), once).await.count(), 9);
    }

    #[tokio::test]
    async fn workflows_that_end_before_the_window_do_not_count() {
        let window = Window {
            opens: Instant::now() + Duration::from_secs(3_600),
            closes: None,
            count: Some(5),
        };
        let done = Arc::new(AtomicU64::new(0));
        let counter = Arc::clone(&done);
        let once = Arc::new(move |_: Arc<()>, _| {
            counter.fetch_add(1, Ordering::Relaxed);
            async { Some(Duration::ZERO) }
        });
        assert_eq!(merged(lanes(2, window, &Arc::default(), &once)).await.count(), 0);
        assert_eq!(done.load(Ordering::Relaxed), 5);
    }

    #[tokio::test]
    async fn no_workflow_begins_after_the_window() {
        let now = Instant::now();
        let window = Window { opens: now, closes: Some(now), count: None };
        let once = Arc::new(|_: Arc<()>, _| async { Some(Duration::ZERO) });
        assert_eq!(merged(lanes(2, window, &Arc::default(), &once)).await.count(), 0);
    }
}
