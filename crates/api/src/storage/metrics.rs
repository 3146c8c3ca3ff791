//! The report as metrics. Only the leader shows what the nodes share, so that a sum over all nodes is right.

use std::sync::Arc;

use cold::Cold;
use engine::values::time::duration;
use futures_util::future::BoxFuture;
use proto::steadfast::api::v1::{NamespaceUsage, Outlook};
use telemetry::metrics::{Exposition, Labels, names};

use super::growth::Sizes;
use super::{is_leader, usage};
use crate::Frontend;

impl Frontend {
    /// The series about the storage, for a scrape.
    pub fn storage_metrics(self: &Arc<Self>) -> BoxFuture<'_, Exposition> {
        Box::pin(async move {
            let mut out = Exposition::default();
            if is_leader(&self.node) {
                let (measured, disk) =
                    tokio::join!(usage::latest(self, usage::RECENT), self.node.disk());
                // A namespace may have been deleted since the measurement.
                let exists = |id| self.namespaces.by_id(id).is_some_and(|it| !it.is_deleted());
                let shown =
                    measured.namespaces.iter().filter(|(id, _)| id.is_nil() || exists(**id));
                shown.for_each(|(_, usage)| expose_namespace(usage, &mut out));
                expose_growth(self, disk.as_ref(), &mut out);
            }
            if let Some(cold) = &self.cold {
                expose_cold_store(cold, &mut out);
            }
            out
        })
    }
}

/// The last words of the name of an enum's value.
fn label(name: &str, prefix: &str) -> String {
    name.trim_start_matches(prefix).to_lowercase()
}

fn expose_namespace(usage: &NamespaceUsage, out: &mut Exposition) {
    let namespace = Labels::namespace(&usage.namespace);
    for it in &usage.kinds {
        let labels = namespace.with("kind", &label(it.kind().as_str_name(), "STORAGE_KIND_"));
        out.add(&names::STORED_BYTES, &labels, it.bytes as f64);
        out.add(&names::STORED_ITEMS, &labels, it.count as f64);
    }
    for it in &usage.packs {
        let labels = namespace.with("purpose", &label(it.purpose().as_str_name(), "PACK_PURPOSE_"));
        out.add(&names::COLD_BYTES, &labels, it.bytes as f64);
        out.add(&names::COLD_PACKS, &labels, it.packs as f64);
    }
}

fn expose_growth(frontend: &Frontend, disk: Option<&store::Disk>, out: &mut Exposition) {
    let Some(sizes) = Sizes::followed(frontend) else { return };
    let (database, growth) =
        sizes.shown(disk, frontend.storage.settings().disk_size, frontend.node.clock.now());
    out.add(&names::DATABASE_USED, &Labels::NONE, (database.size - database.reusable) as f64);
    if let Some(room) = database.room {
        out.add(&names::DATABASE_ROOM, &Labels::NONE, room as f64);
    }
    if growth.outlook() != Outlook::TooEarly {
        out.add(&names::DATABASE_GROWTH, &Labels::NONE, growth.bytes_per_day as f64 / 86_400.0);
    }
    if let Some(full_in) = &growth.full_in {
        out.add(&names::DISK_FULL_IN, &Labels::NONE, duration(Some(full_in)).as_secs_f64());
    }
}

fn expose_cold_store(cold: &Cold, out: &mut Exposition) {
    let (status, reads, none) = (cold.status(), cold.reader().counts(), &Labels::NONE);
    for bucket in &status.buckets {
        out.count(
            &names::COLD_BUCKET_WORKS,
            &none.with("bucket", &bucket.url),
            bucket.trouble.is_none().into(),
        );
    }
    out.count(&names::COLD_PACKS_UNREADABLE, none, status.damaged.len() as u64);
    out.add(&names::COLD_BEHIND, none, status.behind.as_secs_f64());
    out.add(&names::COLD_STALLED, none, status.stalled.as_secs_f64());
    out.count(&names::COLD_MOVED_RUNS, none, status.moved_runs);
    out.count(&names::COLD_MOVED_BYTES, none, status.moved_bytes);
    out.count(&names::COLD_RECALLED_RUNS, none, status.recalled_runs);
    out.count(&names::COLD_DELETED_PACKS, none, status.deleted_packs);
    out.count(&names::COLD_READS, none, reads.reads);
    out.count(&names::COLD_READS_FAILED, none, reads.failed);
}
