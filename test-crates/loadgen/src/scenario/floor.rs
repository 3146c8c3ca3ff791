//! The floor: the cost of the same calls if the server only answers them, and commits those that must be durable. No
//! server can be faster over this transport, on this disk, with this client.
//!
//! The server of the floor runs in a child process, so that its CPU can be measured separately.

mod child;
mod commit;
mod server;
mod shape;

use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use client::Method;
use client::call::SHORT;
use futures_util::future::try_join_all;

pub(crate) use server::serve;

use self::child::Child;
use self::shape::{Call, Stage, stages};
use crate::cli::Options;
use crate::connections::Connections;
use crate::error::Error;
use crate::ledger::Ledger;
use crate::report::Report;
use crate::scenario::{measure, script_of};
use crate::usage::Processes;

const SERVICE: &str = "steadfast.loadgen.Floor";
/// The server answers this method at once.
const EMPTY: Method = Method { service: SERVICE, name: "Empty" };
/// The server answers this method when its bytes are durable.
const COMMIT: Method = Method { service: SERVICE, name: "Commit" };

struct Floor {
    client: Connections,
    ledger: Ledger,
    stages: Vec<Stage>,
    bytes: Bytes,
}

/// Starts a floor server and makes the calls of the scenario `--floor-of` against it.
pub(crate) async fn run(options: &Options) -> Result<Report, Error> {
    let Some(script) = script_of(options.floor_of, options.size) else {
        let name = options.floor_of.name();
        return Err(Error::Unusable(format!("there is no floor of {name}")));
    };
    let child = Child::start(options)?;
    let floor = Arc::new(Floor {
        client: Connections::connect(&[child.target().to_owned()], None, "", options.connections)
            .await?,
        ledger: Ledger::default(),
        stages: stages(script),
        bytes: vec![b'x'; options.floor_bytes].into(),
    });
    let once = |floor: Arc<Floor>, _| async move { timed(&floor).await };
    let (costs, latencies) =
        measure(options, Some(Processes::of(child.pid())), &floor.client, &floor, once).await?;
    let name = format!("floor of {}", options.floor_of.name());
    let phase = costs.timed_phase(name, "workflow", &latencies);
    Ok(Report {
        scenario: options.scenario.name(),
        concurrency: options.concurrency,
        phases: vec![phase],
        findings: floor.ledger.findings(),
        retried_calls: floor.client.traffic().retries,
    })
}

/// Runs one workflow. If it fails, the ledger records an anomaly.
async fn timed(floor: &Floor) -> Option<Duration> {
    let begun = Instant::now();
    match workflow(floor).await {
        Ok(()) => Some(begun.elapsed()),
        Err(error) => {
            floor.ledger.anomaly(error.to_string());
            None
        }
    }
}

/// Makes the calls of one workflow. The stages follow each other; the lanes of a stage run at the same time.
async fn workflow(floor: &Floor) -> Result<(), Error> {
    for stage in &floor.stages {
        let lane = || async move {
            for call in stage.calls {
                let (method, message) = match call {
                    Call::Empty => (EMPTY, Bytes::new()),
                    Call::Commit => (COMMIT, floor.bytes.clone()),
                };
                let () = floor.client.send(method, message, SHORT).await?;
            }
            Ok::<(), Error>(())
        };
        try_join_all((0..stage.width).map(|_| lane())).await?;
    }
    Ok(())
}
