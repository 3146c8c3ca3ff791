//! The failed jobs of a queue, grouped by their error.

use maud::{Html, html};
use proto::steadfast::api::v1::work_type::Name;
use proto::steadfast::jobs::v1::{ErrorGroup, Errors, ListErrors};

use super::calls::{queue_address, queue_name, this_queue};
use super::state::{moment, signed};
use crate::kit::component::count::ago;
use crate::kit::component::work_filter;
use crate::kit::component::{name, work_type};
use crate::kit::view::View;
use crate::kit::words::{counted, number};
use crate::pages::bulk_action::for_jobs;
use crate::pages::expected_errors;

const ROWS_MAX: usize = 10;

pub(super) struct ByError {
    errors: Errors,
    /// The forms that are marked as expected in this queue.
    expected: Vec<String>,
}

impl ByError {
    pub(super) async fn read(view: &View) -> Option<Self> {
        let errors = this_queue(view).errors(ListErrors::default()).await.ok()?;
        let queue = Name::JobQueue(queue_name(view));
        let keys = expected_errors::read(view).await.ok()?.into_iter().filter_map(|it| it.key);
        let keys = keys.filter(|key| work_type::of_key(key) == Some(&queue));
        let expected = keys.map(|key| key.error).collect();
        Some(Self { errors, expected })
    }

    /// The table lacks the jobs that were removed as soon as they failed.
    pub(super) fn has_all_failures(&self) -> bool {
        self.errors.removed.is_empty()
    }

    pub(super) fn table(&self, view: &View) -> Html {
        let groups = &self.errors.failed;
        let (shown, rest) = groups.split_at(groups.len().min(ROWS_MAX));
        let all = signed(groups.iter().map(|group| group.count).sum());
        html! {
            @if !shown.is_empty() {
                table.cards id="errors" data-live {
                    caption { "By error" @if self.errors.has_more_failed { ", among the latest " (number(all)) } }
                    thead { tr { th.r { "Jobs" } th.subject { "Error" } th { "First" } th { "Last" } th { span.sr { "Action" } } } }
                    tbody { @for group in shown { (self.row(view, group)) } }
                }
                @if !rest.is_empty() { p.soft { "And " (counted(signed(rest.len() as u64), "other error")) "." } }
            }
        }
    }

    fn row(&self, view: &View, group: &ErrorGroup) -> Html {
        let (queue, form) = (queue_name(view), &group.form);
        let these = work_filter::of_group(form, false).with("state", "failed");
        html! {
            tr {
                td.r { b { (number(signed(group.count))) } }
                td.error {
                    @if form.is_empty() { span.soft { "no error message" } }
                    @else { a href=(these.after(&queue_address(view))) { (name::shown(form, 300)) } }
                }
                td.nw.wideonly { (ago(view, moment(group.first_at))) }
                td.nw data-l="last" { (ago(view, moment(group.last_at))) }
                td.r { @if !form.is_empty() {
                    @if group.is_recurring() {}
                    @else if self.expected.contains(form) { a.action href=(view.link(["expected-errors"])) { "Expected" } }
                    @else { (work_type::mark_link(view, &Name::JobQueue(queue.clone()), form)) }
                    a.btn href=(for_jobs(view, &queue, "retry-all", &these)) { "Retry these…" }
                } }
            }
        }
    }
}
