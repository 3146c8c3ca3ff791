//! Where two databases have parted.

use std::collections::BTreeSet;

use tokio_postgres::Row;
use tokio_postgres::types::Type;
use uuid::Uuid;

use super::CompareError;
use super::side::Side;

/// For the transaction of a take-over, before it changes anything: notes the last transaction that has come from the old site.
/// Each commit of a node writes its row, and the last one of a node that leaves writes a note.
pub(in crate::postgres::site) const MARK: &str = "INSERT INTO meta \
    SELECT 'site/fork', convert_to(max(next - ((next - writer::text::bigint) & 4294967295))::text, 'UTF8') \
    FROM (SELECT xmin FROM nodes UNION ALL SELECT xmin FROM meta) AS written (writer), \
        (SELECT pg_snapshot_xmax(pg_current_snapshot())::text::bigint) AS ids (next) \
    HAVING count(*) > 0 ON CONFLICT (key) DO UPDATE SET value = excluded.value";

const MARKED: &str =
    "SELECT (SELECT convert_from(value, 'UTF8')::bigint FROM meta WHERE key = 'site/fork')";

/// Transactions do not commit in the order of their ids. No commit of a node is overtaken by more than this many.
const OVERTAKEN_MAX: i64 = 100_000;

pub(super) struct Fork {
    /// The last transaction that both databases have. 0 if one of them is a logical copy, which has other ids.
    last: i64,
    /// The transactions before it that the new database has not got.
    unfinished: Vec<i64>,
    /// The runs that the new database has got up to this transaction come from the old site.
    pub(super) last_of_old_nodes: i64,
    /// If not, `last` may be too early.
    pub(super) is_marked: bool,
}

impl Fork {
    pub(super) async fn find(new: &mut Side, old: &mut Side) -> Result<Self, CompareError> {
        let (in_new, in_old) = (small_rows(new).await?, small_rows(old).await?);
        let Some((shared, _)) = in_new.intersection(&in_old).last() else {
            return Ok(Self {
                last: 0,
                unfinished: Vec::new(),
                last_of_old_nodes: 0,
                is_marked: false,
            });
        };
        // A mark that both have is that of an earlier take-over.
        let marks = [new.one::<Option<i64>>(MARKED).await?, old.one(MARKED).await?];
        let mark = marks[0].filter(|_| marks[0] != marks[1]);
        let last = mark.unwrap_or(*shared);
        let unfinished = format!(
            "SELECT ARRAY(SELECT id FROM generate_series({}::bigint, {last}::bigint) AS id \
             WHERE pg_xact_status(id::text::xid8) <> 'committed')",
            (last - OVERTAKEN_MAX).max(3)
        );
        let (unfinished, last_of_old_nodes) =
            (new.one(&unfinished).await?, last_of_nodes(new, old).await?.max(last));
        Ok(Self { last, unfinished, last_of_old_nodes, is_marked: mark.is_some() })
    }

    /// The condition that a row of this database was written after the fork.
    pub(super) fn is_late(&self, side: &Side) -> String {
        let (writer, last) = (side.writer(), self.last);
        let unfinished = Vec::from_iter(self.unfinished.iter().map(i64::to_string)).join(",");
        format!("({writer} > {last} OR {writer} = ANY('{{{unfinished}}}'::bigint[]))")
    }
}

/// Until a take-over, the new database has the last commits of the old site's nodes in their rows.
async fn last_of_nodes(new: &mut Side, old: &mut Side) -> Result<i64, CompareError> {
    let ids: Vec<Uuid> = old.one("SELECT ARRAY(SELECT id FROM nodes)").await?;
    let query = format!("SELECT {} FROM nodes WHERE id = ANY($1)", new.writer());
    let writers =
        new.query(&query, &[(&ids, Type::UUID_ARRAY)], |row| row.try_get::<_, i64>(0)).await?;
    Ok(writers.into_iter().max().unwrap_or(0))
}

/// The transaction and a digest of each note and each entry of the registry.
async fn small_rows(side: &mut Side) -> Result<BTreeSet<(i64, Vec<u8>)>, CompareError> {
    let rows = |table| {
        format!(
            "SELECT {}, sha256(convert_to(key, 'UTF8') || coalesce(value, '')) FROM {table}",
            side.writer()
        )
    };
    let query = ["meta", "registry"].map(rows).join(" UNION ALL ");
    let read = |row: &Row| Ok((row.try_get(0)?, row.try_get(1)?));
    Ok(side.query(&query, &[], read).await?.into_iter().collect())
}
