//! How a form or an address names recurring work.

use crate::kit::values::Values;
use crate::kit::view::{View, decoded, encoded};
use proto::steadfast::api::v1::{RecurringKey, RecurringKind};

/// How many can be changed at once.
const SELECTED_MAX: usize = 200;

pub(crate) fn field_name(kind: RecurringKind) -> &'static str {
    if kind == RecurringKind::Schedule { "id" } else { kind.name() }
}

pub(crate) fn field_value(key: &RecurringKey) -> String {
    match key.kind() {
        RecurringKind::JobScheduler => format!("{}/{}", encoded(&key.job_queue), key.id),
        _ => key.id.clone(),
    }
}

pub(crate) fn selected(values: &Values) -> Vec<RecurringKey> {
    let keys = values.pairs().filter_map(|(name, value)| {
        let kind = RecurringKind::ALL.into_iter().find(|kind| field_name(*kind) == name)?;
        let (queue, id) =
            if kind == RecurringKind::JobScheduler { value.split_once('/')? } else { ("", value) };
        Some(RecurringKey { job_queue: decoded(queue), ..RecurringKey::new(kind, id) })
    });
    keys.take(SELECTED_MAX).collect()
}

/// The page that shows the effect of an action.
pub(crate) fn action_address(view: &View, key: &RecurringKey, action: &str) -> String {
    let values = Values::of([("do", action)]).with(field_name(key.kind()), field_value(key));
    values.after(&view.link(["change-schedules"]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_with_any_characters_is_read_again() {
        for kind in RecurringKind::ALL {
            let queue = if kind == RecurringKind::JobScheduler { "a/b%2F;" } else { "" };
            let key =
                RecurringKey { job_queue: queue.to_owned(), ..RecurringKey::new(kind, "c/d%") };
            let values = Values::of([("do", "run")]).with(field_name(kind), field_value(&key));
            assert_eq!(selected(&values), [key]);
        }
    }
}
