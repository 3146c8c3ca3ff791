//! The workers of all nodes. A heartbeat stays on the node that has got it, and the newest one of each worker counts.

use std::collections::BTreeMap;
use std::sync::Arc;

use prost::Message;
use proto::temporal::api::enums::v1::WorkerStatus;
use proto::temporal::api::worker::v1::WorkerHeartbeat;
use uuid::Uuid;

use super::{Heard, Workers};
use crate::schemas::questions::{AskHeartbeats, Heartbeats, Reported};
use node::peers::{Kind, PeerRequest, Peers, id_of};

/// A report ends when it has this many bytes.
const REPORT_BYTES_MAX: usize = 1 << 20;

impl PeerRequest for AskHeartbeats {
    const KIND: Kind = Kind::Heartbeats;
    type Response = Heartbeats;
}

/// Some workers, sorted by instance key.
pub struct Gathered {
    pub workers: Vec<Arc<WorkerHeartbeat>>,
    /// If there may be more: the key after which they begin.
    pub more_after: Option<String>,
}

impl Workers {
    /// The first workers of a namespace that have reported lately. If `after` is not empty, only those after this key.
    pub async fn gather(&self, peers: Option<&Peers>, namespace: Uuid, after: &str) -> Gathered {
        let request =
            AskHeartbeats { namespace: namespace.into(), after: after.to_owned(), only: None };
        self.gathered(peers, &request).await
    }

    /// The last heartbeat of a worker, if it is recent.
    pub async fn find(
        &self,
        peers: Option<&Peers>,
        namespace: Uuid,
        worker_instance_key: &str,
    ) -> Option<Arc<WorkerHeartbeat>> {
        let only = Some(worker_instance_key.to_owned());
        let request = AskHeartbeats { namespace: namespace.into(), after: String::new(), only };
        self.gathered(peers, &request).await.workers.pop()
    }

    async fn gathered(&self, peers: Option<&Peers>, request: &AskHeartbeats) -> Gathered {
        let reports = match peers {
            Some(peers) => peers.ask_reachable(request).await,
            None => Vec::new(),
        };
        merge(self.local(request), reports.into_iter().map(|(_, report)| report).collect())
    }

    fn local(&self, request: &AskHeartbeats) -> Vec<Heard> {
        let namespace = id_of(&request.namespace);
        match &request.only {
            Some(key) => self.get(namespace, key).into_iter().collect(),
            None => self.list(namespace, &request.after),
        }
    }

    /// Answers a peer.
    pub fn report(&self, request: &AskHeartbeats) -> Heartbeats {
        let (mut report, mut bytes) = (Heartbeats::default(), 0);
        for Heard { heartbeat, at_ns } in self.local(request) {
            if bytes >= REPORT_BYTES_MAX {
                report.has_more = true;
                break;
            }
            let reported =
                Reported { heartbeat: WorkerHeartbeat::clone(&heartbeat), heard_ns: at_ns };
            bytes += reported.encoded_len();
            report.first.push(reported);
        }
        report
    }
}

fn merge(mut all: Vec<Heard>, reports: Vec<Heartbeats>) -> Gathered {
    // Beyond the end of a report, its node may have newer heartbeats.
    let ends = reports.iter().filter(|it| it.has_more).filter_map(|it| it.first.last());
    let more_after = ends.map(|last| last.heartbeat.worker_instance_key.clone()).min();
    if !reports.is_empty() {
        let remote = reports.into_iter().flat_map(|report| report.first);
        all.extend(
            remote.map(|it| Heard { heartbeat: Arc::new(it.heartbeat), at_ns: it.heard_ns }),
        );
        all.sort_by_key(|heard| heard.at_ns);
        let mut newest = BTreeMap::new();
        for heard in all {
            newest.insert(heard.heartbeat.worker_instance_key.clone(), heard);
        }
        newest.retain(|key, _| more_after.as_ref().is_none_or(|last| key <= last));
        all = newest.into_values().collect();
    }
    let workers = all.into_iter().map(|heard| heard.heartbeat);
    let workers = workers.filter(|heartbeat| heartbeat.status() != WorkerStatus::Shutdown);
    Gathered { workers: workers.collect(), more_after }
}

#[cfg(test)]
mod tests {
    use engine::values::time::Timestamp;

    use super::*;

    #[test]
    fn the_newest_heartbeat_counts_over_several_reports() {
        let (nodes, namespace) = (<[Workers; 3]>::default(), Uuid::nil());
        let record = |node: usize, number: usize, status: WorkerStatus, at| {
            let heartbeat = WorkerHeartbeat {
                worker_instance_key: format!("{number:03}"),
                worker_identity: "x".repeat(15_000),
                status: status.into(),
                ..Default::default()
            };
            nodes[node % 3].record(namespace, vec![heartbeat], Timestamp(at)).unwrap();
        };
        for number in 0..300 {
            let last =
                if number % 5 == 0 { WorkerStatus::Shutdown } else { WorkerStatus::ShuttingDown };
            record(number, number, WorkerStatus::Running, 1);
            record(number + 1, number, last, 2);
        }
        let (mut next, mut found, mut rounds) = (Some(String::new()), Vec::new(), 0);
        while let Some(after) = next {
            let request = AskHeartbeats { namespace: namespace.into(), after, only: None };
            let reports = nodes[1..].iter().map(|node| node.report(&request)).collect();
            let Gathered { workers, more_after } = merge(nodes[0].local(&request), reports);
            found.extend(workers.iter().map(|it| (it.worker_instance_key.clone(), it.status())));
            (next, rounds) = (more_after, rounds + 1);
        }
        let running = (0..300).filter(|number| number % 5 != 0);
        let expected: Vec<_> =
            running.map(|it| (format!("{it:03}"), WorkerStatus::ShuttingDown)).collect();
        assert_eq!(found, expected);
        assert!(rounds > 1);
    }
}
