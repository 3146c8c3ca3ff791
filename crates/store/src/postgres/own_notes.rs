//! The rows of `meta` that the store keeps for itself. They describe one database, so no scan and no export shows them.

pub(super) const CONTINUITY: &str = "postgres/lineage";
pub(super) const SIGHTING: &str = "postgres/sighting";

/// All other notes. More conditions may follow.
pub(super) const OTHERS: &str = "SELECT key, value FROM meta WHERE key NOT LIKE 'postgres/%'";

/// An expression for the text of a note, which is empty if there is none.
pub(super) fn read(key: &str) -> String {
    format!("coalesce((SELECT convert_from(value, 'UTF8') FROM meta WHERE key = '{key}'), '')")
}

/// A statement that stores the text `$1`. A condition for the old row may follow.
pub(super) fn write(key: &str) -> String {
    format!(
        "INSERT INTO meta VALUES ('{key}', convert_to($1, 'UTF8')) ON CONFLICT (key) DO UPDATE SET value = excluded.value"
    )
}
