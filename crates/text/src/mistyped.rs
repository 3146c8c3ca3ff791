//! Finds what people meant with a name that does not exist.

/// The names that are most like the typed one, the best first, at most three.
pub fn similar<'a>(typed: &str, names: impl IntoIterator<Item = &'a str>) -> Vec<&'a str> {
    /// Longer names are not compared, so that the work has a limit.
    const LENGTH_MAX: usize = 100;
    let plain = typed.to_lowercase();
    let short = names.into_iter().filter(|name| name.len().max(typed.len()) <= LENGTH_MAX);
    let distances = short.filter(|name| *name != typed).filter_map(|name| {
        let other = name.to_lowercase();
        let most = plain.chars().count().min(other.chars().count()).div_ceil(3);
        let distance = strsim::osa_distance(&plain, &other);
        (distance <= most).then_some((distance, name))
    });
    let mut found: Vec<_> = distances.collect();
    found.sort_unstable();
    found.into_iter().take(3).map(|(_, name)| name).collect()
}

/// The ids that are most like a mistyped one, the best first, at most `max`. An id of which it is the beginning is like it.
pub fn alike<'i>(typed: &str, ids: impl IntoIterator<Item = &'i str>, max: usize) -> Vec<&'i str> {
    /// Two letters of an id with ten.
    const LIKE: f64 = 0.8;
    let plain = typed.to_lowercase();
    let likeness = |id: &str| match id.to_lowercase() {
        id if !plain.is_empty() && id.starts_with(&plain) => 1.0,
        id => strsim::normalized_damerau_levenshtein(&plain, &id),
    };
    let ids = ids.into_iter().map(|id| (likeness(id), id));
    let mut alike: Vec<_> = ids.filter(|(likeness, _)| *likeness >= LIKE).collect();
    alike.sort_by(|(a, id), (b, other)| b.total_cmp(a).then_with(|| id.cmp(other)));
    alike.dedup();
    alike.into_iter().take(max).map(|(_, id)| id).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mistyped_ids_are_found() {
        let ids = ["invoice-2024-11", "invoice-2024-12", "order-1", "invoice-2024-11", "Order-17"];
        for (typed, expected) in [
            ("invoice-2042-11", &["invoice-2024-11", "invoice-2024-12"][..]),
            ("invocie-2024-12", &["invoice-2024-12", "invoice-2024-11"]),
            ("order", &["Order-17", "order-1"]),
            ("payment", &[]),
            ("", &[]),
        ] {
            assert_eq!(alike(typed, ids, 3), expected, "{typed}");
        }
    }

    #[test]
    fn a_typo_is_found() {
        let names = ["invoices", "payments", "invoice", "stock"];
        assert_eq!(similar("invoces", names), ["invoices", "invoice"]);
        assert_eq!(similar("Stock", names), ["stock"]);
        assert!(similar("", names).is_empty());
        assert!(similar("stock", ["stock"]).is_empty());
    }
}
