//! The lines of `steadfast status` about the database's size and the cold store.

use engine::values::time::duration;
use proto::steadfast::api::v1::{
    ColdStore, DescribeStorageRequest, DescribeStorageResponse, Growth, KindUsage, NamespaceUsage,
    Outlook, PackPurpose, PackUsage,
};
use text::duration::rounded;

use crate::cli::context::Context;
use crate::cli::json::{Json, given, object};
use crate::cli::words::{counted, of_wire, rfc_3339, word};

/// The line of a namespace names this many kinds.
const KINDS_MAX: usize = 3;

/// `None` if the server is older than the report, or cannot give it. The other lines say more about such a server.
pub(super) async fn read(
    context: &Context<'_>,
    may_read_server: bool,
) -> Option<DescribeStorageResponse> {
    let namespace = if may_read_server { String::new() } else { context.namespace.clone() };
    context.call(DescribeStorageRequest { namespace, ..Default::default() }).await.ok()
}

pub(super) fn size(bytes: i64) -> String {
    text::size(bytes.unsigned_abs())
}

pub(super) fn seconds(span: Option<proto::Duration>) -> Option<f64> {
    span.map(|span| duration(Some(&span)).as_secs_f64())
}

fn kind(usage: &KindUsage) -> String {
    word(usage.kind().as_str_name(), "STORAGE_KIND_")
}

pub(super) fn json(report: &DescribeStorageResponse) -> Json {
    let growth = report.growth.as_ref();
    let full_in = growth.and_then(|growth| seconds(growth.full_in));
    object! {
        "databaseBytes": report.database.map(|it| it.size), "reusableBytes": report.database.map(|it| it.reusable),
        "roomBytes": report.database.and_then(|it| it.room),
        "outlook": growth.map(|it| word(it.outlook().as_str_name(), "OUTLOOK_")),
        "bytesPerDay": growth.filter(|it| it.outlook() != Outlook::TooEarly).map(|it| it.bytes_per_day),
        "daysUntilFull": full_in.map(|seconds| seconds / 86_400.0),
        "measuredAt": rfc_3339(of_wire(report.measure_time)), "error": given(&report.error),
        "namespaces": Vec::from_iter(report.namespaces.iter().map(namespace_json)),
        "coldStore": report.cold_store.as_ref().map(cold_json),
    }
}

fn namespace_json(usage: &NamespaceUsage) -> Json {
    let kinds = usage.kinds.iter().map(|it| {
        object! { "kind": kind(it), "count": it.count, "bytes": it.bytes, "isEstimate": it.is_estimate }
    });
    let packs = usage.packs.iter().map(|it| {
        let purpose = word(it.purpose().as_str_name(), "PACK_PURPOSE_");
        object! { "purpose": purpose, "packs": it.packs, "runs": it.runs, "bytes": it.bytes }
    });
    object! {
        "namespace": given(&usage.namespace), "databaseBytes": usage.database_bytes,
        "kinds": Vec::from_iter(kinds), "packs": Vec::from_iter(packs),
    }
}

fn cold_json(cold: &ColdStore) -> Json {
    let buckets = cold.buckets.iter().map(|it| {
        object! { "url": it.url, "error": it.trouble.as_ref().map(|it| it.text.as_str()) }
    });
    object! {
        "buckets": Vec::from_iter(buckets), "behindSeconds": seconds(cold.behind),
        "isReadOnly": cold.is_read_only, "isRecalling": cold.is_recalling,
        "unreadablePacks": cold.unreadable_packs.len(),
    }
}

/// The line about the whole database. Empty for a caller who may only read its namespace.
pub(super) fn database(report: &DescribeStorageResponse) -> String {
    let Some(database) = report.database else { return String::new() };
    let parts = [
        Some(size(database.size)),
        database.room.map(|room| format!("room for {} more", size(room))),
        report.growth.as_ref().map(outlook),
    ];
    Vec::from_iter(parts.into_iter().flatten()).join(", ")
}

fn outlook(growth: &Growth) -> String {
    let full = growth
        .full_in
        .map_or("; --database-disk-size would give a forecast".to_owned(), |full_in| {
            format!(", full in about {}", rounded(duration(Some(&full_in))))
        });
    match growth.outlook() {
        Outlook::Growing => format!("grows by {} a day{full}", size(growth.bytes_per_day)),
        Outlook::NotGrowing => "not growing".to_owned(),
        Outlook::TooEarly | Outlook::Unspecified => "too early for a forecast".to_owned(),
    }
}

/// The line about one namespace: its size, and its largest kinds.
pub(super) fn namespace(report: &DescribeStorageResponse, name: &str) -> String {
    let usage = report.namespaces.iter().find(|usage| usage.namespace == name);
    let Some(usage) = usage.filter(|usage| usage.database_bytes > 0) else { return String::new() };
    let mut kinds = usage.kinds.clone();
    kinds.sort_by_key(|kind| std::cmp::Reverse(kind.bytes));
    let about = if kinds.iter().any(|kind| kind.is_estimate) { "about " } else { "" };
    let largest = kinds
        .iter()
        .take(KINDS_MAX)
        .map(|it| format!("{} {}", kind(it).replace(['_', '-'], " "), size(it.bytes)));
    format!("{about}{}: {}", size(usage.database_bytes), Vec::from_iter(largest).join(", "))
}

pub(super) fn cold_store(report: &DescribeStorageResponse) -> String {
    let Some(cold) = &report.cold_store else { return String::new() };
    let all = || report.namespaces.iter().flat_map(|usage| &usage.packs);
    let (bytes, packs) =
        all().fold((0, 0), |(bytes, packs), it| (bytes + it.bytes, packs + it.packs));
    let is_archive = |it: &&PackUsage| it.purpose() == PackPurpose::Archive;
    let archived: i64 = all().filter(is_archive).map(|it| it.bytes).sum();
    let archived =
        if archived > 0 { format!(" ({} of archives)", size(archived)) } else { String::new() };
    let behind = duration(cold.behind.as_ref());
    let mover = match cold.buckets.iter().find(|bucket| bucket.trouble.is_some()) {
        Some(bucket) => format!("{} fails", bucket.url),
        None if cold.is_recalling => "a recall is on".to_owned(),
        None if cold.is_read_only => "read-only".to_owned(),
        None if cold.obstacle.is_some() => "the mover waits".to_owned(),
        None if behind.as_secs() < 60 => "the mover is up to date".to_owned(),
        None => format!("the mover is {} behind", rounded(behind)),
    };
    format!("{} in {}{archived}; {mover}", size(bytes), counted(packs as usize, "pack"))
}
