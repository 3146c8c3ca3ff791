//! Which views of lists a namespace may save.

use proto::steadfast::api::v1::SavedView;

use crate::values::limits::Limits;
use crate::values::rejection::Rejection;

/// How many views a namespace may have.
const VIEWS_MAX: usize = 100;
/// The length limit of a filter, in bytes.
const QUERY_MAX: usize = 8 << 10;
const COLUMNS_MAX: usize = 50;

/// Checks a view that a namespace with `count` other views saves.
///
/// # Errors
/// It has no name, something is too long, or there are too many views.
pub fn check(view: &SavedView, count: usize, limits: &Limits) -> Result<(), Rejection> {
    if view.name.trim().is_empty() {
        return Err(Rejection::invalid("A view needs a name."));
    }
    let names = [("Name", &view.name), ("OrderBy", &view.order_by)];
    let columns = view.columns.iter().map(|column| ("Columns", column));
    let length_max = limits.id_length_max;
    for (field, text) in names.into_iter().chain(columns) {
        if text.len() > length_max {
            return Err(Rejection::invalid(format!("{field} has more than {length_max} bytes.")));
        }
    }
    if view.query.len() > QUERY_MAX {
        return Err(Rejection::invalid(format!("Query has more than {QUERY_MAX} bytes.")));
    }
    if view.columns.len() > COLUMNS_MAX {
        return Err(Rejection::invalid(format!("A view has at most {COLUMNS_MAX} columns.")));
    }
    if count >= VIEWS_MAX {
        return Err(Rejection::FailedPrecondition(format!(
            "This namespace has {VIEWS_MAX} saved views, which is the limit."
        )));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn views_have_a_name_and_limits() {
        let limits = Limits::default();
        let view = SavedView { name: "Failed today".to_owned(), ..SavedView::default() };
        assert_eq!(check(&view, VIEWS_MAX - 1, &limits), Ok(()));
        assert!(check(&view, VIEWS_MAX, &limits).is_err());
        let long = || "x".repeat(limits.id_length_max + 1);
        let refused = [
            SavedView { name: "  ".to_owned(), ..view.clone() },
            SavedView { name: long(), ..view.clone() },
            SavedView { order_by: long(), ..view.clone() },
            SavedView { columns: vec![long()], ..view.clone() },
            SavedView { columns: vec![String::new(); COLUMNS_MAX + 1], ..view.clone() },
            SavedView { query: "x".repeat(QUERY_MAX + 1), ..view.clone() },
        ];
        for view in refused {
            assert!(check(&view, 0, &limits).is_err(), "{view:?}");
        }
    }
}
