//! Lists what an unplanned switch of sites has lost (docs/operate/runbooks/lost-site.md). The store finds the rows, and the engine says
//! what they mean.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use engine::execution::lost::{LossReader, LostRows, of_bus_row, of_set};
use engine::execution::{Kind, Loss};
use engine::values::time::Timestamp;
use engine::workflows::schedule::WORKFLOW_ID_PREFIX;
use futures_util::future::LocalBoxFuture;
use node::registry::{Entry as _, namespaces};
use prost::Message as _;
use proto::temporal::api::enums::v1::NamespaceState;
use store::lost::{CompareError, Found, compare};
use store::packs::Pointer;
use store::{AuditEntry, ExecutionKey, PostgresAddress};
use uuid::Uuid;

/// The prefixes of the registry's keys, and what people call such an entry. The server makes all others again by itself.
const ENTRIES: [(&str, &str); 13] = [
    ("account/key:", "API key"),
    ("account/", "account"),
    (SESSION, "session"),
    (namespaces::Entry::PREFIX, "namespace"),
    ("quota/", "quota"),
    ("app/", "app"),
    ("event-rule/", "event rule"),
    ("limit-rule/", "limit rule"),
    (ENDPOINT, "Nexus endpoint"),
    ("task-queue/", "task queue"),
    ("saved-view/", "saved view"),
    ("expected-error/", "expected error"),
    ("deployment/", "worker deployment"),
];
const ENDPOINT: &str = "nexus-endpoint/";
const SESSION: &str = "session/";

/// All that is lost.
#[derive(Debug, Default)]
pub struct Report {
    /// The oldest first. Those without a time come last.
    pub losses: Vec<Lost>,
    pub audit: Vec<AuditEntry>,
    /// If not, it may also have work that the new site has finished and removed.
    pub is_exact: bool,
}

/// A loss, and where it belongs. Its `id` is that of the execution, unless it is about a job or an event.
#[derive(Debug)]
pub struct Lost {
    /// Empty for the whole server.
    pub namespace: Arc<str>,
    pub run_id: Option<Uuid>,
    pub loss: Loss,
}

/// # Errors
/// Why the databases cannot be compared.
pub fn lost<'a>(
    new: &'a PostgresAddress,
    old: &'a PostgresAddress,
) -> LocalBoxFuture<'a, Result<Report, CompareError>> {
    Box::pin(async move {
        let mut reader = Reader::default();
        let is_exact = compare(new, old, &mut |found| reader.add(found)).await?;
        Ok(Report { is_exact, ..reader.finish() })
    })
}

#[derive(Default)]
struct Reader {
    /// Each with the id of its namespace.
    losses: Vec<(Uuid, Option<Uuid>, Loss)>,
    audit: Vec<AuditEntry>,
    /// The times of transactions, as far as the audit log has them. The registry has none.
    times: BTreeMap<i64, i64>,
    namespaces: BTreeMap<Uuid, Arc<str>>,
    execution: Option<Execution>,
}

struct Execution {
    key: ExecutionKey,
    /// `None` if this version does not know it.
    kind: Option<Kind>,
    journal: Option<LossReader>,
    /// The records of a workflow, because its chunks may be in any; and the first one that is lost.
    stored: Vec<(u64, Bytes)>,
    first_lost: u64,
    rows: LostRows,
    losses: Vec<Loss>,
}

impl Reader {
    fn add(&mut self, found: Found) {
        match found {
            Found::Audit(transaction, entry) => {
                self.times.insert(transaction, entry.time);
                self.audit.push(entry);
            }
            Found::Entry { key, value, lost } => self.entry(&key, value, lost),
            Found::Execution(key) => {
                self.end_execution();
                let kind = Kind::of(key.kind);
                let (journal, rows) = (kind.map(LossReader::new), LostRows::new());
                let losses =
                    Vec::from_iter(kind.is_none().then(|| unreadable("it is of a newer version")));
                let (stored, first_lost) = (Vec::new(), u64::MAX);
                self.execution =
                    Some(Execution { key, kind, journal, stored, first_lost, rows, losses });
            }
            Found::Record { bytes, is_lost } => {
                if let Some(execution) = &mut self.execution {
                    execution.record(bytes, is_lost);
                }
            }
            Found::OwnedRow { key, value, new } => {
                if let Some(execution) = &mut self.execution {
                    execution.row(key, value, new);
                }
            }
            Found::Deleted(key, row) => {
                let loss =
                    Loss { id: id_of(&key), ..Loss::request("deletion", &*row.workflow_type) };
                self.losses.push((key.namespace, Some(key.run_id), loss));
            }
        }
    }

    fn entry(&mut self, key: &str, value: Option<Bytes>, lost: Option<(i64, Option<Bytes>)>) {
        let Some((prefix, what)) = ENTRIES.iter().find(|(prefix, _)| key.starts_with(prefix))
        else {
            return;
        };
        let (namespace, id) = match &key[prefix.len()..] {
            rest if *prefix == ENDPOINT => (Uuid::nil(), rest.to_owned()),
            rest => namespace_and_id(rest),
        };
        let mut is_removed = value.is_none();
        if *prefix == namespaces::Entry::PREFIX {
            let record = |value: Option<Bytes>| namespaces::Record::decode(value?).ok();
            let (old, new) = (record(value), record(lost.clone().and_then(|(_, new)| new)));
            is_removed = old.as_ref().is_none_or(|it| it.state() == NamespaceState::Deleted);
            // A deleted namespace has another name.
            let named = if is_removed { new.or(old) } else { old };
            self.namespaces.extend(named.map(|it| (namespace, it.name.into())));
        }
        // Whoever has lost a session signs in again.
        let Some((transaction, new)) = lost.filter(|_| is_removed || *prefix != SESSION) else {
            return;
        };
        let how = match (is_removed, new) {
            (true, _) if prefix.starts_with("account/") => "revoked",
            (true, _) => "removed",
            (false, None) => "created",
            (false, Some(_)) => "changed",
        };
        let time = self.times.get(&transaction).copied().map(Timestamp);
        let id = if *prefix == SESSION { String::new() } else { id };
        self.losses.push((
            namespace,
            None,
            Loss { id, time, ..Loss::request("registry", *what).saying(how) },
        ));
    }

    fn end_execution(&mut self) {
        let Some(mut execution) = self.execution.take() else { return };
        execution.read_stored();
        let Execution { key, kind, rows, mut losses, .. } = execution;
        losses.extend(of_set(&rows).unwrap_or_else(|error| vec![unreadable(error)]));
        let owns_rows = kind.is_some_and(Kind::owns_rows);
        for loss in losses {
            let id = if owns_rows { loss.id.clone() } else { id_of(&key) };
            self.losses.push((
                key.namespace,
                (!owns_rows).then_some(key.run_id),
                Loss { id, ..loss },
            ));
        }
    }

    fn finish(mut self) -> Report {
        self.end_execution();
        let Self { losses, mut audit, namespaces, .. } = self;
        let named = |(namespace, run_id, loss): (Uuid, Option<Uuid>, Loss)| {
            let unknown =
                || if namespace.is_nil() { String::new() } else { namespace.to_string() }.into();
            Lost {
                namespace: namespaces.get(&namespace).cloned().unwrap_or_else(unknown),
                run_id,
                loss,
            }
        };
        let mut losses = Vec::from_iter(losses.into_iter().map(named));
        losses.sort_by_key(|it| (it.loss.time.is_none(), it.loss.time));
        audit.sort_by_key(|entry| entry.time);
        Report { losses, audit, is_exact: false }
    }
}

impl Execution {
    fn record(&mut self, bytes: Bytes, is_lost: bool) {
        if Pointer::decode(&bytes).is_some() {
            // Later records cannot be read without the earlier ones.
            self.journal = None;
            let detail = "the old site has moved this closed run to the cold store; `steadfast cold find` reads it";
            self.losses
                .push(Loss { must_repeat: is_lost, ..Loss::work("cold", "").saying(detail) });
            return;
        }
        if self.kind != Some(Kind::Workflow) {
            return self.read(bytes, is_lost);
        }
        let seq = self.stored.len() as u64 + 1;
        self.stored.push((seq, bytes));
        if is_lost {
            self.first_lost = self.first_lost.min(seq);
        }
    }

    /// No loss shows the input of an activity, so the lean view is enough.
    fn read_stored(&mut self) {
        let stored = std::mem::take(&mut self.stored);
        for (seq, record) in (1..).zip(chunks::views(&stored, chunks::View::Lean)) {
            match record {
                _ if self.journal.is_none() => return,
                Ok(record) => self.read(record, seq >= self.first_lost),
                Err(error) => return self.losses.push(unreadable(error)),
            }
        }
    }

    fn read(&mut self, bytes: Bytes, is_lost: bool) {
        match self.journal.as_mut().map(|journal| journal.next_record(bytes)) {
            Some(Ok(losses)) if is_lost => self.losses.extend(losses),
            Some(Err(error)) => {
                self.journal = None;
                self.losses.push(unreadable(error));
            }
            _ => {}
        }
    }

    fn row(&mut self, key: Bytes, value: Bytes, new: Option<Bytes>) {
        match self.kind {
            Some(Kind::EventBus) => self.losses.extend(of_bus_row(&key, &value)),
            Some(Kind::QueueSet) => _ = self.rows.insert(key, (value, new)),
            _ => {}
        }
    }
}

/// As its clients know it.
fn id_of(key: &ExecutionKey) -> String {
    let prefix = if key.kind == Kind::Schedule.number() { WORKFLOW_ID_PREFIX } else { "" };
    key.id.strip_prefix(prefix).unwrap_or(&key.id).to_owned()
}

/// One damaged execution must not hide all other losses.
fn unreadable(cause: impl ToString) -> Loss {
    Loss::request("unreadable", "").saying(cause.to_string())
}

/// Splits the rest of a registry key. The id of the namespace is nil if it has none.
fn namespace_and_id(rest: &str) -> (Uuid, String) {
    let (ids, names): (Vec<_>, Vec<_>) =
        rest.split('/').partition(|part| Uuid::try_parse(part).is_ok());
    (ids.first().and_then(|id| Uuid::try_parse(id).ok()).unwrap_or_default(), names.join("/"))
}
