//! The events that wait in a debounce, a batch or a pause. They have no runs yet, so a bulk action does not find them.

use proto::steadfast::api::v1::{Cancellation, CreateCancellationRequest};

use super::functions;
use crate::cli::context::{Context, remark};
use crate::cli::error::Result;
use crate::cli::many::ask;
use crate::cli::page::printable;
use crate::cli::words::counted;
use crate::config::calling::Filter;
use crate::config::function_command::ChosenRuns;

/// Cancels the backlog of the chosen function, or of all, or says why it stays.
pub(super) async fn cancel(context: &Context<'_>, chosen: &ChosenRuns) -> Result<()> {
    let only = match chosen.ids.first() {
        Some(typed) => Some(functions::id_of(context, typed).await?),
        None => None,
    };
    for function in functions::all(context, true).await? {
        let (held, function_id) = (function.held_back.unwrap_or_default(), function.id);
        let count = held.paused + held.debounced + held.batched;
        if count == 0 || only.as_ref().is_some_and(|id| *id != function_id) {
            continue;
        }
        let events = counted(count, "event");
        let holder = if count == held.paused { "pause" } else { "flow control" };
        let events = printable(&format!("{events} that the {holder} of {function_id} holds back"));
        // A regular `--older-than` must not cancel work only because it has had to wait.
        if chosen.filter != Filter::default() {
            remark(&format!("This leaves out {events}. Without a filter, it leaves out none.\n"));
        } else if chosen.many.dry_run {
            remark(&format!("This would cancel {events}.\n"));
        } else if chosen.many.yes
            || ask(&format!("cancel {events}, and any that join them before you answer")).is_ok()
        {
            let cancellation = Some(Cancellation { function_id, ..Cancellation::default() });
            let namespace = context.namespace.clone();
            context.call(CreateCancellationRequest { namespace, cancellation }).await?;
            remark(&format!("Canceled {events}, and any run of it that was still open.\n"));
        } else {
            remark(&format!("This leaves out {events}. With --yes, it leaves out none.\n"));
        }
    }
    Ok(())
}
